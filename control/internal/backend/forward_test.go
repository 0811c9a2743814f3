package backend

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
)

func TestForward_WaitsForTheJoin(t *testing.T) {
	for _, to := range []admin.Target{{Peer: "b", Port: 80}, {Peer: "@b"}} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := startNamed(t, "b")
			c.Network.Cut("a", "b")
			b := New(c.Restart("a"), nil, Info{})
			defer b.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := b.connectOnceJoined(ctx, to); err == nil || !strings.Contains(err.Error(), "has not joined") {
				t.Errorf("connecting to %v without a seed = %v, want that the node has not joined", to, err)
			}
			time.AfterFunc(time.Second, c.Network.Heal)
			conn, err := b.connectOnceJoined(t.Context(), to)
			if err != nil {
				t.Fatalf("connecting to %v before the join = %v", to, err)
			}
			conn.Close()
			began := time.Now()
			to.Peer += "b"
			if _, err := b.connectOnceJoined(t.Context(), to); exit.CodeOf(err) != exit.NotFound || time.Since(began) > 0 {
				t.Errorf("connecting to %v = %v after %v, want that it is unknown at once", to, err, time.Since(began))
			}
		})
	}
}

func TestForwards_RejectionEndsWithTheLastForward(t *testing.T) {
	var f forwards
	to := admin.Target{Peer: "b", Port: 80}
	first, second := &admin.Forward{To: targetText(to)}, &admin.Forward{To: targetText(to)}
	f.add(first)
	f.add(second)
	f.setRejected(to, true)
	f.remove(first)
	if _, isRejected := f.rejectedAt(to); !isRejected {
		t.Error("the rejection is forgotten, although a forward still has the target")
	}
	f.remove(second)
	if _, isRejected := f.rejectedAt(to); isRejected {
		t.Error("the rejection outlasts the last forward")
	}
}
