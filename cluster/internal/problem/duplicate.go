package problem

import (
	"cmp"
	"fmt"
	"time"

	"kith/gossip"
	"kith/internal/safetext"
	"kith/node"
)

// A twins is a member of which two processes run.
type twins struct {
	name, one, other string
	since, last      time.Time
}

const (
	// twinsFor is how long two processes with one certificate are reported after the last sign of them.
	twinsFor = 10 * time.Minute
	maxTwins = 100
)

// Event records what only an event says.
func (t *Tracker) Event(e *gossip.Event) {
	switch e.Kind {
	case gossip.Superseded:
		t.newer = e
	case gossip.Duplicate:
		t.addTwins(e)
	case gossip.Died, gossip.Departed:
		if e.Kind == gossip.Died || e.Restarted {
			t.noteFailure(e)
		}
	}
}

// superseded describes the end of this node.
func superseded(e *gossip.Event) *Problem {
	p := &Problem{
		Kind: Superseded, Since: e.Time, Members: []node.Ref{{ID: e.ID, Generation: e.Generation}},
		Title: nameOf(&gossip.Member{Name: e.Name, SPIFFEID: e.SPIFFEID, ID: e.ID}) + " has stopped, because a newer generation with the same key has joined",
		Why:   "Each node needs a certificate and a key of its own, not a copy, unless process_keys is set to use.",
		Do:    []Action{{"kith members", "on another member, to see where the newer generation is"}},
	}
	if e.Other != "" {
		p.Why = safetext.Line("The newer generation is at "+e.Other, maxText) + ". " + p.Why
	}
	return p
}

func (t *Tracker) addTwins(e *gossip.Event) {
	d := t.twins[e.ID]
	if d == nil {
		if len(t.twins) >= maxTwins {
			return
		}
		if t.twins == nil {
			t.twins = make(map[node.ID]*twins)
		}
		d = &twins{since: e.Time}
		t.twins[e.ID] = d
	}
	d.name = nameOf(&gossip.Member{Name: e.Name, SPIFFEID: e.SPIFFEID, ID: e.ID})
	d.one, d.other, d.last = e.Address, e.Other, e.Time
}

func (t *Tracker) duplicates(v *View) (all []*Problem) {
	for id, d := range t.twins {
		if v.Now.Sub(d.last) > twinsFor {
			delete(t.twins, id)
			continue
		}
		unknown := "an unknown address"
		all = append(all, &Problem{
			Kind: Duplicate, Subject: id.String(), Since: d.since, Members: []node.Ref{{ID: id}}, Title: "two processes have the certificate of " + d.name,
			Why: safetext.Line(fmt.Sprintf("They run at %s and %s. Each node needs a certificate and a key of its own, not a copy, unless process_keys is set to use.",
				cmp.Or(d.one, unknown), cmp.Or(d.other, unknown)), maxText),
			Do: []Action{{"kith certs node NAME", "in the directory of the CA, with a new name for one of the two"}},
		})
	}
	return all
}
