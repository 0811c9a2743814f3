//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"kith/bench/load"
	"kith/bench/load/meshapp"
	"kith/bench/report"
	"kith/internal/netlab"
)

const (
	relayIP = "198.18.0.1"
	gateway = "198.18.0.254"
	// patience is how long a program may take to answer, or to find a direct path.
	patience = time.Minute
)

// A network has the machines NAME-0 for the server and NAME-1 for the caller.
type network struct {
	name string
	// blocked is the protocol that two public machines cannot use with each other, and the name is then that of the
	// remaining carrier. Empty means that each machine is behind a home router.
	blocked string
	delay   time.Duration // between a router and the Internet, in each direction
}

var networks = []network{
	{name: "tcp", blocked: "udp"},
	{name: "quic", blocked: "tcp"},
	{name: "near"},
	{name: "far", delay: 10 * time.Millisecond},
}

func buildNetworks() {
	var s netlab.Script
	s.Add(netlab.Internet)
	s.Cable("", "relay", "eth0", 0, nil)
	s.Address("relay", "eth0", relayIP+"/16", gateway)
	for i, n := range networks {
		for end := range 2 {
			n.addMachine(&s, fmt.Sprint(n.name, "-", end), 2+2*i+end)
		}
	}
	_, err := netlab.Shell(s.String())
	must(err)
}

func (n network) addMachine(s *netlab.Script, name string, number int) {
	public, lan := fmt.Sprint("198.18.0.", number), fmt.Sprint("192.168.", number)
	if n.blocked != "" {
		s.Cable("", name, "eth0", 0, nil)
		s.Address(name, "eth0", public+"/16", gateway)
		s.Rules(name, "table ip own { chain input { type filter hook input priority 0; ip saddr != %s meta l4proto %s drop; }; }", relayIP, n.blocked)
		return
	}
	router := netlab.Router{Name: "r-" + name, Public: public, LAN: lan, NAT: "oifname wan masquerade", Stray: "drop"}
	if n.delay > 0 {
		var err error
		router.Link, err = netlab.NewLink(router.Name, 1, netlab.Conditions{Delay: n.delay})
		must(err)
	}
	s.Router(router)
	s.Cable(router.Name, name, "eth0", 0, nil)
	s.Address(name, "eth0", lan+".2/24", lan+".1")
}

// A system is a program with its relay.
type system struct {
	name    string
	command []string
	relay   *process
}

// A probe measures one case of one system.
type probe struct {
	system  string
	measure func() load.Values
}

// measure lets the systems take turns in each case, and another one begin in each round.
func measure(rounds int, d time.Duration) (results []report.Result) {
	buildNetworks()
	kith, libp2p := newSystem("kith", "./kith"), newSystem("libp2p", "./libp2p")
	reuse := newSystem(report.Libp2pReuse, "./libp2p", "-reuse")
	compare := func(name string, probes ...probe) {
		for round := range rounds {
			for i := range probes {
				p := probes[(i+round)%len(probes)]
				results = append(results, report.Result{System: p.system, Case: name, Round: round, Values: p.measure()})
			}
		}
	}
	for _, n := range networks {
		if n.blocked == "" {
			compare(report.MeshFirst+n.name, kith.firstReply(n), libp2p.firstReply(n))
			continue
		}
		ours, theirs := kith.connect(n), libp2p.connect(n)
		compare(report.MeshRequest+n.name, ours.requests(d), theirs.requests(d), reuse.connect(n).requests(d))
		compare(report.MeshBulk+n.name, ours.bulk(d), theirs.bulk(d))
	}
	return results
}

func newSystem(name string, command ...string) *system {
	s := &system{name: name, command: command}
	s.relay = s.start("relay", "relay", relayIP)
	return s
}

func (s *system) serve(n network) *process { return s.start(n.name+"-0", "serve", s.relay.ready) }

func (s *system) call(n network, server *process) *process {
	return s.start(n.name+"-1", "call", s.relay.ready, server.ready)
}

// firstReply starts a new process with a new key for each measurement.
func (s *system) firstReply(n network) probe {
	server := s.serve(n)
	return probe{s.name, func() load.Values {
		time.Sleep(250 * time.Millisecond) // the relay and the server clean up after the last caller
		start := time.Now()
		caller := s.call(n, server)
		defer caller.stop()
		return load.Values{report.FirstReply: time.Since(start).Seconds() * 1e3}
	}}
}

// A pair is a caller and a server with a direct connection.
type pair struct {
	system, carrier string
	server, caller  *process
}

func (s *system) connect(n network) *pair {
	p := &pair{system: s.name, carrier: n.name, server: s.serve(n)}
	p.caller = s.call(n, p.server)
	for start := time.Now(); p.caller.ask(meshapp.Order{}).Carrier != p.carrier; time.Sleep(50 * time.Millisecond) {
		if time.Since(start) > patience {
			must(fmt.Errorf("%s has no direct path after %v", p.caller.name, patience))
		}
	}
	return p
}

func (p *pair) requests(d time.Duration) probe {
	return probe{p.system, func() load.Values {
		cpu, rate := p.cost(meshapp.Requests, d)
		return load.Values{load.CPU: cpu * 1e6, load.Rate: rate}
	}}
}

func (p *pair) bulk(d time.Duration) probe {
	return probe{p.system, func() load.Values {
		cpu, rate := p.cost(meshapp.Bulk, d)
		return load.Values{report.BulkCPU: cpu * 1e9, load.Bulk: rate / 1e6}
	}}
}

// cost returns the CPU seconds of both ends for a request or byte, and the number of these per second.
func (p *pair) cost(work meshapp.Work, d time.Duration) (cpu, rate float64) {
	warm := p.caller.ask(meshapp.Order{Work: work, Time: d / 5})
	before := warm.CPU + p.server.ask(meshapp.Order{}).CPU
	start := time.Now()
	done := p.caller.ask(meshapp.Order{Work: work, Time: d})
	took := time.Since(start)
	after := done.CPU + p.server.ask(meshapp.Order{}).CPU
	if done.Carrier != p.carrier {
		must(fmt.Errorf("%s has changed to the carrier %q", p.caller.name, done.Carrier))
	}
	return (after - before).Seconds() / float64(done.Count), float64(done.Count) / took.Seconds()
}

// A process runs the application in one role.
type process struct {
	name  string
	ready string // what it has printed first
	cmd   *exec.Cmd
	in    io.WriteCloser
	out   *json.Decoder
}

func (s *system) start(machine string, args ...string) *process {
	cmd := exec.Command("ip", slices.Concat([]string{"netns", "exec", machine}, s.command, args)...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	must(err)
	out, err := cmd.StdoutPipe()
	must(err)
	must(cmd.Start())
	p := &process{name: s.name + " on " + machine, cmd: cmd, in: in, out: json.NewDecoder(out)}
	p.read(&p.ready, patience)
	return p
}

func (p *process) ask(o meshapp.Order) (a meshapp.Answer) {
	must(json.NewEncoder(p.in).Encode(o))
	p.read(&a, o.Time+patience)
	return a
}

func (p *process) read(answer any, limit time.Duration) {
	timeout := time.AfterFunc(limit, func() { must(fmt.Errorf("%s has not answered within %v", p.name, limit)) })
	defer timeout.Stop()
	if err := p.out.Decode(answer); err != nil {
		must(fmt.Errorf("read the answer of %s: %w", p.name, err))
	}
}

func (p *process) stop() {
	must(p.in.Close())
	must(p.cmd.Wait())
}
