package cluster

import (
	"errors"
	"slices"
	"time"

	"kith/cluster/internal/problem"
	"kith/gossip"
	"kith/internal/parts"
)

func init() {
	parts.Of = func(n any) *parts.Table { return &n.(*Node).parts }
}

// MemberProblems returns the [ReportedProblems] of all other members except guests. They are not in Problems, and do
// not affect whether this node is ready.
func (s *Status) MemberProblems() []NodeProblem {
	return ReportedProblems(slices.DeleteFunc(slices.Clone(s.Members), func(m gossip.Member) bool { return m.Self || m.Guest })...)
}

// ReportedProblems describes what living members have announced about themselves, the most severe first. Equal
// reports of several members are one problem. A member announces a change after 3 s, and at most every 30 s. If its
// field Kith is empty, it announces nothing, and its health is unknown.
func ReportedProblems(members ...gossip.Member) []NodeProblem {
	var all []NodeProblem
	for _, p := range problem.Reported(members) {
		all = append(all, NodeProblem(*p))
	}
	return all
}

// announceProblems keeps the summary in the record of this node current.
func (c *core) announceProblems(a *problem.Announcer, all []*problem.Problem) {
	if err := a.Update(time.Now(), all, c.gossip.SetProblems); err != nil && !errors.Is(err, gossip.ErrClosed) {
		c.log.Warn("cannot announce the problems of this node", "err", err)
	}
}
