//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"kith/internal/netlab"
)

// A plan describes the measurement of one cluster.
type plan struct {
	System, Kith, Dir string
	Members           int
	Settle, Time      time.Duration
}

// A cost is that of one member. Bytes, Packets and Datagrams are means of what is sent in a second, and the
// others medians.
type cost struct {
	Bytes, Packets float64
	Datagrams      float64 // the packets that are UDP
	WakeUps        float64 // voluntary context switches of all threads in a second
	CPU            float64 // milliseconds in a second
	Sessions       float64 // TCP connections at the end
	SeedSessions   float64
}

const (
	startEvery = 100 * time.Millisecond
	maxJoin    = 2 * time.Minute
)

// run is the first process of its sandbox, so the members exit with it.
func (p *plan) run() (cost, error) {
	_, errUp := netlab.Shell("ip link set lo up")
	if err := errors.Join(errUp, netlab.Enter(p.Dir), syscall.Mount("proc", "/proc", "proc", 0, "")); err != nil {
		return cost{}, err
	}
	pids, err := p.start()
	if err != nil {
		return cost{}, err
	}
	time.Sleep(p.Settle)
	earlier, errEarlier := deaths(len(pids))
	before, errBefore := takeSample(pids)
	time.Sleep(p.Time)
	after, errAfter := takeSample(pids)
	later, errLater := deaths(len(pids))
	if err := errors.Join(errEarlier, errBefore, errAfter, errLater); err != nil {
		return cost{}, err
	}
	for i := range pids {
		// memberlist can report a false death while 100 processes start. Kith must not.
		if later[i] > earlier[i] || (later[i] > 0 && p.System != hashicorp) {
			return cost{}, fmt.Errorf("the cluster was not idle: see the log of %s", name(i))
		}
	}
	return after.since(before), nil
}

// deaths returns how many deaths each member has reported.
func deaths(members int) (counts []int, err error) {
	counts = make([]int, members)
	for i := range counts {
		if counts[i], err = logged(i, "DEAD"); err != nil {
			return nil, err
		}
	}
	return counts, nil
}

// start returns when all members know each other.
func (p *plan) start() (pids []int, err error) {
	if err := p.prepare(); err != nil {
		return nil, err
	}
	for i := range p.Members {
		log, err := os.Create(name(i) + ".log")
		if err != nil {
			return nil, err
		}
		cmd := p.command(i)
		cmd.Stdout, cmd.Stderr = log, log
		if err := errors.Join(cmd.Start(), log.Close()); err != nil {
			return nil, err
		}
		pids = append(pids, cmd.Process.Pid)
		time.Sleep(startEvery)
	}
	for i, began := 0, time.Now(); i < p.Members && p.System != open; { // an open network has no members
		switch n, err := known(i); {
		case err != nil:
			return nil, err
		case n >= p.Members-1:
			i++
		case time.Since(began) > maxJoin:
			return nil, fmt.Errorf("%s knows %d other members after %v", name(i), n, maxJoin)
		default:
			time.Sleep(startEvery)
		}
	}
	return pids, nil
}

// listed matches the line in which kith up counts the members of the table that it has joined with.
var listed = regexp.MustCompile(`(?m)^members +(\d+),`)

// known returns of how many others a member has learned.
func known(member int) (int, error) {
	log, err := os.ReadFile(name(member) + ".log")
	first := 1
	if m := listed.FindSubmatch(log); m != nil {
		first, err = strconv.Atoi(string(m[1]))
	}
	return first - 1 + bytes.Count(log, []byte(" joined")), err
}

func logged(member int, word string) (times int, err error) {
	log, err := os.ReadFile(name(member) + ".log")
	return bytes.Count(log, []byte(word)), err
}

// A sample has the counters of the network device, and those of each member.
type sample struct {
	at                     time.Time
	bytes, packets, udp    float64
	wakeUps, cpu, sessions []float64
	err                    error
}

func takeSample(pids []int) (*sample, error) {
	s := &sample{at: time.Now()}
	s.bytes, s.packets = s.sum("/proc/net/dev", "lo:", 1), s.sum("/proc/net/dev", "lo:", 2)
	for _, fields := range s.lines("/proc/net/snmp") {
		const outDatagrams = 4
		if n, err := strconv.ParseFloat(fields[min(outDatagrams, len(fields)-1)], 64); err == nil && fields[0] == "Udp:" { // else a heading
			s.udp = n
		}
	}
	connected := make(map[string]bool)
	for _, fields := range s.lines("/proc/net/tcp") {
		const state, inode, established = 3, 9, "01"
		connected["socket:["+fields[inode]+"]"] = fields[state] == established
	}
	for _, pid := range pids {
		dir, sessions := fmt.Sprint("/proc/", pid), 0.0
		files, _ := filepath.Glob(dir + "/fd/*") // the pattern is valid
		if len(files) == 0 {
			return nil, fmt.Errorf("process %d has exited", pid)
		}
		for _, file := range files {
			if target, err := os.Readlink(file); err == nil && connected[target] { // else it has been closed
				sessions++
			}
		}
		s.sessions = append(s.sessions, sessions)
		s.wakeUps = append(s.wakeUps, s.sum(dir+"/task/*/status", "voluntary_ctxt_switches:", 1))
		s.cpu = append(s.cpu, s.sum(dir+"/task/*/schedstat", "", 0)/1e6)
	}
	return s, s.err
}

// lines returns the fields of each line in the files that match a pattern.
func (s *sample) lines(pattern string) (all [][]string) {
	files, err := filepath.Glob(pattern)
	if len(files) == 0 {
		s.err = errors.Join(s.err, err, fmt.Errorf("%s: %w", pattern, os.ErrNotExist))
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		s.err = errors.Join(s.err, err)
		for line := range strings.Lines(string(data)) {
			all = append(all, strings.Fields(line))
		}
	}
	return all
}

// sum adds up a column of the lines whose first field begins with prefix.
func (s *sample) sum(pattern, prefix string, column int) (total float64) {
	for _, fields := range s.lines(pattern) {
		if len(fields) > column && strings.HasPrefix(fields[0], prefix) {
			v, err := strconv.ParseFloat(fields[column], 64)
			total, s.err = total+v, errors.Join(s.err, err)
		}
	}
	return total
}

func (s *sample) since(before *sample) cost {
	seconds, members := s.at.Sub(before.at).Seconds(), float64(len(s.sessions))
	rate := func(after, before []float64) float64 {
		var each []float64
		for i := range after {
			each = append(each, (after[i]-before[i])/seconds)
		}
		return median(each)
	}
	return cost{
		Bytes: (s.bytes - before.bytes) / seconds / members, Packets: (s.packets - before.packets) / seconds / members,
		Datagrams: (s.udp - before.udp) / seconds / members,
		WakeUps:   rate(s.wakeUps, before.wakeUps), CPU: rate(s.cpu, before.cpu),
		Sessions: median(s.sessions[1:]), SeedSessions: s.sessions[0],
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
