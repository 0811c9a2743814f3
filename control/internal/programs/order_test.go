package programs

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/frames"
	"kith/node"
	"kith/port"
)

func TestOrder_HoldCall(t *testing.T) {
	const busy = 100 * time.Millisecond
	sender, other := node.ID{1}, node.ID{2}
	tests := []struct {
		name     string
		unwanted bool
		from     node.ID
		suspends time.Duration // when a handler does so, or 0
		stuck    bool          // the port passes on no message
		timeout  time.Duration
		first    time.Duration // for how long it waits; a second call never does
	}{
		{name: "until the messages are passed on", from: sender, timeout: time.Hour, first: 20 * time.Second},
		{name: "for half of the timeout", from: sender, timeout: 10 * time.Second, first: 5 * time.Second},
		{name: "another member", from: other, timeout: time.Hour},
		{name: "an older program", unwanted: true, from: sender, timeout: time.Hour},
		{name: "a stalled port", from: sender, stuck: true, timeout: time.Hour, first: stallAfter},
		{name: "a handler that suspends", from: sender, suspends: time.Second, timeout: time.Hour, first: time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, o := &portGroup{terms: portTerms{mode: port.Send}}, &order{wanted: !tt.unwanted}
				o.add(g)
				if tt.suspends > 0 {
					time.AfterFunc(tt.suspends, func() { g.undelivered.suspend(sender) })
				}
				done := g.BeginBatch(sender)
				go func() {
					for range 20 * time.Second / busy {
						time.Sleep(busy)
						if !tt.stuck {
							g.undelivered.passed.Add(1)
						}
					}
					done()
				}()
				for i, want := range []time.Duration{tt.first, 0} {
					began := time.Now()
					o.holdCall(t.Context(), tt.from, tt.timeout)
					if got := time.Since(began); got != want {
						t.Errorf("call %d has waited for %v, want %v", i, got, want)
					}
				}
				time.Sleep(time.Minute)
			})
		})
	}
}

func TestOrder_HoldRequest(t *testing.T) {
	for _, tt := range []struct{ undelivered, timeout, want time.Duration }{
		{undelivered: time.Millisecond, timeout: time.Hour, want: time.Millisecond},
		{undelivered: time.Minute, timeout: time.Hour, want: time.Second},
		{undelivered: time.Minute, timeout: time.Second, want: time.Second / 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, o, sender := &portGroup{terms: portTerms{mode: port.Send}}, &order{wanted: true}, node.ID{1}
			o.add(g)
			time.AfterFunc(tt.undelivered, g.BeginBatch(sender))
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			began := time.Now()
			if o.holdRequest(ctx, sender); time.Since(began) != tt.want {
				t.Errorf("%+v: the request has waited for %v", tt, time.Since(began))
			}
		})
	}
}

func TestUndelivered_StallsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, sender := new(portGroup), node.ID{1}
		g.undelivered.passed.Add(maxUnanswered)
		done := g.BeginBatch(sender)
		waits := func(when string, want bool) place {
			t.Helper()
			p, got := g.undelivered.placeBehind(sender)
			if got != want {
				t.Fatalf("%s: placeBehind = %v, want %v", when, got, want)
			}
			return p
		}
		other := g.BeginBatch(node.ID{2})
		defer other()
		waits("at first", true).await(t.Context())
		waits("after a stall", false)
		sender = node.ID{2}
		waits("another member after a stall", false)
		g.undelivered.passed.Add(1)
		waits("another member after progress", true)
		sender = node.ID{1}
		done()
		waits("without messages", false)
	})
}

func TestUndelivered_SuspendedBeforeTheBatch(t *testing.T) {
	g, sender := new(portGroup), node.ID{1}
	g.undelivered.suspend(sender)
	done := g.BeginBatch(sender)
	if _, waits := g.undelivered.placeBehind(sender); waits {
		t.Error("a reply waits behind a suspended handler")
	}
	done()
	g.undelivered.resume(sender)
	defer g.BeginBatch(sender)()
	if _, waits := g.undelivered.placeBehind(sender); !waits {
		t.Error("a reply overtakes after the handler has finished")
	}
}

// promptMember is a member that answers each request at once. A Tracer leaves its id zero.
type promptMember struct{ Sender }

func (promptMember) RequestIndex(context.Context, uint32, []byte) ([]byte, error) { return nil, nil }

func TestProgramConn_HeldReplyLeavesRoomForOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := net.Pipe()
		defer conn.Close()
		c := &programConn{out: frames.NewWriter(conn), workers: newWorkers(), order: order{wanted: true}}
		g := &portGroup{terms: portTerms{mode: port.Send}}
		g.set(nil)
		c.order.add(g)
		passOn := g.BeginBatch(node.ID{})
		connect := &operation{remote: &remote{Remote: &Remote{Sender: promptMember{}, Explain: func(err error) error { return err }}}}
		if err := c.operations.begin(0, connect); err != nil {
			t.Fatal(err)
		}
		const calls = 3
		for id := range uint32(calls) {
			if err := c.request(&frames.Frame{ID: 1 + id, Body: make([]byte, maxOutgoing/2)}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if held := len(c.operations.open) - 1; held != calls {
			t.Errorf("%d replies are held, want %d and no refused call", held, calls)
		}
		passOn()
		c.workers.close()
		c.loops.Wait()
		if c.operations.size != 0 {
			t.Errorf("%d bytes still count after the calls", c.operations.size)
		}
	})
}
