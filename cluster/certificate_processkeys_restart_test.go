package cluster_test

import (
	"context"
	"errors"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/port"
	"kith/topic"
)

// TestMembership_FastRestart and TestRequest_DuringRollingRestart are missing, because they follow one id.
func TestProcessKeys_AsWithout(t *testing.T) {
	tier.WithProcessKeys(t, TestMembership_KilledProcess, TestMembership_CrashedMachine, TestJoin_SeedRestarts,
		TestResume_Killed, TestLight_HostIsKilled, TestLight_StartsWithoutItsSeed, TestLight_OnlyHostRestarts)
}

func TestProcessKeys_AsWithoutInLongScenarios(t *testing.T) {
	tier.Integration(t)
	tier.WithProcessKeys(t, TestMembership_LeaveAndReturn, TestResume_GivesUp, TestLight_HostLosesPower, TestLight_RollingRestart)
}

func TestProcessKeys_WaitingConnectionEndsWithItsMember(t *testing.T) {
	for _, light := range []string{"none", "caller", "server"} {
		t.Run("light="+light, func(t *testing.T) {
			withJoinWorld(t, func(t *testing.T, w *joinWorld) {
				w.pub.processKeys(cert.ProcessKeysUse).start()
				add := func(name string) *joinHost {
					return w.endorsed(name, func(n *cluster.Node) { n.Light, n.ResumeTimeout = name == light, time.Hour })
				}
				caller, server := add("caller").start(), add("server").start()
				time.Sleep(5 * time.Second)
				ln := must(server.Listen(81, ""))
				conn := must(caller.Dial(t.Context(), "server:81"))
				defer conn.Close()
				go echoBytes(must(ln.Accept()))
				server.replica("replica").start()
				time.Sleep(2 * time.Minute)

				w.net.Partition([]*netsim.Machine{server.m})
				time.Sleep(3 * time.Minute)
				w.net.Heal()
				time.Sleep(time.Minute)
				wantTunnelEcho(t, conn) // a replica that was running before is no successor

				server.reboot()
				server.start()
				must(0, conn.SetDeadline(time.Now().Add(time.Minute)))
				if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) || !strings.Contains(err.Error(), "restarted") {
					t.Errorf("Read = %v, want a reset because of the restart", err)
				}
			})
		})
	}
}

// The old address drops all packets, so the dial of the old id can only time out.
func TestProcessKeys_WaitingCallFollowsTheName(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse).start()
		old := w.endorsed("web").start().knows(2)
		client := must(w.pub.ConnectTo(t.Context(), "web", 80))
		old.m.Crash()
		time.Sleep(20 * time.Second)
		if _, err := client.Request(t.Context(), nil); err == nil { // the first call may fail at once, and the next one waits
			t.Fatal("Request has reached a crashed member")
		}
		var call sync.WaitGroup
		defer call.Wait()
		call.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			if _, err := client.Request(ctx, nil); err != nil {
				t.Errorf("Request = %v, want the reply of the successor", err)
			}
		})
		time.Sleep(time.Second)
		old.replica("next").start()
	})
}

func TestProcessKeys_SPIFFEIDReplacesAMissingName(t *testing.T) {
	const id = "spiffe://example.org/billing"
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		entries := make(chan cluster.AccessEvent, 16)
		w.pub.processKeys(cert.ProcessKeysAccept, func(n *cluster.Node) { n.OnAccess = func(e cluster.AccessEvent) { entries <- e } }).start()
		w.endorsed("witness").start()
		h := w.endorsed("billing")
		h.certify("", 0, time.Hour, must(url.Parse(id)))
		h.start().knows(3)
		ln := must(w.pub.Listen(81, ""))
		defer must(h.Dial(t.Context(), "pub:81")).Close()
		conn := must(ln.Accept())
		defer conn.Close()
		if from := conn.RemoteAddr().(port.Addr); from.SPIFFEID != id || from.Name != "" {
			t.Errorf("RemoteAddr = %#v, want only the SPIFFE ID", from)
		}
		if e := <-entries; e.SPIFFEID != id || e.Member != "" {
			t.Errorf("the access log has %+v, want only the SPIFFE ID", e)
		}
		if m, _ := w.pub.Member(h.ID().ID); m.SPIFFEID != id || m.Name != h.ID().ID.Short() {
			t.Errorf("the member has the name %q and the SPIFFE ID %q", m.Name, m.SPIFFEID)
		}
		if _, err := w.pub.Find(id); !errors.Is(err, gossip.ErrUnknown) {
			t.Errorf("Find of a SPIFFE ID = %v, want no member", err)
		}
		h.reboot()
		time.Sleep(4 * time.Minute)
		isDeath := func(p cluster.NodeProblem) bool { return p.Title == id+" is dead (at "+h.addr()+")" }
		if problems := w.pub.Problems(); !slices.ContainsFunc(problems, isDeath) {
			t.Errorf("Problems = %+v, want the SPIFFE ID and the address", problems)
		}
		if !w.pub.log.has("member dead", "name="+id) || !h.log.has("listening", "name="+id) {
			t.Errorf("the logs lack the SPIFFE ID:\n%s%s", &w.pub.log, &h.log)
		}
	})
}

// restart kills the process, and starts the next one at the same address.
func (h *joinHost) restart() {
	h.reboot()
	time.Sleep(20 * time.Millisecond)
	h.start()
	time.Sleep(300 * time.Millisecond)
}

// The old ids outnumber the running members.
func TestProcessKeys_CrashLoop(t *testing.T) {
	tier.Slow(t)
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse).start()
		b, c := w.endorsed("b").start(), w.endorsed("c").start()
		time.Sleep(4 * time.Second)
		for range 12 {
			b.restart()
		}
		w.pub.restart()
		time.Sleep(time.Second)
		for i := range 15 {
			time.Sleep(2 * time.Second)
			for _, from := range w.hosts {
				for name, to := range map[string]*joinHost{"pub": w.pub, "b": b, "c": c} {
					if ref, err := from.Find(name); ref.ID != to.ID().ID {
						t.Errorf("round %d: Find(%q) = %v, %.60v, want the running process", i, name, ref, err)
					}
				}
				if slices.ContainsFunc(from.Problems(), func(p cluster.NodeProblem) bool { return p.Kind == cluster.ProblemCutOff }) {
					t.Errorf("round %d: a healthy node is cut off", i)
				}
			}
		}
		for _, h := range w.hosts {
			h.wantProblemAfter(0, "")
		}

		b.replica("replica").start()
		time.Sleep(3 * time.Second)
		if _, err := c.Find("b"); !errors.As(err, new(*cluster.AmbiguousError)) {
			t.Errorf("Find with a replica at another address = %v, want an AmbiguousError", err)
		}
		b.kill()
		c.wantProblemAfter(time.Minute, "b is dead (at "+b.addr()+")")
	})
}

// Neither a light caller nor a change of the port allows a choice among living namesakes, so the old ids have to die.
func TestProcessKeys_CrashLoopOnNewPorts(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse).start()
		number := uint16(40000)
		b := w.endorsed("b", func(n *cluster.Node) {
			number++
			n.ListenAddr = netip.AddrPortFrom(netip.MustParseAddrPort(n.ListenAddr).Addr(), number).String()
		}).start()
		callers := []*joinHost{w.pub, w.endorsed("c").start(), w.endorsed("light", func(n *cluster.Node) { n.Light = true }).start()}
		time.Sleep(4 * time.Second)
		for range 20 {
			b.restart()
		}
		time.Sleep(10 * time.Second)
		for i, from := range callers {
			if ref, err := from.Find("b"); ref.ID != b.ID().ID {
				t.Errorf("caller %d: Find = %v, %.60v, want the running process", i, ref, err)
			}
		}
	})
}

// lightSubscriber starts a light member that provides the service "dev" and subscribes to "news".
func (h *joinHost) lightSubscriber() *topic.Subscription {
	h.processKeys(cert.ProcessKeysUse, func(n *cluster.Node) { n.Light, n.ResumeTimeout = true, time.Hour }).start()
	must(0, h.Handle(1, "dev", port.Request, echo))
	return must(h.Topics().Subscribe("news"))
}

// reachAll publishes a message and calls all providers of "dev". It returns the number of replies.
func (h *joinHost) reachAll(wait time.Duration) (replies int, err error) {
	ctx, cancel := context.WithTimeout(h.w.t.Context(), wait)
	defer cancel()
	errPublish := h.Topics().Publish(ctx, "news", []byte("x"))
	for r := range h.Service("dev").RequestAll(ctx, nil) {
		replies++
		err = errors.Join(err, r.Err)
	}
	return replies, errors.Join(err, errPublish, h.Topics().Flush(ctx))
}

func TestProcessKeys_LightMemberRestarts(t *testing.T) {
	for name, c := range map[string]struct {
		fail         func(*netsim.Machine)
		named, whole time.Duration // after the restart: when the name is unique, and when nothing waits for the old id
	}{
		"killed":     {(*netsim.Machine).Kill, 500 * time.Millisecond, 50 * time.Second},
		"power lost": {(*netsim.Machine).Crash, 7500 * time.Millisecond, 57 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withJoinWorld(t, func(t *testing.T, w *joinWorld) {
				w.pub.processKeys(cert.ProcessKeysUse).start()
				callers, old := []*joinHost{w.pub, w.endorsed("c").start()}, w.endorsed("b")
				old.lightSubscriber()
				time.Sleep(5 * time.Second)
				c.fail(old.m)
				next := old.replica("next")
				next.lightSubscriber()
				time.Sleep(c.named)
				for i, from := range callers {
					if ref, err := from.Find("b"); ref.ID != next.ID().ID {
						t.Errorf("caller %d: Find = %v, %.60v, want the running process", i, ref, err)
					}
				}
				time.Sleep(c.whole - c.named)
				for i, from := range callers {
					if replies, err := from.reachAll(time.Second); replies != 1 || err != nil {
						t.Errorf("caller %d: %d replies, %v, want 1", i, replies, err)
					}
				}
			})
		})
	}
}

// The outage outlasts the session of the first replica, so the second one looks like its successor.
func TestProcessKeys_LightReplicaIsCutOffWhileAnotherStarts(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse, func(n *cluster.Node) { n.ResumeTimeout = time.Hour }).start()
		first := w.endorsed("b")
		news := first.lightSubscriber()
		go echoConns(must(first.Listen(81, "")))
		time.Sleep(5 * time.Second)
		conn := must(w.pub.Dial(t.Context(), "b:81"))
		defer conn.Close()
		w.net.Partition([]*netsim.Machine{first.m})
		first.replica("second").lightSubscriber()
		time.Sleep(12 * time.Second)
		if replies, err := w.pub.reachAll(time.Second); replies != 2 || err == nil {
			t.Errorf("during the outage: %d replies, %v, want an error from one of two", replies, err)
		}
		time.AfterFunc(time.Second, w.net.Heal)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if _, err := w.pub.Service("dev").RequestTo(ctx, first.ID().ID.String(), nil); err != nil {
			t.Errorf("RequestTo = %v, want that it waits for the replica", err)
		}
		for m := range news.Messages(ctx) {
			if string(m.Data) != "x" {
				t.Errorf("the replica has received %+v, want the message that it has missed", m)
			}
			break
		}
		if ctx.Err() != nil {
			t.Error("the replica has lost a message")
		}
		wantTunnelEcho(t, conn)
		if replies, err := w.pub.reachAll(5 * time.Second); replies != 2 || err != nil {
			t.Errorf("after the outage: %d replies, %v, want 2", replies, err)
		}
	})
}

func TestProcessKeys_OrderlyRestartReplacesNoOtherReplica(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse).start()
		w.endorsed("witness").start()
		cutOff := w.endorsed("web").start()
		other := cutOff.replica("other").start()
		time.Sleep(10 * time.Second)
		w.net.Partition([]*netsim.Machine{cutOff.m})
		time.Sleep(2 * time.Second)
		other.stop()
		time.Sleep(100 * time.Millisecond)
		other.start()
		time.Sleep(20 * time.Second)
		if m, _ := w.pub.Member(cutOff.ID().ID); m.State != gossip.Dead || m.Replaced {
			t.Errorf("the replica that is cut off is %v, with Replaced = %t, want dead and not replaced", m.State, m.Replaced)
		}
	})
}
