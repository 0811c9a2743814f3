package interop

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"testing"
	"time"

	"kith/interop/puppet"
)

type netNode struct {
	p *process
	n int
}

func (a netNode) url() string { return a.p.urls[a.n] }
func (a netNode) id() string  { return a.p.ids[a.n] }

// Each of 100 Kith nodes and 30 geth nodes is connected to the next one and to two random ones.
func TestNetwork_Flood(t *testing.T) {
	const ourNodes, gethNodes, chords = 100, 30, 2
	rng := rand.New(rand.NewPCG(1, 2))
	all := nodesOf(start(t, kith, ourNodes, "-listen", "127.0.1.1"), start(t, geth, gethNodes, "-listen", "127.0.2.1"))
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	type edge struct{ from, to int }
	edges := make(map[edge]bool)
	for i := range all {
		for j := range chords + 1 {
			to := (i + 1) % len(all)
			if j > 0 {
				to = rng.IntN(len(all))
			}
			if to != i && !edges[edge{i, to}] && !edges[edge{to, i}] {
				edges[edge{i, to}] = true
				all[i].p.order(puppet.Order{Do: "dial", Node: all[i].n, Enode: all[to].url()})
			}
		}
	}
	for e := range edges {
		a, b := all[e.from], all[e.to]
		a.p.await("connection", puppet.Event{Event: puppet.Runs, Node: a.n, Peer: b.id(), Proto: puppet.Flood})
		b.p.await("connection", puppet.Event{Event: puppet.Runs, Node: b.n, Peer: a.id(), Proto: puppet.Flood})
	}
	for i, text := range []string{"first", "second"} {
		from := all[i]
		from.p.order(puppet.Order{Do: "flood", Node: from.n, Text: text})
		for _, a := range all {
			a.p.await(text, puppet.Event{Event: puppet.Flooded, Node: a.n, Text: text})
		}
	}
}

// 50 Kith nodes and 20 geth nodes know only one boot node.
//
// They start in groups, at the pace of the machine. Discovery waits 500 ms for an answer and then asks again, so nodes
// that all start at once on a busy machine would answer every request too late, and never catch up.
func TestNetwork_Discovery(t *testing.T) {
	all := nodesOf(start(t, kith, 1, "-listen", "127.0.1.1", "-boot", "-"))
	join := func(k kind, count int) {
		group := nodesOf(start(t, k, count, "-listen", fmt.Sprint("127.0.1.", len(all)+1), "-boot", all[0].url()))
		for _, a := range group {
			a.p.await("connection", puppet.Event{Event: puppet.Runs, Node: a.n, Proto: puppet.Flood})
		}
		all = append(all, group...)
		awaitShortQueues(t)
	}
	for range 7 {
		join(kith, 7)
	}
	for range 4 {
		join(geth, 5)
	}
	last := all[len(all)-1]
	last.p.order(puppet.Order{Do: "flood", Node: last.n, Text: "news"})
	for _, a := range all {
		a.p.await("news", puppet.Event{Event: puppet.Flooded, Node: a.n, Text: "news"})
	}
}

// awaitShortQueues waits until no UDP socket in 127.0.1.0/24 has had more than a few unread packets for half a second.
func awaitShortQueues(t *testing.T) {
	t.Helper()
	long := regexp.MustCompile(`(?m)^ *\d+: ..01007F:\S+ \S+ \S+ \S+:0{0,4}[1-9A-F]`) // rx_queue is at least 0x1000
	began := time.Now()
	for lastLong := began; time.Since(lastLong) < time.Second/2; time.Sleep(50 * time.Millisecond) {
		sockets, err := os.ReadFile("/proc/net/udp")
		if err != nil || time.Since(began) > maxWait {
			t.Fatalf("the nodes do not catch up with their packets: %v\n%s", err, sockets)
		}
		if long.Match(sockets) {
			lastLong = time.Now()
		}
	}
}

func nodesOf(processes ...*process) []netNode {
	var all []netNode
	for _, p := range processes {
		for n := range p.urls {
			all = append(all, netNode{p, n})
		}
	}
	return all
}
