package overlay

import (
	"hash/maphash"
	"net/netip"
	"time"
)

const (
	// verifyRate is how many signatures of unsolicited packets may be verified per second, and
	// again as many from addresses from which a node has answered before. Verifying a signature
	// takes about 0.2 ms, and so does signing the response.
	verifyRate = 1000
	// verifyRatePerNetwork is the limit for a single /24 of IPv4 or /48 of IPv6. Local addresses
	// have none. Forged packets from twenty networks exhaust verifyRate, so that joining nodes have to wait.
	verifyRatePerNetwork = 50
	// networkSlots is the size of the hash table for networks, of which those with the same hash
	// share a limit.
	networkSlots = 1024
)

// A tokenBucket holds the tokens of at most one second.
type tokenBucket struct {
	level float32
	at    int64 // time of the last update, in nanoseconds
}

func (p *tokenBucket) fill(now int64, rate float32) {
	p.level = min(p.level+rate*float32(max(now-p.at, 0))/1e9, rate) // the clock may have been set back
	p.at = now
}

// A verifyBudget limits the CPU time that unknown nodes can use.
type verifyBudget struct {
	seed           maphash.Seed
	unknown, known tokenBucket
	perNetwork     []tokenBucket
}

// AllowVerify reports whether the signature of an unsolicited packet may be verified; otherwise
// drop the packet. known means that a node has answered from this address before, so a flood from
// unknown addresses does not affect it.
func (l *Loop) AllowVerify(now time.Time, from netip.Addr, known bool) bool {
	b := &l.verifyBudget
	all := &b.unknown
	if known {
		all = &b.known
	}
	if b.perNetwork == nil {
		b.seed, b.perNetwork = maphash.MakeSeed(), make([]tokenBucket, networkSlots)
	}
	t := now.UnixNano()
	all.fill(t, verifyRate)
	if all.level < 1 {
		return false
	}
	if !from.IsLoopback() && !from.IsPrivate() {
		bits := 24
		if from.Is6() {
			bits = 48
		}
		network, _ := from.Prefix(bits)
		one := &b.perNetwork[maphash.Comparable(b.seed, network)%networkSlots]
		one.fill(t, verifyRatePerNetwork)
		if one.level < 1 {
			return false
		}
		one.level--
	}
	all.level--
	return true
}

const (
	// maxExcess is how many more bytes may be sent to unproved addresses than were received from
	// them. The excess decreases by excessPerSecond. The first exchange with a new node always
	// sends more than it receives, but an honest node balances that by answering.
	maxExcess       = 64 << 10
	excessPerSecond = 256
)

// A byteBudget prevents amplification: an attacker who forges source addresses cannot make us send
// more bytes than he sends himself, apart from maxExcess.
type byteBudget struct {
	excess float64 // bytes sent minus bytes received
	at     time.Time
}

// CreditReceived records bytes received from an unproved address and, once it is proved, the bytes
// that were sent there before.
func (l *Loop) CreditReceived(now time.Time, bytes int) {
	g := &l.byteBudget
	passed := max(now.Sub(g.at), 0) // the clock may have been set back
	// Credit is not saved beyond this packet, or a forger could spend that of honest nodes.
	g.excess = max(g.excess-passed.Seconds()*excessPerSecond, 0) - float64(bytes)
	g.at = now
}

// AllowSend reports whether so many bytes may be sent to an unproved address, and counts them.
func (l *Loop) AllowSend(bytes int) bool {
	if l.byteBudget.excess+float64(bytes) > maxExcess {
		return false
	}
	l.byteBudget.excess += float64(bytes)
	return true
}
