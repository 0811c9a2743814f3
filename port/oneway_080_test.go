package port

import (
	"context"
	"errors"
	"testing"
	"time"
)

// becomeOld makes the streams of the Client look as they do with a node of 0.8.0 at either end: they have no sequence.
func (r *outboxRig) becomeOld() {
	c := &Client{mux: r.a, dialer: r.srvA, node: r.nodeB, number: 1}
	c.setUp()
	c.outbox.number = 0
	_, err := c.stream(r.t.Context())
	r.check(err)
	r.t.Cleanup(c.closeNow)
	r.c = c
}

func TestOld_FlushAsksWithAPing(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.becomeOld()
		r.send(1, 2)
		r.check(r.c.Flush(r.t.Context()))
		r.expect(1, 2)
		r.lose(3)
		r.expectUnconfirmed(r.c.Flush(r.t.Context()), 1)
		time.Sleep(time.Minute)
		r.net.Heal()
		r.send(4)
		r.check(r.c.Flush(r.t.Context()))
		r.expect(1, 2, 4)
		if r.clients[0] != 0 {
			r.t.Errorf("the client is %d, want 0", r.clients[0])
		}
	})
}

func TestOld_ArrivalIsAwaited(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.becomeOld()
		r.send(1)
		r.check(errors.Join(r.a.awaitArrival(r.t.Context(), nil, []string{"port 1"}, time.Time{}, false)...))
		r.expect(1)
		r.net.Cut("a", "b")
		r.send(2)
		ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Second)
		defer cancel()
		if _, late := r.a.awaitMessages(ctx, time.Second); late != 1 {
			r.t.Errorf("awaitMessages has given up on %d sessions, want 1", late)
		}
	})
}

func TestOld_ReceiverCountsWhatAClosedPortDrops(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.becomeOld()
		port := r.b.service(1)
		r.send(1, 2)
		r.b.Unhandle(1)
		time.Sleep(time.Second)
		if n := port.unhandled(); n != 2 {
			r.t.Errorf("the warning has %d messages, want 2", n)
		}
	})
}
