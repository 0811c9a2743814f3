package e2e

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/internal/tier"
)

// A delayLine forwards TCP and UDP to another address. Each packet has a random delay, so datagrams
// arrive out of order.
type delayLine struct {
	addr  string // that accepts connections and datagrams
	tcp   net.Listener
	udp   *net.UDPConn
	ctx   context.Context
	loops sync.WaitGroup

	mu     sync.Mutex // protects the fields below
	rng    *rand.Rand
	target string        // target address; empty until setTarget is called
	known  chan struct{} // closed by the first setTarget
}

// newDelayLine listens on a free port. Connections wait for setTarget.
func newDelayLine(t *testing.T, seed uint64) *delayLine {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	d := &delayLine{ctx: ctx, rng: rand.New(rand.NewPCG(seed, 0)), known: make(chan struct{})}
	for d.udp == nil { // until a port is free for both protocols
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if d.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(tcp.Addr().(*net.TCPAddr).AddrPort())); err != nil {
			tcp.Close()
			continue
		}
		d.tcp, d.addr = tcp, tcp.Addr().String()
	}
	d.loops.Go(d.acceptTCP)
	d.loops.Go(d.copyUDP)
	t.Cleanup(func() {
		stop()
		d.tcp.Close()
		d.udp.Close()
		d.loops.Wait()
	})
	return d
}

func (d *delayLine) setTarget(addr string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.target == "" {
		close(d.known)
	}
	d.target = addr
}

func (d *delayLine) end() string {
	select {
	case <-d.known:
	case <-d.ctx.Done():
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.target
}

func (d *delayLine) delay() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return 20*time.Millisecond + time.Duration(d.rng.Int64N(int64(100*time.Millisecond)))
}

func (d *delayLine) acceptTCP() {
	for {
		near, err := d.tcp.Accept()
		if err != nil {
			return
		}
		d.loops.Go(func() {
			defer near.Close()
			far, err := net.Dial("tcp", d.end())
			if err != nil {
				return
			}
			defer far.Close()
			stop := context.AfterFunc(d.ctx, func() { near.Close(); far.Close() })
			defer stop()
			var both sync.WaitGroup
			both.Go(func() { d.copyTCP(near, far) })
			both.Go(func() { d.copyTCP(far, near) })
			both.Wait()
		})
	}
}

// copyTCP copies one direction and keeps the order.
func (d *delayLine) copyTCP(from, to net.Conn) {
	type piece struct {
		data []byte
		at   time.Time
	}
	pieces := make(chan piece, 256)
	var writer sync.WaitGroup
	writer.Go(func() {
		for p := range pieces {
			sleep(d.ctx, time.Until(p.at))
			to.Write(p.data) // if this fails, the reader stops too
		}
		to.(*net.TCPConn).CloseWrite()
	})
	for {
		b := make([]byte, 16<<10)
		n, err := from.Read(b)
		pieces <- piece{b[:n], time.Now().Add(d.delay())}
		if err != nil {
			close(pieces)
			break
		}
	}
	writer.Wait()
}

// copyUDP uses a separate socket to the target for each sender.
func (d *delayLine) copyUDP() {
	lines := make(map[netip.AddrPort]net.Conn)
	defer func() {
		for _, far := range lines {
			far.Close()
		}
	}()
	b := make([]byte, 2048)
	for {
		n, from, err := d.udp.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		far := lines[from]
		if far == nil {
			if far, err = net.Dial("udp", d.end()); err != nil {
				continue
			}
			lines[from] = far
			d.loops.Go(func() {
				back := make([]byte, 2048)
				for {
					n, err := far.Read(back)
					if err != nil {
						return
					}
					d.later(back[:n], func(p []byte) { d.udp.WriteToUDPAddrPort(p, from) })
				}
			})
		}
		d.later(b[:n], func(p []byte) { far.Write(p) })
	}
}

func (d *delayLine) later(data []byte, send func([]byte)) {
	p := append([]byte(nil), data...)
	time.AfterFunc(d.delay(), func() { send(p) })
}

// With delays of 20 to 120 ms, members join, learn of a new port, and detect a failed member and
// its restart.
func TestMembership_LongDelays(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	names := []string{"a", "b", "c", "d"}
	w := newTestCluster(t, nil, newCA(t, names...))
	var all []*member
	lines := make(map[*member]*delayLine)
	for i, name := range names {
		d := newDelayLine(t, uint64(i))
		m := w.startMember(name, map[string]any{"advertise": d.addr}, all[:min(1, i)]...)
		d.setTarget(m.addr)
		m.addr, lines[m] = d.addr, d
		all = append(all, m)
	}
	for _, m := range all {
		m.waitState("alive", names...)
	}
	b, c := all[1], all[2]

	t.Log("a new port")
	heard := filepath.Join(t.TempDir(), "heard")
	serving := launch(t, nil, w.kith, "--node", c.sock, "serve", "8082", "--mode", "unreliable", "--", "sh", "-c", `cat >"$0"`, heard)
	eventually(t, maxWait, "the port is known to b", func() bool { return strings.Contains(b.run("ports", "c").out, "8082") })
	eventually(t, maxWait, "a datagram arrives", func() bool {
		b.run("dgram", "c", "8082", "hello")
		got, err := os.ReadFile(heard)
		return err == nil && string(got) == "hello"
	})
	serving.kill()

	t.Log("a failure and a restart")
	killed := time.Now()
	c.kill()
	for _, m := range without(all, c) {
		t.Logf("%s reports the failure after %v", m.name, m.waitEvent("c", "dead", killed).Time.Sub(killed))
	}
	c.start()
	lines[c].setTarget(c.addr)
	for _, m := range all {
		m.waitState("alive", names...)
	}
	for _, m := range all {
		noEvents(t, m, []string{"dead"}, "a", "b", "d")
	}
}
