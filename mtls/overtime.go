package mtls

import (
	"cmp"
	"context"
	"crypto/tls"
	"sync/atomic"
	"time"

	"kith/internal/congestion"
)

// runTLS performs a TLS handshake, which in a cluster may outlast the deadline of ctx if it has made progress. It has
// failed unless check then returns nil, so that another node at the address does not count as a slow peer.
func (t *Transport) runTLS(ctx context.Context, cfg *config, c *tcpCarrier, progress func() bool, check func() error) error {
	err := congestion.Handshake(ctx, progress, func(ctx context.Context) error {
		if congestion.Extended(ctx) {
			c.began = time.Now()
			stopProbes, stopWatching := probeWhenOverdue(c.raw.Conn, cfg.log), t.expireIfMoved(c)
			c.stopProbes = func() { stopProbes(); stopWatching() }
		}
		if err := c.handshakeUnlessLost(ctx, t.stepLimit(ctx)); err != nil {
			return err
		}
		return check()
	})
	if err != nil {
		c.endProbes()
	}
	return err
}

func (c *tcpCarrier) endProbes() {
	if c.stopProbes != nil {
		c.stopProbes()
	}
}

// grace returns for how long a session that opens now is not closed for silence. A busy seed that has needed 16 s for
// the handshake also needs more than 7 s for the first ping, and would have to do the whole work again.
func (s *session) grace() time.Duration {
	c, ok := s.conn.(*tcpCarrier)
	if !ok || c.began.IsZero() || s.t.DeadAfter != 0 || time.Since(c.began) < defaultHandshake/2 {
		return 0
	}
	return min(4*time.Since(c.began), congestion.Overtime)
}

// stepLimit limits the TLS handshake or the exchange of hellos. Only the default is extended.
func (t *Transport) stepLimit(ctx context.Context) time.Duration {
	if congestion.Extended(ctx) {
		return cmp.Or(t.HandshakeTimeout, defaultHandshake+congestion.Overtime)
	}
	return cmp.Or(t.HandshakeTimeout, defaultHandshake)
}

// watchProgress returns a function that reports whether the whole ClientHello of a session has arrived. A circuit is
// progress in itself, because only a member can open one, and its first bytes may wait behind those of many others.
func (p *tcpPending) watchProgress(settings *tls.Config) func() bool {
	if _, isRelayed := p.conn.(relayed); isRelayed {
		return func() bool { return true }
	}
	var arrived atomic.Bool
	forJoin := settings.GetConfigForClient
	settings.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		join, err := forJoin(hello)
		arrived.Store(join == nil)
		return join, err
	}
	return arrived.Load
}
