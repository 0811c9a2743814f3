package discover

import (
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"kith/crypto"
	"kith/internal/seeded"
	"kith/node"
)

// A memNet carries packets in memory, with delay and loss.
type memNet struct {
	mu    sync.Mutex
	rand  *rand.Rand
	loss  float64
	delay time.Duration
	conns map[netip.AddrPort]*memConn
}

func newMemNet(t testing.TB) *memNet {
	return &memNet{rand: rand.New(rand.NewPCG(seeded.Scenario(t, 1), 0)), delay: 10 * time.Millisecond, conns: make(map[netip.AddrPort]*memConn)}
}

func (a *memNet) listen(addr string) *memConn {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := &memConn{memNet: a, addr: netip.MustParseAddrPort(addr), in: make(chan memPacket, 256), done: make(chan struct{})}
	a.conns[c.addr] = c
	return c
}

type memConn struct {
	memNet *memNet
	addr   netip.AddrPort
	in     chan memPacket
	done   chan struct{}
	once   sync.Once
}

type memPacket struct {
	from netip.AddrPort
	data []byte
}

func (c *memConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.addr) }

func (c *memConn) Close() error {
	c.once.Do(func() { close(c.done) })
	return nil
}

func (c *memConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	select {
	case p := <-c.in:
		return copy(b, p.data), p.from, nil
	case <-c.done:
		return 0, netip.AddrPort{}, net.ErrClosed
	}
}

func (c *memConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	c.memNet.mu.Lock()
	defer c.memNet.mu.Unlock()
	there := c.memNet.conns[to]
	if there == nil || c.memNet.rand.Float64() < c.memNet.loss {
		return len(b), nil
	}
	p := memPacket{c.addr, append([]byte(nil), b...)}
	time.AfterFunc(c.memNet.delay, func() {
		select {
		case there.in <- p:
		case <-there.done:
		default:
		}
	})
	return len(b), nil
}

// key returns a private key that depends only on n.
func key(t testing.TB, n int) *crypto.PrivateKey {
	t.Helper()
	k, err := crypto.ParseKey(append(make([]byte, 30), byte(n>>8)+1, byte(n)))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func start(t testing.TB, a *memNet, number int, addr string, boot ...*node.Node) (*Discovery, *node.Local) {
	t.Helper()
	self := node.NewLocalV4(key(t, number))
	self.SetListen(netip.MustParseAddrPort(addr))
	d := New(boot...)
	d.Conn, d.Logger = a.listen(addr), slog.New(slog.DiscardHandler)
	if err := d.Start(self); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d, self
}

func startWith(t testing.TB, a *memNet, v Versions, number int, boot ...*node.Node) (*Discovery, *node.Local) {
	t.Helper()
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(number >> 8), byte(number)}), 30303)
	self := node.NewLocalV4(key(t, number))
	self.SetListen(addr)
	d := &Discovery{Boot: boot, Versions: v, Conn: a.listen(addr.String()), Logger: slog.New(slog.DiscardHandler)}
	if err := d.Start(self); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d, self
}
