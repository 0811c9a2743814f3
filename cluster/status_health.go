package cluster

import (
	"errors"
	"slices"
	"time"

	"kith/cluster/internal/problem"
	"kith/gossip"
	"kith/internal/roster"
	"kith/internal/wiring"
)

// MemberProblems returns the [ReportedProblems] of all other members except guests and light members. They are not in
// Problems, and do not affect whether this node is ready.
func (s *Status) MemberProblems() []NodeProblem {
	return ReportedProblems(slices.DeleteFunc(slices.Clone(s.Members), func(m gossip.Member) bool { return m.Self || m.Guest || m.Light })...)
}

// ReportedProblems describes what living members have announced about themselves, the most severe first. Equal
// reports of several members are one problem. A member announces a change after 3 s, and at most every 30 s. If its
// field Kith is empty, it announces nothing, and its health is unknown.
func ReportedProblems(members ...gossip.Member) []NodeProblem {
	return exportProblems(problem.Reported(members))
}

// A PortHealth says whether the calls of a port succeed, as far as its member knows.
type PortHealth string

// The values of PortHealth. If several apply, a port has the last.
const (
	PortOK         PortHealth = "ok"
	PortUntried    PortHealth = "untried"     // the member has not yet connected to the exposed service
	PortNoListener PortHealth = "no-listener" // see ProblemNoListener; it still gets calls
	PortDegraded   PortHealth = "degraded"    // it is overloaded, or some calls fail or time out
	PortFailing    PortHealth = "failing"     // its service or directory is down, or most calls fail
)

// PortHealth returns the health of a port of one of s.Members. For another member, it is what that member has
// announced, whatever its State is.
func (s *Status) PortHealth(m *gossip.Member, number uint16) PortHealth {
	switch {
	case s.portHas(m, number, ProblemPort, Failure):
		return PortFailing
	case s.portHas(m, number, ProblemPort, Warning):
		return PortDegraded
	case s.portHas(m, number, ProblemNoListener, Warning):
		return PortNoListener
	case slices.Contains(m.Untried, number):
		return PortUntried
	}
	return PortOK
}

func (s *Status) portHas(m *gossip.Member, number uint16, kind ProblemKind, severity Severity) bool {
	if m.Self { // its announcement can be 30 s old
		return slices.ContainsFunc(s.Problems, func(p NodeProblem) bool {
			return p.Kind == kind && p.Severity == severity && p.Subject == problem.PortSubject(number)
		})
	}
	return slices.ContainsFunc(m.Problems, func(p gossip.Problem) bool {
		return p.Kind == string(kind) && p.Failure == (severity == Failure) && p.Port == number
	})
}

// untriedPorts includes a service that has been down from the start, so that it does not seem healthy to other members
// until its problem is announced.
func (n *Node) untriedPorts() (numbers []uint16) {
	for _, s := range wiring.Of(n).Parts.States() {
		if s.Port != 0 && !s.Reached {
			numbers = append(numbers, s.Port)
		}
	}
	return numbers
}

// A healthExchange remembers what this node has announced about its health, and which members have announced problems.
type healthExchange struct {
	announcer problem.Announcer
	reporters roster.Roster[gossip.Member]
}

// announceHealth keeps the record of this node current.
func (c *core) announceHealth(h *healthExchange, all []*problem.Problem) {
	if c.light || c.ownLimits().IsGuest() { // no member raises a problem for their calls, so the record need not change
		all = slices.DeleteFunc(slices.Clone(all), func(p *problem.Problem) bool { return p.Failing != nil })
	}
	err := errors.Join(
		h.announcer.Update(time.Now(), all, c.gossip.SetProblems),
		h.announcer.UpdateUntried(time.Now(), c.node.untriedPorts(), c.gossip.SetUntried),
	)
	if err != nil && !errors.Is(err, gossip.ErrClosed) {
		c.log.Warn("cannot announce the problems of this node", "err", err)
	}
}

// reportedProblems is like Status.MemberProblems, but costs nothing for healthy members.
func (c *core) reportedProblems(h *healthExchange) []*problem.Problem {
	return problem.Reported(h.reporters.Update(c.gossip, func(m *gossip.Member) (gossip.Member, bool) {
		return *m, len(m.Problems) > 0 && !m.Self && !m.Guest && !m.Light
	}))
}
