package enroll

import (
	"context"
	"crypto/x509"
	"log/slog"
	"slices"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/gossip"
	"kith/internal/deadline"
	"kith/internal/joinrules"
	"kith/internal/wallclock"
	"kith/mtls"
)

const (
	// lookInterval is how often a running member compares its certificate with the clock. A timer for the expiry
	// would stand still while the machine sleeps.
	lookInterval = 5 * time.Second
	// doubtInterval is the pause in a cluster that shows no sign of invitations. It may still extend certificates:
	// a member that has been offline for long knows no signer.
	doubtInterval = time.Minute
	// refusedInterval is the pause after a final rejection, which an operator may still resolve.
	refusedInterval = 15 * time.Minute
)

// ReturnClient returns the client of a machine whose certificate has expired, or that wants to know whether the
// cluster still accepts it. The caller sets the other fields.
func ReturnClient(own *cert.Snapshot) (*Client, error) {
	request, err := invite.ReturnRequest(own)
	trusted := func([]*x509.Certificate) (*cert.Trust, error) { return own.Trust, nil }
	return &Client{Request: request, Self: own.ID, Anchor: trusted, NeedsProof: true, own: own}, err
}

// proves reports whether a host gets a signer to confirm that the certificate is revoked.
func (c *Client) proves(ctx context.Context, host string, verify func([]*x509.Certificate) error) bool {
	request, err := invite.ProofRequest(c.own)
	return err == nil && c.getsProof(ctx, host, verify, request)
}

func (c *Client) getsProof(ctx context.Context, host string, verify func([]*x509.Certificate) error, request []byte) bool {
	reply, err := mtls.RequestJoin(ctx, c.Network, host, verify, request)
	return err == nil && invite.IsProof(request, reply, c.own)
}

// askCause returns Displaced, a temporary rejection, or nil if the revocation is final.
func (c *Client) askCause(ctx context.Context, host string, verify func([]*x509.Certificate) error) *invite.Refusal {
	request, err := invite.DisplacedRequest(c.own)
	if err != nil {
		return invite.Refuse(invite.Invalid, "", "%v", err)
	}
	reply, err := mtls.RequestJoin(ctx, c.Network, host, verify, request)
	if err != nil {
		return c.explain(host, err)
	}
	if invite.IsProof(request, reply, c.own) {
		return invite.Refuse(Displaced, "", "a copy of this machine has rejoined under its name")
	}
	if r := invite.RefusalOf(reply); r != nil && r.Temporary {
		return r
	}
	return nil
}

// ProvesFinal reports whether a host gets a signer to confirm that the certificate is revoked permanently.
func ProvesFinal(ctx context.Context, network mtls.Network, host string, own *cert.Snapshot) bool {
	trusted := func([]*x509.Certificate) (*cert.Trust, error) { return own.Trust, nil }
	verify := func(chain []*x509.Certificate) error { return verifySeed(host, chain, trusted) }
	c := &Client{Network: network, own: own}
	request, err := invite.FinalProofRequest(own)
	return err == nil && c.getsProof(ctx, host, verify, request)
}

// conclude returns Accepted, NewCA, Invalid or nil for the rejection of a member, which is nil for a grant. Members of all
// versions blame the clock if a certificate has no problem at all.
func (c *Client) conclude(host string, r *invite.Refusal, hasNextCA bool) *invite.Refusal {
	is := func(reason invite.Reason) bool { return r != nil && r.Reason == reason }
	switch {
	case c.own == nil || is(invite.Revoked):
	case is(Displaced):
		return invite.Refuse(invite.Invalid, "", "%s: the reply lacks its proof", host)
	case hasNextCA, is(invite.NotRenewed) && c.NextCA != nil && !isExpired(c.own.Leaf):
		return invite.Refuse(NewCA, "", "%s has a new CA", host)
	case is(invite.Clock) && !isExpired(c.own.Leaf):
		return invite.Refuse(Accepted, "", "%s accepts the certificate", host)
	}
	return nil
}

// Return has the certificate of this running member extended whenever it has expired, as that of a laptop that
// was suspended. In a cluster that has shown no sign of invitations, it asks rarely and does not warn of failures.
// hosts returns the members to ask, and refused receives the final rejections.
func (m *Member) Return(ctx context.Context, certs *cert.Live, network mtls.Network, hosts func() []string, refused func(*invite.Refusal)) {
	offered, failure := false, ""
	for wait := deadline.UntilMultiple(lookInterval); deadline.Sleep(ctx, wait); {
		own := certs.Current()
		if wait = lookInterval; !wallclock.Now().After(own.Leaf.NotAfter) {
			wait, failure = deadline.UntilMultiple(lookInterval), ""
			continue
		}
		level := slog.LevelWarn
		if offered = offered || m.mayReturn(own); !offered { // remembered, because this node soon forgets the members
			level, wait = slog.LevelDebug, doubtInterval
		}
		clock := wallclock.NewWatch()
		chain, refusal := m.extension(ctx, own, network, hosts())
		if refusal == nil {
			err := certs.Extend(ctx, chain[0], chain[1:]...)
			if err == nil {
				m.Log.Info("expired certificate renewed", "until", chain[0].NotAfter)
				continue
			}
			refusal = invite.Refuse(invite.Invalid, "", "%v", err)
		}
		if refusal.Text != failure && ctx.Err() == nil {
			m.Log.Log(ctx, level, "the expired certificate was not renewed; trying again", "err", refusal)
		}
		failure = refusal.Text
		if !refusal.Temporary {
			refused(refusal)
			clock.Sleep(ctx, refusedInterval-wait, lookInterval) // the rejection may have depended on the clock
		}
	}
}

func (m *Member) mayReturn(own *cert.Snapshot) bool {
	_, invited := joinrules.InvitationOf(own.Leaf)
	return invited || slices.ContainsFunc(m.Members(), func(s gossip.Member) bool { return s.AnswersJoins })
}

// extension returns the extended certificate, followed by those of its CAs. A signer asks itself first.
func (m *Member) extension(ctx context.Context, own *cert.Snapshot, network mtls.Network, hosts []string) ([]*x509.Certificate, *invite.Refusal) {
	c, err := ReturnClient(own)
	if err != nil {
		return nil, invite.Refuse(invite.Invalid, "", "%v", err)
	}
	var g *invite.Grant
	refusal := notRunning("")
	if m.Issuer != nil {
		g, refusal = invite.OpenReply(c.Request, m.decide(c.Request), c.Self, c.Anchor)
	}
	if refusal != nil && len(hosts) > 0 {
		c.Network, c.Hosts = network, hosts
		c.Doubts = func(r *invite.Refusal) bool { return r.Reason != invite.Revoked && !joinrules.InFleet(own.Leaf) }
		g, refusal = c.Ask(ctx)
	}
	if refusal != nil {
		return nil, refusal
	}
	return slices.Concat(g.Chain, g.CAs), nil
}
