package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/tier"
	"kith/port"
)

const (
	portSum    = 9  // Request: returns the SHA-256 hash of the data
	portMirror = 10 // Stream: returns the data
)

// A soakNode is a cluster.Node with a port that records the numbers it receives. Each caller counts
// from 0.
type soakNode struct {
	mu         sync.Mutex
	seen       []uint64 // one bit per number
	duplicates int
	node       *cluster.Node
}

func (s *soakNode) sum(_ context.Context, m *port.Message) ([]byte, error) {
	if len(m.Data) < 8 {
		return nil, errors.New("no number")
	}
	n := binary.BigEndian.Uint64(m.Data)
	s.mu.Lock()
	for uint64(len(s.seen)) <= n/64 {
		s.seen = append(s.seen, 0)
	}
	if s.seen[n/64]&(1<<(n%64)) != 0 {
		s.duplicates++
	}
	s.seen[n/64] |= 1 << (n % 64)
	s.mu.Unlock()
	sum := sha256.Sum256(m.Data)
	return sum[:], nil
}

// mirror returns what it receives on each connection, until ln is closed.
func mirror(ln net.Listener) {
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			io.Copy(c, c)
		}()
	}
}

type soakConfig struct {
	Dir, Name, Listen string
	Seeds             []string
}

func (b soakConfig) node(log io.Writer) *cluster.Node {
	d := cert.Dir{Path: b.Dir}
	return &cluster.Node{
		CA: d.CAPath(), Cert: d.CertPath(b.Name), Key: d.KeyPath(b.Name), ListenAddr: b.Listen, Seeds: b.Seeds,
		Logger: slog.New(slog.NewTextHandler(log, nil)),
	}
}

type soakStatus struct {
	Goroutines int
	Duplicates int
	Heap       uint64
}

// runSoakNode runs a soakNode until standard input is closed, and prints its state for each value that
// it reads.
func runSoakNode(arg string) error {
	var b soakConfig
	if err := json.Unmarshal([]byte(arg), &b); err != nil {
		return err
	}
	s := &soakNode{node: b.node(os.Stderr)}
	if err := s.node.Handle(portSum, "sum", port.Request, port.HandlerFunc(s.sum)); err != nil {
		return err
	}
	ln, err := s.node.Listen(portMirror, "mirror")
	if err != nil {
		return err
	}
	go mirror(ln)
	if err := s.node.Start(); err != nil {
		return err
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		runtime.GC()
		runtime.GC() // also frees what finalizers and pools held
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		s.mu.Lock()
		c := soakStatus{runtime.NumGoroutine(), s.duplicates, m.HeapAlloc}
		s.mu.Unlock()
		if err := out.Encode(c); err != nil {
			return err
		}
		var q question
		if err := in.Decode(&q); err != nil {
			return s.node.Close()
		}
	}
}

// Rule: with 5 % packet loss, and while members and a relay are killed and restarted, no reply or byte of
// a connection is wrong, no process handles a request twice, and memory does not grow.
func TestSoak(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	rounds, pause := 4, time.Second
	if long() {
		rounds, pause = 120, 30*time.Second
	}
	s := newSoak(t)
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	for _, m := range s.members {
		for _, call := range []func(*soakMember) error{s.request, s.request, s.transfer} {
			callers.Go(func() { m.repeat(ctx, call) })
		}
	}
	if long() { // the short test runs beside others, which may keep a member from running
		callers.Go(func() { s.watchDeaths(ctx) })
	}
	rng := rand.New(rand.NewPCG(12, 12))
	stable, unstable := s.members[:2], s.members[2:]
	var first []soakStatus
	for round := range rounds {
		sleep(ctx, pause)
		m := unstable[round%2]
		s.status(m)
		m.process.kill()
		sleep(ctx, time.Duration(rng.IntN(2000))*time.Millisecond)
		s.start(m)
		if round == 1 {
			first = []soakStatus{s.status(stable[0]), s.status(stable[1])}
		}
	}
	stop()
	callers.Wait()
	for i, m := range stable {
		s.checkGrowth(m, first[i])
	}
	for _, m := range s.members {
		s.checkAnswers(m)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// A soak is a cluster whose members are called by a node in the test process.
type soak struct {
	t       *testing.T
	me      *cluster.Node
	dir     string
	seeds   []string
	members []*soakMember
}

type soakMember struct {
	name    string
	relayed bool // it is behind a firewall, and has no direct path to the test process
	host    *host
	process *child

	next                   atomic.Int64 // number of the next request or connection
	replies, bytes, failed atomic.Int64
}

// newSoak starts two relays and two members that need them. The first of each kind is never killed.
func newSoak(t *testing.T) *soak {
	l := newLab(t)
	s := &soak{t: t, dir: newCA(t, "test", "relay1", "home1", "relay2", "home2")}
	s.members = []*soakMember{{name: "relay1"}, {name: "home1", relayed: true}, {name: "relay2"}, {name: "home2", relayed: true}}
	for _, m := range s.members {
		m.host = l.host()
		if m.relayed {
			m.host.setRules(fmt.Sprintf(`ip saddr %v drop; meta nfproto ipv6 drop; ct state new drop; %s`, l.addr(1), lossRule(5)), "accept")
		} else {
			m.host.dropPackets(5)
			s.seeds = append(s.seeds, fmt.Sprintf("%v:38080", m.host.addr))
		}
	}
	for _, m := range s.members {
		s.start(m)
	}
	s.me = soakConfig{Dir: s.dir, Name: "test", Listen: fmt.Sprintf("%v:0", l.addr(1)), Seeds: s.seeds}.node(new(logBuffer))
	s.me.NoRelay = true
	if err := s.me.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.me.Close() })
	eventually(t, maxWait, "all members have joined", func() bool { return len(s.me.Members()) == 5 })
	return s
}

func (s *soak) start(m *soakMember) {
	config := soakConfig{Dir: s.dir, Name: m.name, Listen: fmt.Sprintf("%v:38080", m.host.addr), Seeds: s.seeds}
	m.process = launchRole(s.t, m.host, nil, "soak node", config)
	m.process.read(new(soakStatus))
}

// status also checks that the process has handled no request twice.
func (s *soak) status(m *soakMember) (status soakStatus) {
	m.process.send(question{})
	m.process.read(&status)
	if status.Duplicates > 0 {
		s.t.Errorf("%s handled %d requests more than once", m.name, status.Duplicates)
	}
	return status
}

// repeat calls the member until ctx is cancelled. Calls fail when it or its relay is killed.
func (m *soakMember) repeat(ctx context.Context, call func(*soakMember) error) {
	for ; ctx.Err() == nil; sleep(ctx, 50*time.Millisecond) {
		if call(m) != nil {
			m.failed.Add(1)
		}
	}
}

const soakTimeout = 30 * time.Second

// request connects and sends 10 requests, whose sizes depend on their numbers.
func (s *soak) request(m *soakMember) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), soakTimeout)
	defer cancel()
	c, err := s.me.ConnectTo(ctx, m.name, portSum)
	if err != nil {
		return err
	}
	defer c.Close()
	for range 10 {
		n := int(m.next.Add(1))
		data := numbered(n, 8+n%20_000*7919%20_000)
		got, err := c.Request(ctx, data)
		if err != nil && !errors.As(err, new(*port.RemoteError)) {
			return err
		}
		if want := sha256.Sum256(data); !bytes.Equal(got, want[:]) {
			s.t.Errorf("request %d to %s = %x, %v, want %x", n, m.name, got, err, want)
		}
		m.replies.Add(1)
	}
	return nil
}

// transfer sends up to 512 KiB on a new connection. All of it must return, or a prefix and an error.
func (s *soak) transfer(m *soakMember) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), soakTimeout)
	defer cancel()
	c, err := s.me.Dial(ctx, fmt.Sprint(m.name, ":", portMirror))
	if err != nil {
		return err
	}
	c.SetDeadline(time.Now().Add(soakTimeout))
	random := rand.NewChaCha8([32]byte(numbered(int(m.next.Add(1)), 32)))
	data := make([]byte, 1+random.Uint64()%(512<<10))
	random.Read(data)
	var writer sync.WaitGroup
	writer.Go(func() {
		if _, err := c.Write(data); err == nil {
			c.(*port.Conn).CloseWrite()
		}
	})
	got, err := io.ReadAll(c)
	c.Close()
	writer.Wait()
	if right := bytes.HasPrefix(data, got); !right || err == nil && len(got) != len(data) {
		s.t.Errorf("%s returned %d of %d bytes (unchanged: %v) and the error %v", m.name, len(got), len(data), right, err)
	}
	m.bytes.Add(int64(len(got)))
	return err
}

func (s *soak) watchDeaths(ctx context.Context) {
	for e := range s.me.Events(ctx) {
		if e.Kind == gossip.Died && (e.Name == "relay1" || e.Name == "home1") {
			s.t.Errorf("a member that runs was declared dead: %v", e)
		}
	}
}

func (s *soak) checkGrowth(m *soakMember, first soakStatus) {
	last := s.status(m)
	s.t.Logf("%s: heap %d, then %d KiB; %d, then %d goroutines", m.name, first.Heap>>10, last.Heap>>10, first.Goroutines, last.Goroutines)
	if last.Heap > first.Heap+4<<20 || last.Goroutines > first.Goroutines+100 {
		s.t.Errorf("%s has grown by more than 4 MiB or 100 goroutines", m.name)
	}
}

// checkAnswers waits until both kinds of calls work, on the expected path.
func (s *soak) checkAnswers(m *soakMember) {
	eventually(s.t, maxWait, fmt.Sprintf("%s answers (through a relay: %v)", m.name, m.relayed), func() bool {
		ref, err := s.me.Find(m.name)
		if errors.Join(err, s.request(m), s.transfer(m)) != nil {
			return false
		}
		path, ok := s.me.Path(ref.ID)
		return ok && m.relayed == (path.Carrier == "relay")
	})
	s.status(m)
	s.t.Logf("%s: %d replies, %d MB on connections, %d calls failed", m.name, m.replies.Load(), m.bytes.Load()/1e6, m.failed.Load())
}
