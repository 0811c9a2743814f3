package gossip_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/gossip"
	"kith/internal/tier"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestWatch_SlowReaderGetsLatest(t *testing.T) {
	runCluster(t, 2, lan(t), func(t *testing.T, r *rig) {
		ctx, cancel := context.WithCancel(t.Context())
		var last []gossip.Member
		calls := 0
		done := make(chan struct{})
		go func() {
			defer close(done)
			for m := range r.nodes[0].g.Watch(ctx) {
				calls++
				last = m
				time.Sleep(3 * time.Second) // slow
			}
		}()
		for i := range 20 {
			if err := r.nodes[1].g.SetMeta("i", fmt.Append(nil, i)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		cancel()
		<-done
		if len(last) != 2 || string(last[1].Meta["i"]) != "19" {
			t.Errorf("the last members = %v, want n1 with the latest metadata", last)
		}
		if calls > 4 {
			t.Errorf("a slow reader got %d states, want <= 4", calls)
		}
	})
}

func TestNodes(t *testing.T) {
	runCluster(t, 4, lan(t), func(t *testing.T, r *rig) {
		hidden := r.make("hidden") // has no address, so others cannot dial it
		hidden.g.Addresses = []string{}
		if err := hidden.srv.Start(); err != nil {
			t.Fatal(err)
		}
		r.nodes = append(r.nodes, hidden)
		r.within(5*time.Second, "hidden joins", r.allSeeAlive(5))

		got := make(map[string]int)
		names := make(map[string]string)
		for _, name := range []string{"n0", "n1", "n2", "n3", "hidden", "late"} {
			names[p2ptest.ID(name).String()] = name
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for n := range r.nodes[0].g.Nodes(t.Context()) {
				got[names[n.ID.String()]]++
				if len(n.Hosts) != 1 || n.Hosts[0] == "" {
					t.Errorf("%s has addresses %v, want one", names[n.ID.String()], n.Hosts)
				}
			}
		}()
		expect := func(what string, want ...string) {
			t.Helper()
			synctest.Wait()
			if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, want) {
				t.Errorf("%s: Nodes returned %v, want %v", what, names, want)
			}
			clear(got)
		}
		expect("first", "n1", "n2", "n3")
		time.Sleep(30 * time.Second)
		expect("within a minute")
		r.start("late")
		r.within(5*time.Second, "join", r.allSeeAlive(6))
		expect("after a join", "late")
		r.net.Kill("n3")
		time.Sleep(30 * time.Second) // now it is dead, and a minute has passed
		synctest.Wait()
		clear(got)
		time.Sleep(time.Minute)
		expect("a minute later", "late", "n1", "n2")
		r.nodes[0].g.Close()
		<-ended
	})
}

// A server with Policy Fill connects to all members, one with OnDemand only to its neighbours.
func TestNodes_FillSlots(t *testing.T) {
	tier.Integration(t)
	const members = 30
	for _, policy := range []p2p.Policy{p2p.Fill, p2p.OnDemand} {
		synctest.Test(t, func(t *testing.T) {
			r := &rig{t: t, net: lan(t)}
			defer r.close()
			join := func(name string) {
				x := r.make(name)
				x.srv.Policy, x.srv.MaxPeers, x.srv.IdleTimeout = policy, 3*members, 10*time.Second
				if err := x.srv.Start(); err != nil {
					t.Fatal(err)
				}
				r.nodes = append(r.nodes, x)
			}
			for i := range members - 1 {
				join(fmt.Sprintf("n%d", i))
			}
			time.Sleep(time.Minute)
			join("late")
			time.Sleep(time.Minute)
			sessions := 0 // each is counted at both ends
			for _, x := range r.nodes {
				sessions += len(x.srv.Peers())
			}
			if all := members * (members - 1); policy == p2p.Fill && sessions != all || policy == p2p.OnDemand && sessions > all*3/4 {
				t.Errorf("policy %d: %d ends of sessions; there are %d if all nodes are connected", policy, sessions, all)
			}
			if !r.allSeeAlive(members)() {
				t.Errorf("policy %d: some nodes do not see all members", policy)
			}
		})
	}
}

// Every member greets every other one, without calls of Dial: the server connects to as many as it
// has free slots.
func ExampleGossip_Nodes() {
	var net p2ptest.Network
	defer net.Close()
	greeted := make(chan string, 10)

	for _, name := range []string{"a", "b", "c"} {
		srv := net.Server(name)
		g := &gossip.Gossip{
			Key: p2ptest.Key(name), Generation: srv.Epoch, Dialer: srv, Name: name, Logger: srv.Logger,
		}
		if name != "a" {
			g.Seeds = []string{"a:30303"}
		}
		hello := p2p.Protocol{Name: "hello", Version: 1, Length: 1, Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
			greeted <- name + " met " + p.Name()
			<-p.Done()
			return nil
		}}
		srv.Policy = p2p.Fill // with MaxPeers above the number of members
		srv.Protocols = []p2p.Protocol{g.Protocol(), hello}
		srv.Discovery = []p2p.Discovery{g}
		if err := srv.Start(); err != nil {
			fmt.Println(err)
			return
		}
		defer srv.Close()
	}

	all := make(map[string]bool)
	for len(all) < 6 {
		all[<-greeted] = true
	}
	fmt.Println(slices.Sorted(maps.Keys(all)))
	// Output: [a met b a met c b met a b met c c met a c met b]
}

// With the marks of its previous generation, a node does not list dead members, but still knows their
// addresses. Modified or old marks are ignored.
func TestMarks_NextRun(t *testing.T) {
	runCluster(t, 5, lan(t), func(t *testing.T, r *rig) {
		time.Sleep(20 * time.Second)
		left, dead := r.node("n3").g.Self().ID, r.node("n4").g.Self().ID
		r.node("n3").srv.Close()
		r.net.Crash("n4")
		r.within(20*time.Second, "dead", func() bool { return r.nodes[2].states()["n4"] == gossip.Dead })
		time.Sleep(2 * time.Minute)
		marks := r.nodes[2].g.Gone(1 << 20)
		if len(marks) != 2 || time.Since(marks[0].Time) < 2*time.Minute || time.Since(marks[1].Time) > 3*time.Minute {
			t.Fatalf("Gone = %v", marks)
		}
		past := r.nodes[2].g.Past()
		if len(past) != 2 || past[0].Name != "n4" || past[0].State != gossip.Dead || !strings.Contains(past[0].Why(time.Now()), "votes, phi") || past[1].State != gossip.Left || len(r.nodes[2].g.Members()) != 3 {
			t.Errorf("Past = %v", past)
		}
		forged := gossip.Mark{Time: marks[1].Time, Words: bytes.Clone(marks[1].Words)}
		forged.Words[40] ^= 1
		r.nodes[2].srv.Close()
		timeless := gossip.Mark{Words: marks[1].Words}
		r.configure = func(g *gossip.Gossip) { g.Marks = []gossip.Mark{marks[0], forged, timeless} }
		g := r.start("n2").g
		r.within(5*time.Second, "joined", func() bool { return len(g.Members()) == 3 })
		if _, err := g.Resolve(t.Context(), dead); err != nil {
			t.Errorf("Resolve of a dead member in the next run: %v", err)
		}
		if _, err := g.Resolve(t.Context(), left); err == nil {
			t.Error("a mark that was modified, or is too old, was accepted")
		}
		if again := g.Gone(1 << 20); len(again) != 1 || !again[0].Time.Equal(marks[0].Time) || !bytes.Equal(again[0].Words, marks[0].Words) {
			t.Errorf("Gone of the next run = %v, want %v", again, marks[:1])
		}
	})
}
