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
