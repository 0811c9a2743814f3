package gossip

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"kith/cert"
	"kith/gossip/internal/wire"
	"kith/internal/disconnect"
	"kith/internal/optional"
	"kith/node"
	"kith/p2p"
)

// Join adds a newly found address ("host:port") to the Seeds, and asks the node there for its
// members. The latest 16 are kept.
func (g *Gossip) Join(host string) error {
	if err := checkHosts([]string{host}); err != nil {
		return fmt.Errorf("gossip: join: %w", err)
	}
	e, err := g.running()
	if err != nil {
		return err
	}
	e.do(func(now time.Duration) {
		if e.light {
			e.addFoundLocked(host)
			return
		}
		e.m.AddSeed(now, host)
		maps.DeleteFunc(e.seeds, func(host string, s *seed) bool { return !s.dialing && !e.m.HasSeed(host) })
	})
	return nil
}

// Rejoin joins again through the seeds at which a member has last answered. Call it when a dial of the member has reached
// another node: if that is its successor with a new id, this node would otherwise ignore it until the old id is dead.
// It does nothing before Start, and at a light member.
func (g *Gossip) Rejoin(id node.ID) {
	if e, err := g.running(); err == nil && !e.light {
		e.do(func(now time.Duration) { e.m.Rejoin(now, id) })
	}
}

// Joined reports whether a seed has sent its members, or all Seeds are addresses of this node. It stays true
// while a light member has no host. A full member also waits for the light members of the hosts, for about 5 s at most.
func (g *Gossip) Joined() bool {
	e, err := g.running()
	if err != nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.fed.Joined()
}

// A seed is an address through which this node joins.
type seed struct { // protected by engine.mu
	host    string
	id      node.ID // of the node that answered last
	payload []byte  // the join message to send, or nil
	dialing bool
	heard   uint64 // the bytes that its session had received at the last join message

	err          error         // see recordDialLocked; nil if this node has answered
	rejectedAt   time.Duration // the last mismatch, if err is one
	superseded   bool          // it has rejected the last dial because it knows a higher generation
	supersededAt time.Duration
	failed       bool // err was set when logSeed last looked
	failedSince  time.Duration
	logged       time.Duration // when logSeed last logged err, or never
	denial       error         // why the seed has closed a session to reject this node
	denialLogged time.Duration
}

// joinThroughLocked sends a join message to a seed. If an earlier dial has not finished, the new
// message replaces the old one.
func (e *engine) joinThroughLocked(m *wire.Send) {
	s := e.seeds[m.Host]
	if s == nil {
		s = &seed{host: m.Host}
		e.seeds[m.Host] = s
	}
	if known := e.links[s.id]; known != nil && known.session != nil {
		// A seed that has sent nothing since the last message has yet to read it, and would answer each with its table.
		// A custom transport may not count bytes.
		if heard := known.session.peer.Session().Stats().BytesIn; heard == 0 || heard != s.heard {
			s.heard = heard
			e.putLocked(&wire.Send{To: s.id, Kind: m.Kind, Payload: m.Payload})
		}
		return
	}
	if s.rejectedWithin(rejectedPause, e.now()) {
		return
	}
	s.payload = m.Payload
	if !s.dialing {
		s.dialing = true
		rejected := isMismatch(s.err)
		e.loops.Go(func() { e.dialSeed(s, rejected) }) // not a sender, because Leave need not wait for it
	}
}

// cancelBackOff lets the next dial of a seed proceed, for callers that have paused by themselves.
func (e *engine) cancelBackOff(host string) {
	if r, ok := e.dialer.(optional.SeedRetrier); ok {
		r.RetrySeed(host)
	}
}

func (e *engine) dialSeed(s *seed, rejected bool) {
	if rejected { // rejectedPause has passed
		e.cancelBackOff(s.host)
	}
	lease, err := e.dial(&node.Node{Hosts: []string{s.host}}, 0)
	e.do(func(now time.Duration) {
		switch {
		case err == nil && e.left:
			e.unusedLeases = append(e.unusedLeases, lease)
		case err == nil:
			s.id = lease.Peer().ID()
			e.m.Answered(s.host, s.id)
			e.putLocked(&wire.Send{To: s.id, Kind: wire.KindJoin, Payload: s.payload})
			e.unusedLeases = append(e.unusedLeases, lease) // the sender gets its own lease
		case errors.Is(err, p2p.DiscSelf):
			s.id = e.self
			e.m.Answered(s.host, s.id)
			err = nil
		default:
			e.count.DialFailures++
		}
		if e.replaceable && !errors.Is(err, p2p.ErrBackOff) {
			e.timeRejectionsLocked(now, s, err)
		}
		if errors.Is(err, ErrSameCertificate) && !errors.Is(s.err, ErrSameCertificate) {
			e.m.Duplicate(now, s.host)
		}
		s.payload, s.dialing = nil, false
		if !errors.Is(err, p2p.ErrClosed) && (!errors.Is(err, p2p.ErrBackOff) || s.err == nil || isMismatch(s.err)) {
			e.recordDialLocked(now, s, err)
		}
	})
	e.logSeed(s)
}

// timeRejectionsLocked tells the machine for how long a seed has rejected this node as superseded. Any other result of a
// dial begins the count again, because a seed that was paused has yet to notice a stale session.
func (e *engine) timeRejectionsLocked(now time.Duration, s *seed, err error) {
	if !s.superseded {
		s.supersededAt = now
	}
	s.superseded = errors.Is(err, p2p.DiscSuperseded)
	if s.superseded {
		e.m.NoteRejectingSeed(now, s.supersededAt, s.host)
	}
}

const (
	// rejectedPause follows a mismatch. A seed blocks an address, with all nodes behind it, after ten failed handshakes
	// in 10 s. Two of them leave room for a second address of the seed, the state file and the doctor.
	rejectedPause = 5 * time.Second
	// keepRejection is how long a mismatch outranks dials without an answer, which is all that a blocked address gets.
	keepRejection = time.Minute
)

// recordDialLocked sets the error of a seed to the result of a dial, unless that would hide a recent mismatch.
func (e *engine) recordDialLocked(now time.Duration, s *seed, err error) {
	switch {
	case isMismatch(err):
		s.rejectedAt = now
		if !isMismatch(s.err) {
			s.logged = never // the log may say that the seed does not answer
		}
	case err != nil && NewJoinError(s.host, err).Cause == NoAnswer && s.rejectedWithin(keepRejection, now):
		return
	}
	e.joinErrChanged = e.joinErrChanged || !sameCause(s.err, err)
	s.err = err
}

func (s *seed) rejectedWithin(d, now time.Duration) bool {
	return now-s.rejectedAt < d && isMismatch(s.err)
}

// isMismatch reports whether a dial will fail until the configuration of one side changes. Revoked and expired
// certificates are different: a seed does not count them against the address, and nodes replace them by themselves.
func isMismatch(err error) bool {
	switch NewJoinError("", err).Cause {
	case OtherAuthority, OtherVersion, OtherNode, ProcessKey:
		return true
	case InvalidCertificate:
		if d, ok := errors.AsType[*p2p.DisconnectError](err); ok {
			return !disconnect.IsAboutDates(d.Text)
		}
		reason := cert.ReasonOf(err) // empty for a TLS alert
		return reason != "" && reason != cert.Expired && reason != cert.NotYetValid
	}
	return false
}

// isRefusedLocked reports whether a seed refuses this node. A member that was revoked while it was alone learns it only so.
func (e *engine) isRefusedLocked() bool {
	for _, s := range e.seeds {
		if s.err != nil && NewJoinError(s.host, s.err).Refused() {
			return true
		}
	}
	return false
}

// splitLocked returns Summary.Split.
func (e *engine) splitLocked(now time.Duration, hosts []string) (split *JoinError) {
	if e.light || !e.m.Joined() {
		return nil
	}
	for _, host := range hosts {
		s := e.seeds[host]
		if s == nil || s.id == e.self {
			continue
		}
		if m, ok := e.m.Member(now, s.id); ok && m.State == Alive {
			return nil
		}
		if why := NewJoinError(host, s.err); split == nil && (why.Cause == OtherVersion || why.Cause == OtherAuthority) {
			split = why
		}
	}
	return split
}

const never = time.Duration(math.MinInt64 / 2) // a time in the past

// remindEvery is how often a lasting problem is logged again.
const remindEvery = time.Hour

// noAnswerFor is how long a seed may not answer before it is logged, because nodes that are started
// together wait for each other.
const noAnswerFor = 3 * time.Second

// logSeed logs when a seed does not answer or is not acceptable, again every hour, and when that ends.
func (e *engine) logSeed(s *seed) {
	e.mu.Lock()
	now, failed, remind := e.now(), s.err != nil && e.ctx.Err() == nil, false
	if failed && !s.failed {
		s.failedSince, s.logged = now, never
	}
	recovered := s.failed && !failed && s.logged != never
	why := NewJoinError(s.host, s.err)
	matters := why.Cause != NoAnswer || (now-s.failedSince >= noAnswerFor && !e.answersElsewhereLocked(s))
	if failed && matters && now-s.logged >= remindEvery {
		remind, s.logged = true, now
	}
	s.failed = failed
	e.mu.Unlock()
	switch {
	case recovered:
		e.log.Info("seed answers", "addr", s.host)
	case remind && why.Cause == NoAnswer:
		e.log.Warn("seed does not answer", "addr", s.host, "err", why)
	case remind:
		e.log.Warn("cannot join through seed", "addr", s.host, "err", why)
	}
}

// answersElsewhereLocked reports whether a seed is another address of a living member that has answered as a seed.
// A token may have both a private address and a URL, of which most machines reach only one.
func (e *engine) answersElsewhereLocked(s *seed) bool {
	for _, other := range e.seeds {
		m, ok := e.m.Member(e.now(), other.id)
		if ok && other.err == nil && !m.Self && m.State == Alive && slices.Contains(m.Record.Addresses, s.host) {
			return true
		}
	}
	return false
}

// checkDeniedLocked notifies the machine if err is a rejection by a seed, and reports whether to log
// it: for each seed when the reason changes, and again every hour.
func (e *engine) checkDeniedLocked(now time.Duration, peer node.ID, err error) (log bool) {
	d, ok := errors.AsType[*p2p.DisconnectError](err)
	if !ok || !d.Remote || (d.Reason != p2p.DiscTooManyPeers && d.Reason != p2p.DiscIncompatibleVersion) || e.m.Joined() {
		return false
	}
	e.m.Denied(now)
	for _, s := range e.seeds {
		if s.id != peer {
			continue
		}
		changed := !sameCause(s.denial, err)
		if changed || now-s.denialLogged >= remindEvery {
			log, s.denialLogged = true, now
		}
		s.denial = err
		e.joinErrChanged = e.joinErrChanged || changed
	}
	return log
}

func sameCause(a, b error) bool {
	x, y := NewJoinError("", a), NewJoinError("", b)
	return (a == nil) == (b == nil) && x.Cause == y.Cause && x.Remote == y.Remote
}
