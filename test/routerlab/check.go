//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	startTime = 15 * time.Second // members may suspect each other until then
	// retryTime is how long after startTime members still look for direct paths: they try 1, 5 and 30
	// seconds after they have connected through a relay.
	retryTime = 30 * time.Second
	// maxIdle is how many bytes per second an idle member may send, and maxIdleRelayed if it reaches most
	// others through a relay: such messages are encrypted and framed twice.
	maxIdle        = 3000
	maxIdleRelayed = 4500
)

// A lab runs one topology.
type lab struct {
	*topology
	logLevel string
	members  []*member
	stable   time.Time // after it, no living member may be suspected
	result   result
}

func (l *lab) run() {
	l.buildNetwork()
	var names []string
	for _, m := range l.members {
		names = append(names, m.name)
	}
	shell("../bin/kith certs ca --dir pki; ../bin/kith certs node --dir pki " + strings.Join(names, " "))
	if l.test == nil {
		l.test = testPairs
	}
	l.test(l)
}

func (l *lab) fail(format string, args ...any) {
	l.result.Failures = append(l.result.Failures, fmt.Sprintf(format, args...))
}

// startAll starts all members and waits until they are stable.
func (l *lab) startAll() {
	l.start(l.members...)
	time.Sleep(startTime)
	l.stable = time.Now()
}

// testPairs is the test of most topologies.
func testPairs(l *lab) {
	l.startAll()
	time.Sleep(retryTime)
	l.measureIdle()
	if !l.isolated {
		l.eachPair(l.testModes)
		l.checkPaths()
	}
	l.checkEvents()
}

func (l *lab) eachPair(test func(a, b *member)) {
	for _, a := range l.members {
		for _, b := range l.members {
			if a != b {
				test(a, b)
			}
		}
	}
}

// firstReply pings a member to which a has no session, and fails if that takes too long.
func (l *lab) firstReply(a, b *member) {
	start := time.Now()
	if _, err := a.to(b, "ping", 0, ""); err != nil {
		l.fail("%s: ping %s: %v", a.name, b.name, err)
		return
	}
	took := time.Since(start)
	l.result.First = max(l.result.First, took)
	rtt := 2 * (a.site.delay + b.site.delay)
	limit := 500*time.Millisecond + 3*rtt
	if expected(a.site, b.site) == relayed {
		limit = 300*time.Millisecond + 4*rtt
	}
	if took > limit+busy {
		l.fail("%s: the first reply from %s took %v, want at most %v", a.name, b.name, took, limit+busy)
	}
}

// busy is added to time limits, because other topologies use the processors too.
const busy = 700 * time.Millisecond

// measureIdle measures five times how much each member sends, and uses the median: now and then a member
// opens a session, which costs 13 kB.
func (l *lab) measureIdle() {
	rates := make([][]int, len(l.members))
	for range 5 {
		start, before := time.Now(), l.sent()
		time.Sleep(6 * time.Second)
		for i, n := range l.sent() {
			rates[i] = append(rates[i], int(float64(n-before[i])/time.Since(start).Seconds()))
		}
	}
	for i, m := range l.members {
		slices.Sort(rates[i])
		rate, forwards := rates[i][2], 0
		if m.site.router == nil {
			forwards = l.relayedMembers()
		}
		if forwards == 0 {
			l.result.Idle = max(l.result.Idle, rate)
		}
		limit := maxIdle * (1 + forwards)
		if m.site.router != nil && m.site.router.relay {
			limit = maxIdleRelayed
		}
		if rate > limit {
			l.fail("%s: sends %d bytes per second when idle, want at most %d", m.name, rate, limit)
		}
	}
}

// relayedMembers returns the number of members whose traffic the public members forward.
func (l *lab) relayedMembers() (n int) {
	for _, m := range l.members {
		if m.site.router != nil && m.site.router.relay {
			n++
		}
	}
	return n
}

// sent returns how many bytes each member has sent.
func (l *lab) sent() (sent []int) {
	var s script
	for _, m := range l.members {
		s.Add("ip netns exec %s cat /sys/class/net/eth0/statistics/tx_bytes", m.name)
	}
	for field := range strings.FieldsSeq(shell(s.String())) {
		n, err := strconv.Atoi(field)
		must(err)
		sent = append(sent, n)
	}
	return sent
}

// testModes sends messages from a to b in each mode, and checks that they arrive.
func (l *lab) testModes(a, b *member) {
	text := fmt.Sprintf("%s to %s at %d", a.name, b.name, time.Now().UnixNano())
	if a.sessions()[b.name].path() == "" {
		l.firstReply(a, b)
	} else if _, err := a.to(b, "ping", 0, ""); err != nil {
		l.fail("%s: ping %s: %v", a.name, b.name, err)
	}
	l.call(a, b, text)
	if _, err := a.to(b, "send", 8081, "send from "+text); err != nil {
		l.fail("%s: send %s: %v", a.name, b.name, err)
	} else if !b.hasReceived("send from " + text) {
		l.fail("%s: send %s: the message has not arrived", a.name, b.name)
	}
	tries := 1
	if a.site.loss > 0 {
		tries = 5 // datagrams are not sent again
	}
	for i := range tries {
		if _, err := a.to(b, "dgram", 8082, "dgram from "+text); err != nil {
			l.fail("%s: dgram %s: %v", a.name, b.name, err)
		} else if !b.hasReceived("dgram from "+text) && i == tries-1 {
			l.fail("%s: dgram %s: the message has not arrived", a.name, b.name)
		} else {
			break
		}
	}
}

func (l *lab) call(a, b *member, text string) {
	if reply, err := a.to(b, "call", 8080, text); err != nil {
		l.fail("%s: call %s: %v", a.name, b.name, err)
	} else if reply != strings.ToUpper(text) {
		l.fail("%s: call %s: the reply is %.50q", a.name, b.name, reply)
	}
}

func (m *member) hasReceived(text string) bool {
	for range 100 {
		got, _ := os.ReadFile(m.name + ".got") // is missing before the first message
		if strings.Contains(string(got), text) {
			return true
		}
		time.Sleep(20 * time.Millisecond)
	}
	return false
}

// A session is how a member is connected to another one.
type session struct{ Name, Carrier, Relay string }

func (s session) path() path {
	switch s.Carrier {
	case "":
		return ""
	case "relay":
		return relayed
	}
	return direct
}

// sessions returns the sessions of m by the name of the other member.
func (m *member) sessions() map[string]session {
	var doc struct{ Peers []session }
	_ = m.ask("peers", &doc) // without an answer there are no sessions
	all := make(map[string]session)
	for _, s := range doc.Peers {
		all[s.Name] = s
	}
	return all
}

// checkPaths waits until all pairs use the expected path. A relayed session is replaced at the latest
// 36 seconds after it was opened.
func (l *lab) checkPaths() {
	var wrong []string
	for range 40 {
		if wrong = l.wrongPaths(); wrong == nil {
			break
		}
		time.Sleep(time.Second)
	}
	l.result.Failures = append(l.result.Failures, wrong...)
}

func (l *lab) wrongPaths() (wrong []string) {
	l.result.Direct, l.result.Relayed = 0, 0
	for i, a := range l.members {
		sessions := a.sessions()
		for _, b := range l.members[i+1:] {
			got, want := sessions[b.name].path(), expected(a.site, b.site)
			switch got {
			case direct:
				l.result.Direct++
			case relayed:
				l.result.Relayed++
			}
			if got != want && want != either {
				wrong = append(wrong, fmt.Sprintf("%s-%s: connected %s, want %s", a.name, b.name, got, want))
			}
		}
	}
	return wrong
}

// state returns how m lists another member: alive, suspect, dead, left or nothing.
func (l *lab) state(m, other *member) string {
	var doc struct {
		Members []struct{ Name, State string }
	}
	if err := m.ask("members", &doc); err != nil {
		return err.Error()
	}
	for _, one := range doc.Members {
		if one.Name == other.name {
			return one.State
		}
	}
	return ""
}

// checkEvents reports living members that were declared dead at any time, or suspected since l.stable.
// Stopped are the members that have been stopped.
func (l *lab) checkEvents(stopped ...*member) {
	for _, m := range l.members {
		f, err := os.Open(m.name + ".out")
		must(err)
		defer f.Close()
		for d := json.NewDecoder(f); d.More(); {
			var e struct {
				Time             time.Time
				Kind, Name, Text string
			}
			must(d.Decode(&e))
			lives := !slices.ContainsFunc(stopped, func(s *member) bool { return s.name == e.Name })
			if lives && (e.Kind == "dead" || (e.Kind == "suspect" && e.Time.After(l.stable))) {
				l.fail("%s: %s %s", m.name, e.Time.Format("15:04:05.0"), e.Text)
			}
		}
	}
}
