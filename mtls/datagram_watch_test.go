package mtls

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/p2p"
)

// A slowPath has a session over TCP, whose datagram connection passes a bottleneck.
type slowPath struct {
	kbit, overload, size int
	queue, latency       time.Duration
}

// withSlowPath gives test a function that sends for some time. That returns how many recent datagrams have arrived,
// and how many datagram connections the sender has used.
func withSlowPath(t *testing.T, p slowPath, test func(u *udpNet, send func(time.Duration) (recent, conns int))) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.transport("a"), w.transport("b")
		u := newUDPNet(t)
		u.latency = p.latency
		from, at := u.socket(a), u.socket(b)
		l, stop := u.serve(b, at)
		_, x, y, as, bs := attachedPair(t, u, a, b, from, l)
		u.slow.Store(&bottleneck{from: from.local.String(), kbit: p.kbit, queue: p.queue})
		var recent atomic.Int64
		bs[0].(p2p.Datagrams).OnDatagram(func(b []byte) {
			if time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(b)))) < 4*time.Second {
				recent.Add(1)
			}
		})
		pause := time.Duration(p.size) * 8 * time.Millisecond / time.Duration(p.kbit*p.overload)
		test(u, func(d time.Duration) (int, int) {
			recent.Store(0)
			conns := map[*datagramConn]bool{}
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(pause) {
				as[0].(p2p.Datagrams).SendDatagram(binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano())), make([]byte, p.size))
				x.datagrams.mu.Lock()
				conns[x.datagrams.conn] = true
				x.datagrams.mu.Unlock()
			}
			delete(conns, nil)
			return int(recent.Load()), len(conns)
		})
		closeBoth(x, y)
		stop()
		from.stop()
		a.release(from)
		b.release(at)
		u.net.Close()
	})
}

// A new connection cannot do better on a slow link, and each one begins the detection of overload again.
func TestDatagrams_SlowLinkKeepsItsConnection(t *testing.T) {
	tier.Slow(t)
	for name, p := range map[string]slowPath{
		"reports are rare":         {kbit: 150, overload: 2, size: 300, queue: 100 * time.Millisecond, latency: time.Millisecond},
		"the first window is lost": {kbit: 500, overload: 8, size: 1000, queue: 100 * time.Millisecond, latency: 20 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withSlowPath(t, p, func(_ *udpNet, send func(time.Duration) (int, int)) {
				send(20 * time.Second)
				capacity := 10 * p.kbit * 1000 / 8 / p.size
				if recent, conns := send(10 * time.Second); conns != 1 || recent < capacity*8/10 {
					t.Errorf("%d connections have carried %d recent datagrams, want 1 and nearly %d", conns, recent, capacity)
				}
			})
		})
	}
}

func TestDatagrams_ReplacementIsWatchedToo(t *testing.T) {
	tier.Slow(t)
	p := slowPath{kbit: 500, overload: 8, size: 300, queue: 100 * time.Millisecond, latency: time.Millisecond}
	withSlowPath(t, p, func(u *udpNet, send func(time.Duration) (int, int)) {
		if _, conns := send(20 * time.Second); conns < 2 {
			t.Fatal("the first connection was not replaced")
		}
		u.slow.Store(nil)
		send(2 * time.Second)
		u.mtu.Store(1232)
		send(4 * time.Second)
		sent := p.overload * p.kbit * 1000 / 8 / p.size
		if recent, _ := send(time.Second); recent < sent*9/10 {
			t.Errorf("%d of %d datagrams arrive 4 s after the path has shrunk", recent, sent)
		}
	})
}
