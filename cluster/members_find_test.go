package cluster_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestFind_NameIDAndGeneration(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, _ := startThree(t, net, nil)
		id, run := node.Ref{ID: b.ID().ID}, b.ID()
		for text, want := range map[string]node.Ref{
			"b": id, id.ID.String(): id, run.String(): run, "self": a.ID(), "b/" + strings.Split(run.String(), "/")[1]: run,
		} {
			if got, err := a.Find(text); got != want || err != nil {
				t.Errorf("Find(%q) = %v, %v; want %v", text, got, err, want)
			}
		}
		for _, text := range []string{"", "x", "x/1", id.ID.String()[:8]} {
			if _, err := a.Find(text); !errors.Is(err, gossip.ErrUnknown) {
				t.Errorf("Find(%q) = %v, want ErrUnknown", text, err)
			}
		}
		for _, text := range []string{"B", "b."} {
			if _, err := a.Find(text); !errors.Is(err, gossip.ErrUnknown) || !strings.Contains(err.Error(), `there is "b"`) {
				t.Errorf("Find(%q) = %v, want ErrUnknown with the right spelling", text, err)
			}
		}
	})
}

// A member may announce any name, but only its certificate proves it.
func TestFind_NameMustBeInCertificate(t *testing.T) {
	dir := testCerts(t)
	a := start(t, onSockets(dir, "a", "127.0.0.1"))
	seed := a.Addr().String()
	now, err := (&cert.Files{CA: dir.CAPath(), Cert: dir.CertPath("c"), Key: dir.KeyPath("c")}).Load()
	if err != nil {
		t.Fatal(err)
	}
	key, err := cert.DecodeKey(readFile(t, dir.KeyPath("c")))
	if err != nil {
		t.Fatal(err)
	}
	liar := start(t, &cluster.Node{
		Transport: &mtls.Transport{Credentials: now, Logger: discard()}, Signer: key, Name: "b",
		ListenAddr: "127.0.0.1:0", Seeds: []string{seed}, Logger: discard(),
	})
	eventually(t, socketTimeout, "a knows the liar", func() bool { return alive(a) == 2 })
	if _, err := a.Find("b"); !errors.Is(err, gossip.ErrUnknown) || !strings.Contains(err.Error(), liar.ID().ID.String()) {
		t.Errorf("Find = %v, want ErrUnknown with the id of the member that claims the name", err)
	}

	b := start(t, onSockets(dir, "b", "127.0.0.1", seed))
	eventually(t, socketTimeout, "a knows b", func() bool { return alive(a) == 3 })
	if ref, err := a.Find("b"); ref.ID != b.ID().ID || err != nil {
		t.Errorf("Find = %v, %v; want the member whose certificate has the name", ref, err)
	}

	renew(t, dir, "b")
	second := start(t, onSockets(dir, "b", "127.0.0.1", seed))
	eventually(t, socketTimeout, "a knows the second b", func() bool { return alive(a) == 4 })
	_, err = a.ConnectTo(t.Context(), "b", 1)
	ambiguous, ok := errors.AsType[*cluster.AmbiguousError](err)
	if !ok || len(ambiguous.IDs) != 2 || !strings.Contains(err.Error(), second.ID().ID.String()) {
		t.Errorf("ConnectTo = %v, want an AmbiguousError with both ids", err)
	}
}

// renew gives a node a certificate with a new key.
func renew(t *testing.T, dir cert.Dir, name string) {
	t.Helper()
	if err := errors.Join(os.Remove(dir.KeyPath(name)), os.Remove(dir.CertPath(name))); err != nil {
		t.Fatal(err)
	}
	if _, err := dir.Issue(cert.NodeOptions{Name: name}); err != nil {
		t.Fatal(err)
	}
}

// While b restarts, also with a new key, callers that retry once lose no call.
func TestConnectTo_FollowsRestarts(t *testing.T) {
	tier.Slow(t)
	dir := testCerts(t)
	a := start(t, onSockets(dir, "a", "127.0.0.1"))
	startB := func() *cluster.Node {
		b := onSockets(dir, "b", "127.0.0.1", a.Addr().String())
		if err := b.Handle(8080, "echo", port.Request, echo); err != nil {
			t.Fatal(err)
		}
		return start(t, b)
	}
	b := startB()
	c, err := a.ConnectTo(t.Context(), "b", 8080)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	ctx, stop := context.WithCancel(t.Context())
	var calls [4]atomic.Int64
	var retries atomic.Int64
	var callers sync.WaitGroup
	for i := range calls {
		callers.Go(func() {
			for ctx.Err() == nil {
				_, err := c.Request(t.Context(), []byte("x"))
				if err != nil {
					retries.Add(1)
					_, err = c.Request(t.Context(), []byte("x"))
				}
				if err != nil {
					t.Errorf("a call failed twice: %v", err)
				}
				calls[i].Add(1)
				time.Sleep(time.Millisecond)
			}
		})
	}
	for i := range 6 {
		b.Close()
		if i%2 == 1 {
			renew(t, dir, "b")
		}
		b = startB()
		eventually(t, socketTimeout, "calls reach the new run", func() bool { return c.Peer() == b.ID() })
		for i := range calls { // a retry must not meet the next restart
			before := calls[i].Load()
			eventually(t, socketTimeout, "every caller goes on", func() bool { return calls[i].Load() >= before+2 })
		}
	}
	stop()
	callers.Wait()
	t.Logf("%d calls were retried", retries.Load())
}

// ConnectTo waits for a member that has not joined yet, and says what is missing.
func TestConnectTo_WaitsForMember(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		b := inMemory(net, "b", "a")
		if err := b.Handle(1, "echo", port.Request, echo); err != nil {
			t.Fatal(err)
		}
		start(t, b)
		_, err := b.ConnectTo(t.Context(), "a", 1)
		if _, ok := errors.AsType[*gossip.JoinError](err); !ok || !errors.Is(err, gossip.ErrUnknown) {
			t.Errorf("ConnectTo = %v, want an unknown member and the reason why b has not joined", err)
		}
		if _, err := b.WaitMembers(timeout(t, time.Second), 2); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "1 are there") {
			t.Errorf("WaitMembers = %v, want a timeout with the number of members", err)
		}
		a := start(t, inMemory(net, "a"))
		c, err := a.ConnectTo(t.Context(), "b", 1)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if members, err := b.WaitMembers(t.Context(), 2); len(members) != 2 || err != nil {
			t.Errorf("WaitMembers = %d members, %v; want 2", len(members), err)
		}
	})
}

func timeout(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// After a crash too, the next calls reach the node that now has the name.
func TestConnectTo_FollowsNameAfterCrash(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		serve := func(host string) *cluster.Node {
			n := inMemory(net, host, "a")
			n.Name = "b"
			if err := n.Handle(1, "echo", port.Request, echo); err != nil {
				t.Fatal(err)
			}
			return start(t, n)
		}
		a := start(t, inMemory(net, "a"))
		serve("b1")
		c, err := a.ConnectTo(t.Context(), "b", 1)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		net.Kill("b1")
		if _, err := c.Request(t.Context(), nil); err == nil {
			t.Error("a call to a killed process succeeded")
		}
		time.AfterFunc(time.Second, func() { serve("b2") })
		began := time.Now()
		if _, err := c.Request(t.Context(), nil); err != nil || c.Peer().ID != p2ptest.ID("b2") {
			t.Errorf("second call = %v, answered by %s", err, c.Peer().ID.Short())
		}
		t.Logf("after %v", time.Since(began))
	})
}

// Until the members have joined it again, they dial its old key at the same address.
func TestConnectTo_SeedReturnsWithNewKey(t *testing.T) {
	for down := 2 * time.Second; down < 3*time.Second; down += 300 * time.Millisecond {
		testSeedReturnsWithNewKey(t, down)
	}
}

func testSeedReturnsWithNewKey(t *testing.T, down time.Duration) {
	serve := func(n *cluster.Node, _ int) { n.Handle(1, "echo", port.Request, echo) }
	withSimCluster(t, 1, 6, serve, func(t *testing.T, c *simCluster) {
		seed := c.all[0]
		var clients []*port.Client
		for _, s := range c.all[1:] {
			client, err := s.ConnectTo(t.Context(), seed.name, 1)
			if err != nil {
				t.Fatal(err)
			}
			clients = append(clients, client)
		}
		seed.Close()
		var calls sync.WaitGroup
		defer calls.Wait()
		for _, client := range clients {
			calls.Go(func() {
				_, first := client.Request(t.Context(), nil)
				if _, second := client.Request(t.Context(), nil); first == nil || second != nil {
					t.Errorf("Request = %v and then %v, want only the first to fail", first, second)
				}
			})
		}
		time.Sleep(down)
		seed.issue("another key")
		seed.restart()
	})
}
