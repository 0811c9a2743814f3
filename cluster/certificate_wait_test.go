package cluster_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/wiring"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

const waitsForLists = "waits for the revocation lists of a seed"

func echoOn80(n *cluster.Node) {
	must(0, n.Handle(80, "echo", port.Request, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil })))
}

// callDirectly calls port 80 of a node that need not be a member of the caller's cluster.
func (s *simNode) callDirectly(to *simNode) error {
	ctx, cancel := context.WithTimeout(s.cluster.t.Context(), time.Minute)
	defer cancel()
	target := &node.Node{ID: to.ID().ID, Hosts: []string{simAddr(to.i).String()}}
	client, err := wiring.Of(s.Node).Mux.Load().Connect(ctx, s.Server(), target, 0, 80)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.Request(ctx, nil)
	return err
}

// n1 restarts while its seed n0 is down, which has revoked n2. That node joins through n1, and n1 through it.
func TestListWait_KeepsRevokedNodeOut(t *testing.T) {
	withSimCluster(t, 1, 0, nil, func(t *testing.T, c *simCluster) {
		var custom atomic.Int32
		c.configure = func(n *cluster.Node, i int) {
			n.Protocols = []p2p.Protocol{{Name: "custom", Version: 1, Length: 1, Run: func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
				if i == 1 && p.ID() != c.all[0].ID().ID {
					custom.Add(1)
				}
				<-p.Done()
				return nil
			}}}
			if i == 2 {
				n.Seeds = []string{simAddr(1).String()}
			}
			echoOn80(n)
		}
		seed := c.add()
		seed.Close()
		member, lost := c.add(), c.add()
		news := must(member.Topics().Subscribe("news"))
		time.Sleep(time.Minute)
		must(0, lost.Topics().Publish(t.Context(), "news", []byte("forged")))

		if err := lost.callDirectly(member); !port.NotRun(err) || !strings.Contains(err.Error(), "revocation lists") {
			t.Errorf("a call during the wait = %v, want that it has not run, and why", err)
		}
		if err := member.Ready(); err == nil || !strings.Contains(err.Error(), waitsForLists) {
			t.Errorf("Ready = %v, want %q", err, waitsForLists)
		}
		if err := member.callDirectly(lost); err != nil {
			t.Errorf("a call of the waiting node = %v", err)
		}

		seed.cert = must(seed.cert.WithLists(must(c.ca.Revoke(nil, time.Now(), lost.pair.Cert))))
		seed.restart()
		for range 200 { // also while its session is still open
			if lost.callDirectly(member) == nil {
				t.Fatal("the revoked node has called a port")
			}
			time.Sleep(100 * time.Millisecond)
		}
		if err := errors.Join(member.Ready(), seed.callDirectly(member)); err != nil {
			t.Fatalf("after the wait: %v", err)
		}
		must(0, seed.Topics().Publish(t.Context(), "news", []byte("real")))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		first := ""
		for m := range news.Messages(ctx) {
			first = string(m.Data)
			break
		}
		if first != "real" || custom.Load() != 0 {
			t.Errorf("the first message is %q, and the custom protocol has run %d times; want only the seed's message", first, custom.Load())
		}
	})
}

// serves reports whether the node answers a new member.
func (s *simNode) serves() bool {
	c := s.cluster
	c.t.Helper()
	configure := c.configure
	defer func() { c.configure = configure }()
	c.configure = func(n *cluster.Node, _ int) { n.Seeds = nil }
	caller := c.add()
	defer caller.Close()
	err := caller.callDirectly(s)
	if err != nil && !errors.Is(err, port.ErrDraining) {
		c.t.Fatal(err)
	}
	return err == nil
}

func TestListWait_WhoWaits(t *testing.T) {
	down := simAddr(9).String()
	hasFile := func(text string) func(*cluster.Node, string) {
		return func(n *cluster.Node, dir string) {
			n.StateFile = filepath.Join(dir, "state")
			body := fmt.Appendf(nil, text, n.Transport.ID())
			putFile(t, n.StateFile, fmt.Appendf(body, "sum %.8x\n", sha256.Sum256(body)))
		}
	}
	for name, test := range map[string]struct {
		configure func(n *cluster.Node, dir string)
		waits     bool
	}{
		"no state file":         {func(*cluster.Node, string) {}, true},
		"unwritable state file": {func(n *cluster.Node, dir string) { n.StateFile = filepath.Join(dir, "file", "state") }, true},
		"empty directory":       {func(n *cluster.Node, dir string) { n.StateFile = filepath.Join(dir, "state") }, true},
		"damaged state file":    {hasFile("node %s\n"), true},
		"state file of 0.9.0":   {hasFile("kith state 1\nnode %s\ngeneration 1\n"), false},
		"no seed":               {func(n *cluster.Node, _ string) { n.Seeds = nil }, false},
		"its own seed":          {func(n *cluster.Node, _ string) { n.Seeds = append(n.Seeds, n.ListenAddr) }, false},
		"its own seed, by a dial": {func(n *cluster.Node, _ string) {
			n.Seeds, n.ListenAddr = append(n.Seeds, n.ListenAddr), fmt.Sprint("0.0.0.0:", simAddr(0).Port())
		}, false},
		"its own seed, behind a router": {func(n *cluster.Node, _ string) { n.Advertise = n.Seeds }, false},
	} {
		t.Run(name, func(t *testing.T) {
			withSimCluster(t, 1, 0, nil, func(t *testing.T, c *simCluster) {
				dir := t.TempDir()
				putFile(t, filepath.Join(dir, "file"), nil)
				c.configure = func(n *cluster.Node, _ int) {
					n.Seeds = []string{down}
					test.configure(n, dir)
					echoOn80(n)
				}
				if c.add().serves() == test.waits {
					t.Errorf("want a wait: %t", test.waits)
				}
			})
		})
	}
}

func TestListWait_OnlyAnAnswerIsRecorded(t *testing.T) {
	withSimCluster(t, 1, 1, nil, func(t *testing.T, c *simCluster) {
		state, seed := filepath.Join(t.TempDir(), "state"), c.all[0]
		c.configure = func(n *cluster.Node, i int) {
			if i == 1 {
				n.StateFile = state
				echoOn80(n)
			}
		}
		seed.Close()
		member := c.add()
		time.Sleep(10 * time.Second)
		member.Close()
		if member.restart(); member.serves() {
			t.Error("the second start without a seed serves")
		}
		time.Sleep(10 * time.Second)
		seed.restart() // it has no list
		must(0, member.AwaitJoin(t.Context()))
		time.Sleep(time.Second)
		beforeCrash := getFile(t, state)
		seed.Close()
		member.Close()
		putFile(t, state, beforeCrash)
		if member.restart(); !member.serves() {
			t.Error("the node waits again after it has had the answer of a seed")
		}
	})
}

// The seed of n1 starts a moment later, and its list takes several seconds to arrive.
func TestListWait_CallsWaitWhileASeedAnswers(t *testing.T) {
	withSimCluster(t, 1, 1, nil, func(t *testing.T, c *simCluster) {
		seed := c.all[0]
		seed.Close()
		seed.cert = must(seed.cert.WithLists(must(c.ca.Revoke(nil, time.Now(), must(c.ca.Issue(cert.NodeOptions{Name: "x"})).Cert))))
		c.configure = func(n *cluster.Node, i int) {
			echoOn80(n)
			if i == 2 {
				n.Seeds = []string{simAddr(1).String()}
			}
		}
		member, caller := c.add(), c.add()
		ln := must(member.Listen(81, "abandoned"))
		var calls sync.WaitGroup
		calls.Go(func() {
			if err := caller.callDirectly(member); err != nil {
				t.Errorf("a call = %v", err)
			}
			if member.Status().ListNumber.Sign() == 0 {
				t.Error("the call has not waited for the list")
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		if _, err := caller.Dial(ctx, "n1:81"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Dial = %v, want that it waits", err)
		}
		seed.restart()
		c.net.SetConditions(100*time.Millisecond, 0, 0)
		for member.Server().Peer(seed.ID().ID) == nil {
			time.Sleep(time.Millisecond)
		}
		c.net.SetConditions(1400*time.Millisecond, 0, 0)
		must(0, member.AwaitJoin(t.Context()))
		if err := member.Ready(); err != nil {
			t.Errorf("Ready after AwaitJoin = %v", err)
		}
		calls.Wait()
		time.AfterFunc(time.Second, func() { ln.Close() })
		if _, err := ln.Accept(); err == nil {
			t.Error("the node has accepted a connection that its caller had given up")
		}
	})
}

// No node has a state file, as when all containers of a cluster are replaced.
func TestListWait_NodesThatStartTogetherNoticeNothing(t *testing.T) {
	for name, seeds := range map[string][][]int{
		"one seed":            {{}, {0}, {0}},
		"one list":            {{0, 1}, {0, 1}, {0, 1}},
		"seeds of each other": {{1}, {0}},
		"a ring":              {{1}, {2}, {0}},
		"a chain":             {{1}, {2}, {}},
	} {
		for _, pause := range []time.Duration{0, 20 * time.Second} {
			t.Run(fmt.Sprint(name, "/", pause), func(t *testing.T) {
				withSimCluster(t, 1, 0, nil, func(t *testing.T, c *simCluster) {
					c.configure = func(n *cluster.Node, i int) {
						n.Seeds = nil
						for _, seed := range seeds[i] {
							n.Seeds = append(n.Seeds, simAddr(seed).String())
						}
						echoOn80(n)
					}
					for range seeds {
						time.Sleep(pause)
						c.add()
					}
					last := c.all[len(c.all)-1]
					for _, other := range slices.Backward(c.all[:len(c.all)-1]) {
						if err := errors.Join(last.callDirectly(other), other.callDirectly(last)); err != nil {
							t.Errorf("calls between %s and %s: %v", last.name, other.name, err)
						}
					}
				})
			})
		}
	}
}

// A seed without room sends a device to another host, and closes the session before its list has arrived.
func TestListWait_ADeviceWhoseSeedIsFull(t *testing.T) {
	const room = 16
	configure := func(n *cluster.Node, i int) {
		echoOn80(n)
		n.Light = i > 1
		if i == 0 {
			n.Limits.MaxPeers = room
		}
	}
	withSimCluster(t, 1, 2, configure, func(t *testing.T, c *simCluster) {
		seed, host := c.all[0], c.all[1]
		seed.Close()
		seed.cert = must(seed.cert.WithLists(must(c.ca.Revoke(nil, time.Now(), must(c.ca.Issue(cert.NodeOptions{Name: "x"})).Cert))))
		seed.restart()
		time.Sleep(10 * time.Second)
		for range room*3/4 + 1 {
			device := c.add()
			must(0, device.AwaitJoin(t.Context()))
			must(host.ConnectTo(t.Context(), device.name, 80)).Close()
		}
		if host.Status().Fleet.Attached == 0 {
			t.Error("the seed has room for all devices")
		}
	})
}

// A finder leads n2 to the member n1 while the seed is down. Its calls go to n1, and it asks the seed again.
func TestListWait_AfterAJoinThroughAnotherMember(t *testing.T) {
	for _, light := range []bool{false, true} {
		t.Run(fmt.Sprint("light=", light), func(t *testing.T) {
			withSimCluster(t, 1, 0, nil, func(t *testing.T, c *simCluster) {
				c.configure = func(n *cluster.Node, i int) {
					if i > 0 {
						echoOn80(n)
					}
					if i == 2 {
						n.Light, n.Finders = light, []p2p.Discovery{onlyNode{c.all[1].Server().Self()}}
					}
				}
				seed, other := c.add(), c.add()
				time.Sleep(10 * time.Second)
				seed.Close()
				member := c.add()
				time.Sleep(time.Minute)
				if _, err := other.ConnectTo(t.Context(), member.name, 80); !errors.Is(err, port.ErrDraining) || strings.Contains(err.Error(), "draining") {
					t.Fatalf("ConnectTo = %v, want %v with the text of its real reason", err, port.ErrDraining)
				}
				for i := range 100 {
					if _, err := other.Service("echo").Request(t.Context(), nil); err != nil {
						t.Fatalf("call %d of the service = %v, want that the other provider answers", i, err)
					}
				}
				seed.cert = must(seed.cert.WithLists(must(c.ca.Revoke(nil, time.Now(), must(c.ca.Issue(cert.NodeOptions{Name: "x"})).Cert))))
				seed.restart()
				eventually(t, 15*time.Second, "the seed answers", func() bool { return member.Ready() == nil })
				must(other.ConnectTo(t.Context(), member.name, 80)).Close()
				if member.Status().ListNumber.Sign() == 0 {
					t.Error("the node serves without the list")
				}
			})
		})
	}
}

// onlyNode is a finder that knows one node.
type onlyNode struct{ n *node.Node }

func (onlyNode) Start(*node.Local) error { return nil }
func (onlyNode) Close() error            { return nil }

func (o onlyNode) Nodes(context.Context) iter.Seq[*node.Node] {
	return func(yield func(*node.Node) bool) { yield(o.n) }
}
