// Package quota has the two parts that limits on other machines share: who counts as one sender, and a token bucket.
package quota

import (
	"net/netip"
	"time"
)

// Address returns the addresses that share a limit with ip: an IPv4 address alone, or the /64 of an IPv6 address,
// because one machine often has all of it. The result is zero if ip is zero.
func Address(ip netip.Addr) netip.Prefix {
	ip = ip.Unmap()
	return netip.PrefixFrom(ip, min(ip.BitLen(), 64)).Masked()
}

// A Bucket is a token bucket that measures its tokens in the time that it takes to earn them. The zero Bucket is full.
// It has no clock and no lock.
type Bucket struct {
	paid time.Time // when the rate has covered all that was taken
}

// Take removes cost from a bucket that holds at most size, even if that overdraws it.
func (b *Bucket) Take(cost, size time.Duration, now time.Time) {
	if full := now.Add(-size); b.paid.Before(full) {
		b.paid = full
	}
	b.paid = b.paid.Add(cost)
}

// Debt returns how long the bucket stays overdrawn, or 0.
func (b *Bucket) Debt(now time.Time) time.Duration { return max(0, b.paid.Sub(now)) }

// FullAt returns when a bucket of the given size is full again.
func (b *Bucket) FullAt(size time.Duration) time.Time { return b.paid.Add(size) }
