package cluster_test

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port"
)

// Most tests use onLAN, which is fast and has no certificates. Those about certificates and
// addresses use real sockets (onSockets), and those about speed and reliability a simCluster.

func TestMain(m *testing.M) {
	tier.RaiseParallelism()
	goleak.VerifyTestMain(m)
}

func discard() *slog.Logger { return slog.New(slog.DiscardHandler) }

var echo = port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil })

func start(t *testing.T, n *cluster.Node) *cluster.Node {
	t.Helper()
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// eventually waits until done returns true, and returns how long that took. On real time the limit
// must be socketTimeout, so that no test depends on the machine's speed.
func eventually(t *testing.T, limit time.Duration, what string, done func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	if !happensWithin(limit, done) {
		t.Fatalf("%s: not within %v", what, limit)
	}
	return time.Since(began)
}

// happensWithin waits until done returns true, and reports whether that was within the limit.
func happensWithin(limit time.Duration, done func() bool) bool {
	began := time.Now()
	for !done() {
		if time.Since(began) > limit {
			return false
		}
		time.Sleep(5 * time.Millisecond)
	}
	return true
}

const socketTimeout = 5 * time.Minute

// alive counts the members that a node sees alive, including itself.
func alive(n *cluster.Node) (count int) {
	for _, m := range n.Members() {
		if m.State == gossip.Alive {
			count++
		}
	}
	return count
}

// state returns how n sees another node.
func state(n *cluster.Node, of *cluster.Node) gossip.State {
	m, _ := n.Member(of.ID().ID)
	return m.State
}

// onLAN runs f on virtual time with in-memory latencies of 1 to 5 ms.
func onLAN(t *testing.T, f func(t *testing.T, net *p2ptest.Network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		net := &p2ptest.Network{Seed: seeded.Scenario(t, 1), Delay: time.Millisecond, Jitter: 4 * time.Millisecond}
		defer net.Close()
		f(t, net)
	})
}

// inMemory returns a node for a p2ptest.Network. The seeds are names of other nodes.
func inMemory(net *p2ptest.Network, name string, seeds ...string) *cluster.Node {
	n := &cluster.Node{Transport: net.Transport(name), Signer: p2ptest.Key(name), Name: name, ListenAddr: name + ":38080", Logger: discard()}
	for _, s := range seeds {
		n.Seeds = append(n.Seeds, s+":38080")
	}
	return n
}

// startThree returns when the three nodes know each other.
func startThree(t *testing.T, net *p2ptest.Network, configure func(n *cluster.Node)) (a, b, c *cluster.Node) {
	t.Helper()
	var all []*cluster.Node
	for _, n := range []*cluster.Node{inMemory(net, "a"), inMemory(net, "b", "a"), inMemory(net, "c", "a")} {
		if configure != nil {
			configure(n)
		}
		all = append(all, start(t, n))
	}
	for _, n := range all {
		eventually(t, 2*time.Second, "all three nodes are members", func() bool { return alive(n) == 3 })
	}
	return all[0], all[1], all[2]
}

// createCerts creates a CA and certificates of both common kinds, like kith certs ca and kith certs
// node.
func createCerts(names ...string) (dir cert.Dir, err error) {
	if dir.Path, err = os.MkdirTemp("", "kith"); err != nil {
		return dir, err
	}
	if _, err := dir.CreateCA(cert.CAOptions{}); err != nil {
		return dir, err
	}
	for i, name := range names {
		if _, err := dir.Issue(cert.NodeOptions{Name: name, Kind: []cert.Kind{cert.Ed25519, cert.P256}[i%2]}); err != nil {
			return dir, err
		}
	}
	return dir, nil
}

func testCerts(t *testing.T) cert.Dir {
	t.Helper()
	dir, err := createCerts("a", "b", "c")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir.Path) })
	return dir
}

// onSockets returns a node with real certificates that listens at a free port of host.
func onSockets(dir cert.Dir, name, host string, seeds ...string) *cluster.Node {
	return &cluster.Node{
		CA: dir.CAPath(), Cert: dir.CertPath(name), Key: dir.KeyPath(name),
		ListenAddr: net.JoinHostPort(host, "0"), Seeds: seeds, Logger: discard(),
	}
}

func portOf(n *cluster.Node) string {
	_, p, _ := net.SplitHostPort(n.Addr().String())
	return p
}

// A logBuffer is a log that can be read while it is written.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *logBuffer) has(words ...string) bool {
	for line := range strings.Lines(l.String()) {
		ok := true
		for _, w := range words {
			ok = ok && strings.Contains(line, w)
		}
		if ok {
			return true
		}
	}
	return false
}

func (l *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }
