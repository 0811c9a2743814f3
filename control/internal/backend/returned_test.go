package backend

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/programs"
	"kith/internal/latecomer"
	"kith/p2p/p2ptest"
	"kith/port"
)

// callsToPorts has each kind of call that needs a provider.
func callsToPorts(b *Backend) map[string]func(context.Context) error {
	o := operations{Backend: b}
	use := func(peer string, call func(context.Context, *programs.Remote) error) func(context.Context) error {
		return func(ctx context.Context) error {
			r, err := b.Open(ctx, admin.Target{Peer: peer, Port: 1})
			if err != nil {
				return err
			}
			defer r.Close()
			return call(ctx, r)
		}
	}
	request := func(ctx context.Context, r *programs.Remote) error { return errorOf(r.RequestIndex(ctx, 0, nil)) }
	dial := func(peer string) func(context.Context) error {
		return func(ctx context.Context) error {
			c, err := b.Connect(ctx, admin.Target{Peer: peer, Port: 3})
			if err == nil {
				c.Close()
			}
			return err
		}
	}
	return map[string]func(context.Context) error{
		"request to a port":       use("self", request),
		"connection to a port":    dial("self"),
		"connection to a service": dial("@streams"),
		"call_all": func(ctx context.Context) error {
			replies, err := o.callAll(ctx, allArgs{Service: "requests"})
			if err == nil {
				replies(func(any) bool { return false })
			}
			return err
		},
		"send_all": func(ctx context.Context) error { return errorOf(o.sendAll(ctx, sendAllArgs{Service: "sends"})) },
		"call_key": func(ctx context.Context) error {
			return errorOf(o.callKey(ctx, callKeyArgs{Service: "requests", Key: key{given: true}}))
		},
		"call_to": func(ctx context.Context) error {
			return errorOf(o.callTo(ctx, callToArgs{Service: "requests", Peer: "a"}))
		},
		"request to a service": func(ctx context.Context) error {
			return errorOf(serviceOf(b, "requests").RequestIndex(ctx, 0, nil))
		},
		"send to a service": func(ctx context.Context) error { return serviceOf(b, "sends").Send(ctx, nil) },
		"connect_all":       func(ctx context.Context) error { return toAll{service: serviceOf(b, "sends")}.Send(ctx, nil) },
	}
}

func serviceOf(b *Backend, name string) programService {
	s, _ := b.programService(new(programs.OwnServices), b.cluster.node.Service(name))
	return s
}

func TestReady_ReturnedLetsCallsWaitForAProvider(t *testing.T) {
	const never = time.Hour
	for name, test := range map[string]struct {
		returned                bool
		provided, timeout, took time.Duration
	}{
		"no program has returned": {false, never, time.Minute, 0},
		"the provider returns":    {true, 2 * time.Second, time.Minute, 2 * time.Second},
		"it stays away":           {true, never, time.Minute, latecomer.Wait},
		"the timeout is shorter":  {true, never, time.Second, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startAlone(t)
				noError(t, errorOf(operations{Backend: b}.ready(t.Context(), readyArgs{Returned: test.returned})))
				defer time.AfterFunc(test.provided, func() { offerPorts(t, b.cluster.node) }).Stop()
				ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
				defer cancel()
				var calls sync.WaitGroup
				began := time.Now()
				for name, call := range callsToPorts(b) {
					calls.Go(func() {
						err := call(ctx)
						isMissing := errors.Is(err, port.ErrNoPort) || errors.Is(err, context.DeadlineExceeded)
						if took := time.Since(began); took < test.took || took > test.took+200*time.Millisecond {
							t.Errorf("%s took %v, want %v", name, took, test.took)
						}
						if (test.provided == never) != isMissing || (err != nil && !isMissing) {
							t.Errorf("%s: %v", name, err)
						}
					})
				}
				calls.Wait()
			})
		})
	}
}

// startAlone returns the Backend of a member that is no longer new, and so gets no time for its ports anyway.
func startAlone(t *testing.T) *Backend {
	network := new(p2ptest.Network)
	t.Cleanup(func() { network.Close() })
	n := &cluster.Node{
		Transport: network.Transport("a"), Signer: p2ptest.Key("a"), Name: "a", ListenAddr: "a:1", Logger: slog.New(slog.DiscardHandler),
	}
	noError(t, n.Start())
	t.Cleanup(func() { n.Close() })
	time.Sleep(time.Minute)
	b := New(n, nil, Info{})
	t.Cleanup(b.Close)
	return b
}

func offerPorts(t *testing.T, n *cluster.Node) {
	ln, err := n.Listen(3, "streams")
	err = errors.Join(err, n.Handle(1, "requests", port.Request, port.HandlerFunc(echo)), n.Handle(2, "sends", port.Send, port.HandlerFunc(echo)))
	if err != nil {
		t.Error(err)
		return
	}
	go closeAccepted(ln)
}
