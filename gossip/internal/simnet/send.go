package simnet

import (
	"fmt"
	"time"

	"kith/gossip/internal/wire"
)

// Cost returns the network bytes of a message: its size, and 60 for each packet of 1200.
func Cost(payload []byte) int { return len(payload) + 60*max(1, (len(payload)+1199)/1200) }

func (s *Net[M]) latency() time.Duration {
	return s.Min + time.Duration(s.Rand.Int64N(int64(s.Max-s.Min)+1))
}

func (s *Net[M]) lost(x, y *Node[M]) bool {
	return (s.Loss > 0 && s.Rand.Float64() < s.Loss) || (s.Drop != nil && s.Drop(x, y))
}

// send sends a message. Lossy messages may be lost. All others arrive later instead, as TCP would
// retransmit them, unless they are lost six times in a row.
func (s *Net[M]) send(x *Node[M], m *wire.Send) {
	if len(m.Payload) > wire.MaxMessage {
		s.Fail(fmt.Errorf("n%d: a %v of %d bytes", x.Index, m.Kind, len(m.Payload)))
	}
	if m.Kind == wire.KindNews && s.Mute != nil && s.Mute(x) {
		return
	}
	y := s.ByID[m.To]
	if m.Host != "" {
		y = s.hosts[m.Host]
	}
	x.Bytes += Cost(m.Payload)
	if y == nil { // an invented member
		return
	}
	late, arrives := s.delay(x, y, m)
	if !arrives {
		return
	}
	wait, transit, open := s.route(x, y)
	if !open {
		return
	}
	sent := s.Now + late + wait
	at := sent + s.latency() + transit
	if m.Host != "" && y.Up { // a dial shows which node is there
		host := m.Host
		s.At(at, func() { x.Machine.Answered(host, y.ID) })
	}
	s.queue.push(item{
		at: at, sent: sent, to: int32(y.Index), from: int32(x.Index), run: x.run(), gen: x.Generation,
		what: message, kind: m.Kind, payload: m.Payload,
	})
}

// Send sends a message that the machine of x would not send.
func (s *Net[M]) Send(x, to *Node[M], kind wire.Kind, payload []byte) {
	s.send(x, &wire.Send{To: to.ID, Kind: kind, Payload: payload})
}

func (s *Net[M]) delay(x, y *Node[M], m *wire.Send) (late time.Duration, arrives bool) {
	blocked := s.Cut != nil && s.Cut(x, y)
	if m.Kind.Lossy() {
		return 0, !blocked && !s.lost(x, y)
	}
	rto := 200 * time.Millisecond
	for try := 1; s.lost(x, y); try++ {
		if try == 6 {
			return 0, false
		}
		late, rto = late+rto, 2*rto
		x.Bytes += Cost(m.Payload)
	}
	return late, !blocked
}

// At calls f at the given time. If f calls a machine, it must call Settle as well.
func (s *Net[M]) At(at time.Duration, f func()) { s.queue.push(item{at: at, what: call, do: f}) }

// Crash stops node i. If only its process was killed, the kernel closes its sessions, which its
// partners notice after receiving all that it has sent. Relayed sessions are no evidence, and those
// between two routers run over UDP, which the kernel does not close.
func (s *Net[M]) Crash(i int, killed bool) {
	x := s.Nodes[i]
	x.Up, x.DownAt = false, s.Now
	ref, run := x.Ref(), x.run()
	x.ends[run], x.silent = s.Now, !killed
	if !killed {
		return
	}
	for _, y := range s.connected(x) {
		at := max(s.Now+s.latency(), s.queue.last(x.Index, y.Index))
		if !s.isPublic(x) { // a relay first forwards what it has received
			at = max(at, s.queue.lastFrom(x.Index))
		}
		s.At(at, func() {
			if y.Up {
				s.closed[[2]int32{int32(y.Index), int32(x.Index)}] = run
				y.Machine.Closed(s.Time(y), ref)
				s.Settle(y)
			}
		})
	}
}
