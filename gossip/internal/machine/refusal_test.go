package machine

import (
	"slices"
	"testing"

	"kith/gossip/internal/wire"
	"kith/node"
)

// Two revoked members go on voting until they are removed. Their votes must not count as those of non-observers
// either, which would begin a long wait for an answer.
func TestRefusal_OfTheVotesOfRevokedMembers(t *testing.T) {
	s := newCluster(t, 12)
	const victim = 5
	observers := indices(s, s.Nodes[0].Machine.observersOf(s.row(0, victim)))
	reader := 0 // an observer would reject the verdict, because it has heartbeats of the victim
	for reader == victim || slices.Contains(observers, reader) {
		reader++
	}
	verdict := news(wire.EntryVerdict, s.verdict(victim, true, observers[:2]...))
	s.distrust(func(id node.ID, _ []byte) bool {
		return id == s.Nodes[observers[0]].ID || id == s.Nodes[observers[1]].ID
	})
	s.Run(revokedGrace / 2)
	s.deliver(reader, observers[3], wire.KindNews, verdict)
	if r := s.row(reader, victim); r.pendingVerdict != nil || r.status != wire.Alive {
		t.Errorf("the victim has the pending verdict %+v and the status %d, want none and alive", r.pendingVerdict, r.status)
	}
}
