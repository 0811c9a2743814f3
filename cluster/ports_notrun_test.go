package cluster_test

import (
	"context"
	"net"
	"testing"

	"kith/cluster"
	"kith/node"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestNotRun(t *testing.T) {
	onLAN(t, func(t *testing.T, network *p2ptest.Network) {
		running, _, closed := startThree(t, network, nil)
		closed.Close()
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for state, n := range map[string]*cluster.Node{"running": running, "closed": closed, "not started": inMemory(network, "x")} {
			for _, ctx := range []context.Context{t.Context(), cancelled} {
				for call, err := range map[string]error{
					"Connect":   errorOf(n.Connect(ctx, node.Ref{ID: node.ID{9}}, 80)),
					"ConnectTo": errorOf(n.ConnectTo(ctx, "unknown", 80)),
					"Request":   errorOf(n.Service("web").Request(ctx, nil)),
					"Send":      n.Service("web").Send(ctx, nil),
				} {
					if !port.NotRun(err) {
						t.Errorf("%s: NotRun is false for %s: %v", state, call, err)
					}
				}
				for _, err := range []error{
					errorOf(n.Dial(ctx, "unknown:80")), errorOf(n.Dial(ctx, "b:81")), errorOf(n.Dial(ctx, "b")),
					errorOf(n.DialContext(ctx, "udp", "b:80")), errorOf(n.Service("web").Dial(ctx)),
				} {
					if op, ok := err.(*net.OpError); !ok || op.Op != "dial" || !port.NotRun(err) {
						t.Errorf("%s: Dial = %#v, want an OpError that has not run", state, err)
					}
				}
			}
		}
	})
}

func errorOf[T any](_ T, err error) error { return err }

// Programs compare these errors with ==.
func TestNotRun_NodeIsNotRunning(t *testing.T) {
	n := new(cluster.Node)
	for _, want := range []error{cluster.ErrNotStarted, cluster.ErrClosed} {
		_, connect := n.Connect(t.Context(), node.Ref{}, 1)
		_, connectTo := n.ConnectTo(t.Context(), "b", 1)
		_, request := n.Service("s").Request(t.Context(), nil)
		for _, err := range []error{connect, connectTo, request} {
			if err != want || !port.NotRun(err) {
				t.Errorf("got %#v, want exactly %v, and that the call did not run", err, want)
			}
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
