package mtls

import (
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p"
)

func TestSocketBacklog_Delays(t *testing.T) {
	const batch = 8
	for gap, want := range map[time.Duration][]int{minReadGap: {portion, 2 * portion}, minReadGap - 1: nil} {
		synctest.Test(t, func(t *testing.T) {
			b := socketBacklog{lastRead: time.Now()}
			var delayed []int // after so many packets
			time.Sleep(gap)
			for packets := 0; packets < 10*portion; packets += batch {
				began := time.Now()
				b.beforeRead()
				if time.Since(began) > 0 {
					delayed = append(delayed, packets)
				}
				b.afterRead(batch)
			}
			if !slices.Equal(delayed, want) {
				t.Errorf("gap of %v: delays after %v packets, want %v", gap, delayed, want)
			}
		})
	}
}

// A heldConn is a real socket that can hold packets back, and then send them at once.
type heldConn struct {
	systemUDP
	mu      sync.Mutex
	holding bool
	held    []func()
}

func (c *heldConn) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (int, int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.holding {
		return c.systemUDP.WriteMsgUDP(b, oob, to)
	}
	b, oob = slices.Clone(b), slices.Clone(oob)
	c.held = append(c.held, func() { _, _, _ = c.systemUDP.WriteMsgUDP(b, oob, to) }) // the test notices a loss
	return len(b), len(oob), nil
}

func (c *heldConn) WriteTo(b []byte, to net.Addr) (int, error) {
	n, _, err := c.WriteMsgUDP(b, nil, to.(*net.UDPAddr))
	return n, err
}

// hold sends the packets that it has held so far, and then holds further ones or not.
func (c *heldConn) hold(further bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, send := range c.held {
		send()
	}
	c.holding, c.held = further, nil
}

// With one processor, the receiver does not run until the whole burst is in its socket, and the reader of the datagrams
// runs only after QUIC. A busy system can change that order, hence several attempts.
func TestDatagrams_BacklogOfTheSocketArrivesWhole(t *testing.T) {
	const burst = 160 // small packets, which also fit into the default buffer of Linux
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	w, c := newWorld(t), new(heldConn)
	sender := dialWrapped(t, w.transport("a"), func(system systemUDP) systemUDP {
		c.systemUDP = system
		return c
	})
	as, bs := bothOverQUIC(t, sender, w.transport("b"))
	d := &as[0].(*channel).s.datagrams
	d.mu.Lock()
	conn := d.conn
	d.mu.Unlock()
	var arrived [5]atomic.Int64
	bs[0].(p2p.Datagrams).OnDatagram(func(b []byte) { arrived[b[0]].Add(1) })
	for attempt := range arrived {
		c.hold(true)
		for range burst {
			d.send(conn, pack{b: append(make([]byte, packHeader), 0, 0, 1, byte(attempt))}) // without waiting for reports
			time.Sleep(time.Microsecond)                                                    // a packet for each
		}
		time.Sleep(10 * minReadGap)
		c.hold(false)
		for range 200 {
			time.Sleep(10 * time.Millisecond)
			if arrived[attempt].Load() == burst {
				return
			}
		}
		t.Logf("%d of %d datagrams have arrived", arrived[attempt].Load(), burst)
	}
	t.Error("no burst has arrived whole")
}
