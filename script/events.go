package script

import (
	"context"
	"encoding/json"
	"iter"

	"kith/cluster"
	"kith/gossip"
	"kith/node"
	"kith/script/internal/js"
)

// eventNames are the events of a P2PNat: member and leave, which are sufficient for most scripts,
// one for each gossip.EventKind, and close for the node itself.
var eventNames = []string{"member", "leave", "joined", "left", "suspect", "cleared", "dead", "returned", "changed", "close"}

// eventsSinceStart returns the events of a running node, and first Joined for each member that it already knows.
// A node has no events before Start, and on a busy machine it can join before Start returns.
func eventsSinceStart(ctx context.Context, n *cluster.Node) iter.Seq[gossip.Event] {
	events := n.Events(ctx)
	known := n.Members() // after Events, so that no member falls between them
	return func(yield func(gossip.Event) bool) {
		reported := make(map[node.Ref]bool)
		for _, m := range known {
			if m.State != gossip.Alive && m.State != gossip.Suspect {
				continue
			}
			reported[m.Ref()] = true
			if !yield(joinOf(&m)) {
				return
			}
		}
		for ev := range events {
			ref := node.Ref{ID: ev.ID, Generation: ev.Generation}
			repeated := ev.Kind == gossip.Joined && reported[ref] // it joined between Events and Members
			delete(reported, ref)
			if !repeated && !yield(ev) {
				return
			}
		}
	}
}

func joinOf(m *gossip.Member) gossip.Event {
	return gossip.Event{
		Kind: gossip.Joined, Time: m.Since, ID: m.ID, Generation: m.Generation, Name: m.Name, SPIFFEID: m.SPIFFEID,
		Light: m.Light, FromFeed: m.FromFeed,
	}
}

// forwardEvents emits the cluster's events. A slow script misses the oldest ones.
func (r *runner) forwardEvents(in *instance, events iter.Seq[gossip.Event]) {
	for ev := range events {
		if ev.ID == in.node.ID().ID || (ev.Kind == gossip.Suspected && ev.Again) {
			continue // the node's own end is the close event, and a repeated suspicion is not new
		}
		now, _ := in.node.Member(ev.ID)
		seen := memberOf(new(ev.After(now)))
		switch ev.Kind {
		case gossip.Joined, gossip.Returned:
			r.emitEvent(in, "member", seen)
		case gossip.Departed, gossip.Died:
			r.emitEvent(in, "leave", seen)
		}
		r.emitEvent(in, ev.Kind.String(), seen)
	}
}

// emitEvent calls the listeners in all VMs. It waits for the VM that started the node; others miss
// the event if their queue is full.
func (r *runner) emitEvent(in *instance, event string, arg any) {
	text, err := json.Marshal(arg)
	if err != nil {
		return // cannot happen: arg has only strings and numbers
	}
	for _, v := range r.vms() {
		if v != in.owner {
			v.host.Post(func(engine *js.VM) { v.emit(engine, in, event, string(text)) })
		}
	}
	_ = in.owner.do(r.ctx, func(engine *js.VM) error { // fails only if the script has exited
		in.owner.emit(engine, in, event, string(text))
		return nil
	})
}

func (v *vm) emit(engine *js.VM, in *instance, event, text string) {
	arg, err := engine.JSON(text)
	if err == nil {
		_, err = v.js.emit.Call(engine.Int(in.number), engine.String(event), arg)
	}
	if err != nil {
		v.host.Report(err)
	}
}
