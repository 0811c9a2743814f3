package load

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Kind is the kind of load in a Case.
type Kind string

const (
	Echo     Kind = "echo"     // each caller sends a request and waits for its reply
	Mixed    Kind = "mixed"    // one caller sends requests while BulkStreams streams carry bulk data
	OneWay   Kind = "oneway"   // one sender, no replies; each message is a call of a handler
	Datagram Kind = "datagram" // one sender; messages may be lost
	Members  Kind = "members"  // members join and leave a cluster; implemented by package members
)

// A Case is one row of the tables.
type Case struct {
	Kind Kind `json:"kind"`
	// Size is the length of a payload in bytes.
	Size int `json:"size"`
	// Callers is the number of concurrent callers. Zero means one.
	Callers int `json:"callers,omitempty"`
	// InFlight limits the datagrams in flight. Zero means no limit.
	InFlight int `json:"in_flight,omitempty"`
	// TwoProcesses runs the server in a separate process.
	TwoProcesses bool `json:"two_processes,omitempty"`
	// Open selects the systems that implement Opener.
	Open bool `json:"open,omitempty"`
	// Script selects the systems that implement Scripter.
	Script bool `json:"script,omitempty"`
	// Nodes is the size of the network for Members and Spread, or the number of subscribers for Fanout.
	// Loss is the percentage of lost packets.
	Nodes int `json:"nodes,omitempty"`
	Loss  int `json:"loss,omitempty"`
	// Burst is the number of messages that are published at once for Fanout.
	Burst int `json:"burst,omitempty"`
	// Event is what happens during Spread. Empty means nothing.
	Event string `json:"event,omitempty"`
	// Work is the name of the operation for Work.
	Work string `json:"work,omitempty"`
}

// Name returns the unique name of the case, such as "echo/64B/64", "2p/echo/1KiB/1",
// "datagram/64B/blast", "rlpx/oneway/256B", "rlp/header/encode", "script/echo/64B/1",
// "topic/64Bx256/8" or "topic/spread/loss5".
func (c Case) Name() string {
	switch c.Kind {
	case Work:
		return c.Work
	case Idle:
		return "rlpx/idle"
	case NewVM:
		return "script/vm"
	case Members:
		if c.Loss > 0 {
			return fmt.Sprintf("members/%d/loss%d", c.Nodes, c.Loss)
		}
		return fmt.Sprint("members/", c.Nodes)
	case Fanout:
		return fmt.Sprintf("topic/%sx%d/%d", Size(c.Size), c.Burst, c.Nodes)
	case Spread:
		return "topic/spread/" + cmp.Or(c.Event, fmt.Sprint("loss", c.Loss))
	}
	parts := []string{string(c.Kind), Size(c.Size)}
	switch c.Kind {
	case Echo:
		parts = append(parts, fmt.Sprint(max(1, c.Callers)))
	case Datagram:
		if c.InFlight == 0 {
			parts = append(parts, "blast")
		} else {
			parts = append(parts, fmt.Sprint("flight", c.InFlight))
		}
	}
	if c.TwoProcesses {
		parts = append([]string{"2p"}, parts...)
	}
	if c.Open {
		parts = append([]string{"rlpx"}, parts...)
	}
	if c.Script {
		parts = append([]string{"script"}, parts...)
	}
	return strings.Join(parts, "/")
}

// Simulated reports whether the case runs on virtual time, in a [Simulation].
func (c Case) Simulated() bool { return c.Kind == Members || c.Kind == Spread }

// alone reports whether the case has neither a server nor a client.
func (c Case) alone() bool {
	switch c.Kind {
	case Work, Encode, Decode, Idle, NewVM:
		return true
	}
	return false
}

// Size formats a number of bytes for Name.
func Size(n int) string {
	switch {
	case n >= 1<<20 && n%(1<<20) == 0:
		return fmt.Sprintf("%dMiB", n>>20)
	case n >= 1<<10 && n%(1<<10) == 0:
		return fmt.Sprintf("%dKiB", n>>10)
	}
	return fmt.Sprintf("%dB", n)
}

// A Span is the duration of a case.
type Span struct {
	// Warm precedes the measurement.
	Warm time.Duration `json:"warm"`
	// Time is the duration of the measurement.
	Time time.Duration `json:"time"`
}

// of returns a longer span for mixed load, because few small requests complete beside bulk data.
func (s Span) of(c Case) Span {
	if c.Kind == Mixed {
		return Span{3 * s.Warm, 3 * s.Time}
	}
	return s
}

func (s Span) limit() time.Duration { return s.Warm + 2*s.Time + 30*time.Second }

// Cases returns all cases in the order of the tables.
func Cases() []Case {
	echoes := []Case{
		{Size: 64, Callers: 1},
		{Size: 64, Callers: 64},
		{Size: 64, Callers: 512},
		{Size: 1 << 10, Callers: 1},
		{Size: 1 << 10, Callers: 64},
		{Size: 1 << 10, Callers: 512},
		{Size: 64 << 10, Callers: 1},
		{Size: 64 << 10, Callers: 64},
		{Size: 1 << 20, Callers: 1},
		{Size: 1 << 20, Callers: 64},
	}
	var cases []Case
	for _, two := range []bool{false, true} {
		for _, c := range echoes {
			c.Kind, c.TwoProcesses = Echo, two
			cases = append(cases, c)
		}
	}
	cases = append(cases, Case{Kind: Mixed, Size: 64})
	for _, size := range []int{64, 1 << 10, 64 << 10} {
		cases = append(cases, Case{Kind: OneWay, Size: size})
	}
	for _, size := range []int{64, 1 << 10} {
		for _, flight := range []int{0, 64, 1024} {
			cases = append(cases, Case{Kind: Datagram, Size: size, InFlight: flight})
		}
	}
	return slices.Concat(cases, OpenCases(), ScriptCases(), MembersCases(), FanoutCases(), SpreadCases())
}

// MembersCases returns the cases for clusters.
func MembersCases() []Case {
	return []Case{{Kind: Members, Nodes: 50}, {Kind: Members, Nodes: 200}, {Kind: Members, Nodes: 50, Loss: 20}}
}
