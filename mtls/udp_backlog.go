package mtls

import (
	"net"
	"runtime"
	"time"

	"golang.org/x/net/ipv4"
)

// When a process continues after a pause, quic-go reads all packets that have waited in its socket at once. It keeps only
// 128 datagrams of a connection, and their reader often gets a processor too late. So the first packets after any gap are
// passed on in portions. With one or two processors, a burst of 200 packs arrives whole in 32 of 32 runs instead of 6.
const (
	// portion is less than those 128, because it ends only with a batch, and small packs can share a packet.
	portion = 96
	// maxDelays allow for a burst that fills 128 packets in version 0.7.0, and up to 256 now. More of them would limit
	// the rate of a socket that is always busy.
	maxDelays = 2
	// portionDelay is the time for the reader of a portion. With 50 µs, a quarter of the bursts were still cut.
	portionDelay = time.Millisecond
	// After minReadGap without a packet, this process may have paused, or a burst may begin.
	minReadGap = 5 * time.Millisecond
)

// A socketBacklog counts the packets that follow a gap in the reads of a socket.
type socketBacklog struct {
	lastRead time.Time
	delays   int // that may still follow
	packets  int // in the current portion
}

// beforeRead waits if a portion is complete.
func (b *socketBacklog) beforeRead() {
	if b.delays == 0 || b.packets < portion {
		return
	}
	time.Sleep(portionDelay)
	runtime.Gosched() // on a single slow processor, the timer overtakes the reader
	*b = socketBacklog{lastRead: time.Now(), delays: b.delays - 1}
}

// afterRead also counts packets that have not waited, because a sender can be faster than the reader of the datagrams.
// Without them, 24 of 140 bursts of 200 packs were cut instead of none.
func (b *socketBacklog) afterRead(packets int) {
	now := time.Now()
	switch {
	case now.Sub(b.lastRead) >= minReadGap:
		b.delays, b.packets = maxDelays, packets
	case b.delays > 0:
		b.packets += packets
	}
	b.lastRead = now
}

// A portionedConn passes on its backlog in portions. quic-go reads it from one goroutine.
type portionedConn struct {
	systemUDP
	batches *ipv4.PacketConn // also for IPv6
	backlog socketBacklog
}

// readInPortions wraps only sockets of the system; see tolerateRefusals.
func readInPortions(conn net.PacketConn) net.PacketConn {
	if c, ok := conn.(tolerantConn); ok {
		return &portionedConn{systemUDP: c, batches: ipv4.NewPacketConn(c)}
	}
	return conn
}

// ReadBatch is what quic-go calls on Linux, macOS and FreeBSD.
func (c *portionedConn) ReadBatch(batch []ipv4.Message, flags int) (int, error) {
	c.backlog.beforeRead()
	n, err := c.batches.ReadBatch(batch, flags)
	c.backlog.afterRead(n)
	return n, err
}

// ReadFrom is what quic-go calls on other systems.
func (c *portionedConn) ReadFrom(b []byte) (int, net.Addr, error) {
	c.backlog.beforeRead()
	n, from, err := c.systemUDP.ReadFrom(b)
	c.backlog.afterRead(1)
	return n, from, err
}
