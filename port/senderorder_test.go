package port

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/deadline"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// In an orderRig, ports 1 and 2 of node b take one-way messages that say how long their handler takes.
type orderRig struct {
	*rig
	t     *testing.T
	began time.Time

	mu      sync.Mutex
	results []handlerResult
}

// A handlerResult describes how the handler of a message has returned.
type handlerResult struct {
	name      string
	second    int
	cancelled bool
}

func withOrderRig(t *testing.T, receiver *Mux, f func(r *orderRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &orderRig{rig: newRig(t, new(p2ptest.Network), new(Mux), receiver), t: t, began: time.Now()}
		handle(t, receiver, 1, Send, r.handle)
		handle(t, receiver, 2, Send, r.handle)
		f(r)
		r.close(t)
		if running, waiting := receiver.pool.load(); running != 0 || waiting != 0 || len(receiver.orders) != 0 {
			t.Errorf("%d running jobs, %d waiting jobs and %d sender orders are left", running, waiting, len(receiver.orders))
		}
	})
}

func (r *orderRig) handle(ctx context.Context, m *Message) ([]byte, error) {
	takes, name := time.Duration(m.Data[0])*time.Second, string(m.Data[1:])
	deadline.Sleep(ctx, takes)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.results = append(r.results, handlerResult{name, int(time.Since(r.began).Seconds()), ctx.Err() != nil})
	return nil, nil
}

// send sends messages with a new Client, and waits until they have arrived.
func (r *orderRig) send(number uint16, seconds byte, names ...string) {
	c := r.connect(r.t, number)
	defer c.Close()
	r.sendWith(c, seconds, names...)
}

func (r *orderRig) sendWith(c *Client, seconds byte, names ...string) {
	for _, name := range names {
		if err := c.Send(r.t.Context(), append([]byte{seconds}, name...)); err != nil {
			r.t.Fatal(err)
		}
	}
	time.Sleep(10 * time.Millisecond)
}

func (r *orderRig) disconnect(side *p2p.Server, reason error) {
	side.Peers()[0].Session().Close(reason)
	time.Sleep(10 * time.Millisecond)
	r.srvA.Retry(r.nodeB.ID)
}

func (r *orderRig) expect(want []handlerResult) {
	r.t.Helper()
	time.Sleep(2 * time.Minute)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.results, want) {
		r.t.Errorf("the handlers have returned as %+v, want %+v", r.results, want)
	}
}

func TestSenderOrder_KeepsContextAndOrderAcrossSessions(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		r.send(1, 5, "a", "b", "c")
		r.disconnect(r.srvA, p2p.DiscQuitting)
		r.send(1, 5, "d")
		r.disconnect(r.srvB, p2p.DiscReadTimeout)
		r.send(1, 1, "e")
		r.expect([]handlerResult{{"a", 5, false}, {"b", 10, false}, {"c", 15, false}, {"d", 20, false}, {"e", 21, false}})
	})
}

func TestSenderOrder_DelaysNoOtherPortOrSender(t *testing.T) {
	withOrderRig(t, &Mux{Workers: 3}, func(r *orderRig) {
		r.send(1, 5, "old")
		r.disconnect(r.srvA, p2p.DiscQuitting)
		r.send(1, 1, "new") // must not take the second of the port's two workers
		r.send(2, 1, "other port")
		other := &orderRig{rig: &rig{a: new(Mux), nodeB: r.nodeB}, t: r.t}
		defer other.a.Close()
		other.srvA = r.start(r.t, "c", other.a)
		defer other.srvA.Close()
		other.send(1, 2, "other sender")
		r.expect([]handlerResult{{"other port", 1, false}, {"other sender", 2, false}, {"old", 5, false}, {"new", 6, false}})
	})
}

func TestSenderOrder_SlowHandlerIsNeitherCancelledNorOvertaken(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		r.send(1, 50, "a", "b")
		r.disconnect(r.srvA, p2p.DiscQuitting)
		r.send(1, 0, "c")
		r.expect([]handlerResult{{"a", 50, false}, {"b", 100, false}, {"c", 100, false}})
	})
}

func TestSenderOrder_IsCancelledAtOnce(t *testing.T) {
	for name, end := range map[string]func(*orderRig){
		"rejected certificate": func(r *orderRig) { r.disconnect(r.srvB, p2p.DiscRefused) },
		"Server.Close":         func(r *orderRig) { r.srvB.Close() },
		"Mux.Close after the session": func(r *orderRig) {
			r.disconnect(r.srvA, p2p.DiscQuitting)
			r.send(1, 1, "dropped")
			r.b.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOrderRig(t, new(Mux), func(r *orderRig) {
				r.send(1, 5, "a")
				end(r)
				r.expect([]handlerResult{{"a", 0, true}})
			})
		})
	}
}

func TestSenderOrder_ContextEndsAfterTheLastMessage(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		kept := make(chan context.Context, 1)
		handle(r.t, r.b, 3, Send, func(ctx context.Context, m *Message) ([]byte, error) {
			kept <- ctx
			return r.handle(ctx, m)
		})
		r.send(3, 2, "a")
		r.disconnect(r.srvA, p2p.DiscQuitting)
		<-(<-kept).Done()
		if took := time.Since(r.began).Truncate(time.Second); took != 2*time.Second {
			r.t.Errorf("the context was cancelled after %v, want 2s", took)
		}
	})
}

func TestSenderOrder_WithdrawWaitsForHeldMessages(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		r.send(1, 5, "a")
		r.disconnect(r.srvA, p2p.DiscQuitting)
		r.b.Unhandle(1)
		handle(r.t, r.b, 1, Send, r.handle)
		r.send(1, 1, "b")
		if err := r.b.Withdraw(1).Close(r.t.Context()); err != nil {
			r.t.Error(err)
		}
		r.expect([]handlerResult{{"a", 5, false}, {"b", 6, false}})
	})
}

// The sender has given up on the direct session and uses a relay, while the receiver has not noticed the failure yet.
func TestSenderOrder_OrdersSessionsThatAreBothOpen(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		second := &orderRig{rig: newRig(r.t, new(p2ptest.Network), new(Mux), r.b), t: r.t} // has the same node IDs
		defer second.srvB.Close()
		r.send(1, 5, "a", "b")
		second.send(1, 2, "c")
		r.send(1, 1, "d")
		r.expect([]handlerResult{{"a", 5, false}, {"b", 10, false}, {"c", 12, false}, {"d", 13, false}})
	})
}

// A slowCloser dials sessions that still deliver messages for a second after Close, as replaced ones of mtls do.
type slowCloser struct{ p2p.Transport }

type slowSession struct{ p2p.Session }

func (t slowCloser) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	s, err := t.Transport.Dial(ctx, n)
	return slowSession{s}, err
}

func (s slowSession) Close(reason error) error {
	time.Sleep(time.Second)
	return s.Session.Close(reason)
}

func TestSenderOrder_WaitsForTheLastMessagesOfAReplacedSession(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		r.srvB.Close()
		r.srvB = r.net.Server("b", r.b.Protocol())
		r.srvB.Transport = slowCloser{r.srvB.Transport}
		if err := r.srvB.Start(); err != nil {
			r.t.Fatal(err)
		}
		if _, err := r.srvB.Dial(r.t.Context(), r.srvA.Self()); err != nil {
			r.t.Fatal(err)
		}
		old := r.connect(r.t, 1)
		go r.srvB.Peers()[0].Disconnect(p2p.DiscAlreadyConnected)
		synctest.Wait()
		second := &orderRig{rig: newRig(r.t, new(p2ptest.Network), new(Mux), r.b), t: r.t} // has the same node IDs
		defer second.srvB.Close()
		second.send(1, 0, "c")
		r.sendWith(old, 0, "a", "b")
		r.expect([]handlerResult{{"a", 0, false}, {"b", 0, false}, {"c", 1, false}})
	})
}

// useRelay restarts both servers with a relay as their only path, and returns its network.
func (r *orderRig) useRelay() *p2ptest.Network {
	relay := &p2ptest.Network{Delay: time.Millisecond, Relay: p2ptest.ID("relay")}
	r.t.Cleanup(func() { relay.Close() })
	restart := func(old *p2p.Server, name string, m *Mux) *p2p.Server {
		old.Close()
		s := r.net.Server(name, m.Protocol())
		s.Policy, s.Relay = p2p.OnDemand, relay.Transport(name)
		if err := s.Start(); err != nil {
			r.t.Fatal(err)
		}
		return s
	}
	r.srvA, r.srvB = restart(r.srvA, "a", r.a), restart(r.srvB, "b", r.b)
	r.net.Cut("a", "b")
	r.connect(r.t, 2)
	r.began = time.Now()
	return relay
}

func (r *orderRig) goDirect() {
	r.net.Heal()
	if _, err := r.srvA.DialDirect(r.t.Context(), r.srvB.Self()); err != nil {
		r.t.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond)
}

func TestSenderOrder_DirectPathDelaysNoOtherClient(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		r.useRelay()
		bulk, idle := r.connect(r.t, 1), r.connect(r.t, 1)
		r.sendWith(bulk, 5, "a", "b")
		r.goDirect()
		r.sendWith(idle, 1, "moved")
		r.send(1, 2, "new")
		r.sendWith(bulk, 1, "c")
		r.expect([]handlerResult{{"moved", 1, false}, {"new", 2, false}, {"a", 5, false}, {"b", 10, false}, {"c", 11, false}})
	})
}

// The Client has left the relayed session, and only its own node notices that this session fails.
func TestSenderOrder_KeepsOrderIfTheRelayFailsDuringAMove(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		relay := r.useRelay()
		c, relayed := r.connect(r.t, 1), r.srvA.Peers()[0].Session()
		r.sendWith(c, 5, "a", "b")
		r.goDirect()
		relay.Cut("a", "b")
		relayed.Close(p2p.DiscNetworkError)
		r.sendWith(c, 1, "c")
		r.expect([]handlerResult{{"a", 5, false}, {"b", 10, false}, {"c", 11, false}})
	})
}
