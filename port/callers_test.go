package port

import (
	"encoding/binary"
	"testing"

	"kith/node"
)

func TestCallers_CountsEveryMode(t *testing.T) {
	for _, mode := range []Mode{Request, Send, Unreliable, Stream} {
		far := new(Mux)
		if mode == Stream {
			listen(t, far, 1)
		} else {
			handle(t, far, 1, mode, echo)
		}
		p := newPair(t, new(Mux), far, 0, 0)
		const calls = 3
		for range calls {
			if mode == Stream {
				if _, err := p.a.dial(withTimeout(t), 1, 0, nil); err != nil {
					t.Fatal(err)
				}
				continue
			}
			c := p.connect(t, 1)
			if err := call(t, c, mode, []byte("x")); err != nil {
				t.Errorf("%v: call = %v", mode, err)
			}
			c.Close()
		}
		want := Caller{Node: refA, Calls: calls}
		p.waitFor(t, mode.String()+": all calls are counted", func() bool {
			got := far.Callers(1)
			return len(got) == 1 && got[0] == want
		})
	}
}

// A port remembers the callers with the most calls, whatever the others do.
func TestCallers_KeepsTheLargest(t *testing.T) {
	var all callers
	caller := func(n uint32) *link {
		return &link{peer: node.Ref{ID: node.ID(binary.BigEndian.AppendUint32(make([]byte, 28), n)), Generation: uint64(n)}}
	}
	open := all.enter(caller(1)) // has the port open and calls it once
	open.calls.Add(1)
	for n := uint32(2); n < 12; n++ {
		c := all.enter(caller(n))
		c.calls.Add(100)
		all.leave(c)
	}
	for n := uint32(100); n < 10_000; n++ {
		all.count(caller(n))
	}
	large, found := 0, false
	got := all.list()
	for _, c := range got {
		if c.Calls == 100 {
			large++
		}
		found = found || c.Node == caller(1).peer
	}
	if large != 10 || !found || len(got) != maxCallers+1 {
		t.Errorf("the list has %d callers, %d of the 10 largest, and the open one: %v; want %d callers", len(got), large, found, maxCallers+1)
	}
	if all.leave(open); len(all.list()) != maxCallers {
		t.Errorf("%d callers are left, want %d", len(all.list()), maxCallers)
	}
}

func TestCallers_RunsOfOneNode(t *testing.T) {
	var all callers
	for generation := range uint64(1000) {
		all.count(&link{peer: node.Ref{ID: node.ID{1}, Generation: generation}})
	}
	if got := all.list(); len(got) != 1 || got[0].Calls != 1000 || got[0].Node.Generation != 999 {
		t.Errorf("the callers are %v, want one node with 1000 calls and its latest run", got)
	}
}
