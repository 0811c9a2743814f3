//go:build !nosecp256k1

package whole

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"kith/internal/roster"
	"kith/internal/seeded"
)

const listenerPort = 81

// The calls begin with the next process, so the caller knows only the old one, and after a crash has a session with it.
func TestRestart_CallsByNameWait(t *testing.T) {
	for _, carrier := range []string{"quic", "relay"} {
		for _, end := range []string{"stop", "crash"} {
			t.Run(carrier+"/"+end, func(t *testing.T) {
				withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
					pair := c.add(3, publicMember)[1:]
					a, b := pair[0], pair[1]
					c.form()
					c.leaveOnly(carrier, a, b)
					a.node.Server().Peer(b.node.ID().ID).Disconnect(nil)
					time.Sleep(30 * time.Second)
					must(0, must(a.node.ConnectTo(c.t.Context(), b.name, requestPort)).Close())
					if end == "stop" {
						must(0, b.node.Shutdown(c.t.Context()))
					}
					c.crash(pair[1:])
					c.start(pair[1:], 0)
					c.leaveOnly(carrier, a, b)
					go closeAccepted(must(b.node.Listen(listenerPort, "")))
					c.wantCallsByName(a, b.name)
				})
			})
		}
	}
}

func closeAccepted(ln net.Listener) {
	for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
		conn.Close()
	}
}

// wantCallsByName tries each kind of call once, all at the same time.
func (c *crowd) wantCallsByName(from *crowdMember, name string) {
	n, ctx, began := from.node, c.t.Context(), time.Now()
	ref, resolved := must(n.Find(name)), roster.WithResolved(ctx, name)
	dial := func(ctx context.Context, host any) (io.Closer, error) {
		return n.Dial(ctx, fmt.Sprint(host, ":", listenerPort))
	}
	var calls sync.WaitGroup
	for what, open := range map[string]func() (io.Closer, error){
		"ConnectTo":                  func() (io.Closer, error) { return n.ConnectTo(ctx, name, requestPort) },
		"Dial":                       func() (io.Closer, error) { return dial(ctx, name) },
		"Connect to a resolved name": func() (io.Closer, error) { return n.Connect(resolved, ref, requestPort) },
		"Dial of a resolved name":    func() (io.Closer, error) { return dial(resolved, ref.ID) },
	} {
		calls.Go(func() {
			opened, err := open()
			if err != nil {
				c.t.Errorf("%s = %v after %v, want the next process", what, err, time.Since(began))
				return
			}
			c.t.Logf("%s takes %v", what, time.Since(began))
			opened.Close()
		})
	}
	calls.Wait()
}
