package p2p

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"kith/internal/optional"
	"kith/internal/safetext"
	"kith/node"
)

// A conn is the only entry of a node in core.conns, or in core.relayed, with its session:
//
//	greeting (we dialled, and send our hello) -> opening (both sides have accepted) -> open
type conn struct {
	session Session
	relayed bool // a connection of Server.Relay
	inbound bool
	epoch   uint64 // of the peer; 0 while greeting
	stage   stage
	offered []Protocol // in our hello
	peer    *Peer      // set when open
	node    *node.Node // the dialled node; nil if inbound
	claimed time.Time  // when claim permitted our hello; zero if inbound
	retired *Peer      // the relayed one that this has replaced, until inheritLocked
	moves   *conn      // the relayed one that this was dialled to replace, until it is established
	aborted error      // why it was closed before it had a peer
	unused  survey     // during decide, if it may have to displace a peer
}

type stage uint8

const (
	greeting stage = iota
	opening
	open
)

func (c *conn) closed() bool {
	select {
	case <-c.session.Done():
		return true
	default:
		return false
	}
}

// The caller of ending holds core.mu.
func (c *conn) ending() bool {
	return c.closed() || c.aborted != nil || (c.peer != nil && c.peer.closing != nil)
}

// closingRLPx reports whether the peer may have seen the end of an RLPx session, and dialled again, before its Done
// is closed. Other transports let a second dial replace the first.
func (c *conn) closingRLPx() bool {
	s, ok := c.session.(closeReporter)
	return ok && s.closing()
}

// A closeReporter is a Session that knows that it is closing before its Done is closed.
type closeReporter interface {
	closing() bool
}

// dialledBy returns the side that dialled; self is this node.
func (c *conn) dialledBy(self node.ID) node.ID {
	if c.inbound {
		return c.session.Remote()
	}
	return self
}

// establish exchanges hellos, lets admit decide, and starts the protocols.
func (c *core) establish(ctx context.Context, n *conn) (*Peer, error) {
	if s, ok := n.session.(optional.Redialler); ok {
		s.HoldDialsWhile(c.congestion.Congested)
	}
	n.offered = c.cfg.offered(n.session)
	ours := Hello{Name: c.cfg.Name, Version: c.cfg.Version, Caps: caps(n.offered), Epoch: c.cfg.Epoch, You: n.session.RemoteAddr()}
	ours.ListenPort = c.portFor(ours.You.Addr())
	var protos []Protocol
	var received uint64
	began := time.Now()
	theirs, err := n.session.Hello(ctx, ours, func(theirs Hello) (err error) {
		received = n.session.Stats().BytesIn
		protos, err = c.decide(ctx, n, theirs)
		if !n.inbound || !errors.Is(err, DiscAlreadyConnected) {
			return err
		}
		displaced := c.displace(ctx, n.session.Remote(), theirs.Epoch, began)
		if displaced {
			protos, err = c.decide(ctx, n, theirs)
		}
		return err
	})
	if err != nil {
		c.removeConn(n)
		return nil, err
	}
	if c.cfg.Substitute != nil {
		for i, p := range protos {
			protos[i] = c.cfg.Substitute(n.session, theirs, p)
		}
	}
	rws, err := openChannels(n.session, protos)
	if err == nil {
		err = c.awaitReply(n, received)
	}
	if err != nil {
		c.removeConn(n)
		n.session.Close(err)
		return nil, err
	}
	return c.startPeer(n, theirs, protos, rws)
}

// decide makes n the connection to its node and returns the protocols to run, or the reason to
// reject n.
func (c *core) decide(ctx context.Context, n *conn, theirs Hello) ([]Protocol, error) {
	removals := c.removals.Load()
	if err := c.cfg.checkAdmitted(n.session.Remote()); err != nil {
		return nil, err
	}
	if c.cfg.AdmitHello != nil {
		if err := c.cfg.AdmitHello(n.session.Remote(), theirs); err != nil {
			return nil, err
		}
	}
	if err := c.enter(ctx, n, theirs); err != nil {
		return nil, err
	}
	if c.removals.Load() != removals { // a ban after the first check has not found n
		if err := c.cfg.checkAdmitted(n.session.Remote()); err != nil {
			return nil, err
		}
	}
	return shared(n.offered, theirs.Caps), nil
}

// enter gives n a slot and lets it replace other connections to its node, if admit permits that.
func (c *core) enter(ctx context.Context, n *conn, theirs Hello) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mustDisplaceLocked(n) {
		n.unused = c.surveyLocked()
		defer func() { n.unused = nil }()
	}
	old, err := c.admit(n, theirs)
	for err == errCrossing {
		if !c.waitLocked(ctx, old.claimed.Add(crossingTime)) {
			return DiscAlreadyConnected
		}
		old, err = c.admit(n, theirs)
	}
	if err != nil {
		return err
	}
	c.occupyLocked(n)
	reason := DiscAlreadyConnected
	if old != nil && old.stage != greeting && theirs.Epoch > old.epoch {
		reason = DiscSuperseded
	}
	if o := c.beside(n); o != nil && o.stage != greeting && theirs.Epoch > o.epoch {
		c.removeReplacedLocked(o, DiscSuperseded)
		c.closeReplaced(o, DiscSuperseded)
	}
	n.epoch, n.stage = theirs.Epoch, opening
	c.setConnLocked(n, reason)
	switch {
	case old == nil || old == n:
	case old.relayed && old.peer != nil && old.peer.closing == nil && reason == DiscAlreadyConnected:
		c.retireLocked(old.peer, n)
	default:
		c.closeReplaced(old, reason)
	}
	return nil
}

// A verifier is a Session that can test its path at once, and closes itself if that has failed.
type verifier interface {
	Verify(ctx context.Context) error
}

// displaceAge is how much older than a connection a session may be, although the peer has dialled the connection
// before it knew of the session.
const displaceAge = time.Second

// displace is called when a connection that was accepted at the given time would be rejected as a duplicate. A node
// dials only if it has no session, so the one here has probably lost its path. displace verifies it, and reports
// whether it has closed. Otherwise the node would be locked out until the timeout, which is 30 s over RLPx.
func (c *core) displace(ctx context.Context, id node.ID, epoch uint64, accepted time.Time) (closed bool) {
	var older []Session
	c.mu.Lock()
	for _, o := range []*conn{c.conns[id], c.relayed[id]} {
		// A check such as that of kith doctor has another epoch, and says nothing about the session.
		if o != nil && o.stage == open && o.epoch == epoch && accepted.Sub(o.peer.since) > displaceAge {
			older = append(older, o.session)
		}
	}
	c.mu.Unlock()
	for _, s := range older {
		if v, ok := s.(verifier); ok && v.Verify(ctx) != nil {
			closed = true
		}
	}
	return closed && ctx.Err() == nil
}

// checkAdmitted returns the error of Server.Admit, with a DiscReason.
func (c *config) checkAdmitted(id node.ID) error {
	if c.Admit == nil || c.isRelay(id) {
		return nil
	}
	err := c.Admit(id)
	if _, hasReason := errors.AsType[DiscReason](err); err == nil || hasReason {
		return err
	}
	return fmt.Errorf("%w: %w", DiscRefused, err)
}

// waitLocked unlocks mu until conns changes or the time has come. It returns false if ctx is
// cancelled.
func (c *core) waitLocked(ctx context.Context, until time.Time) bool {
	changed, timer := c.changed, time.NewTimer(time.Until(until))
	defer timer.Stop()
	c.mu.Unlock()
	defer c.mu.Lock()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// admit returns the reason to reject a new connection whose hello has arrived, and the connection
// that it would replace. The caller holds mu.
//
// Both sides must keep the same one of two connections between them:
//   - After a restart of the node, the connection of the later generation stays.
//   - In the same generation, if each side has dialled, the one dialled by the smaller id stays.
//   - If one side has dialled twice, the second stays: that side sends a hello only without another
//     connection, so the first is closed there.
//
// These rules apply separately to direct and to relayed connections. For those between the two see
// compareBeside.
//
// Over RLPx, which has no generations, the first one that both sides have accepted stays, because other
// implementations keep that one and reject the second; see errCrossing.
//
// While this node dials a false address of a node with a larger ID, it rejects the real node as already connected, for
// up to 5 s. If the false address knows this node's key and answers first, the dial fails.
func (c *core) admit(n *conn, theirs Hello) (old *conn, err error) {
	id := n.session.Remote()
	switch {
	case c.closing:
		return nil, DiscQuitting
	case n.aborted != nil:
		return nil, n.aborted
	case id == c.local.ID():
		return nil, DiscSelf
	case c.cfg.isUseless(n, theirs.Caps):
		return nil, fmt.Errorf("%w; offered: %s", DiscUselessPeer, capText(theirs.Caps))
	}
	if err := compareBeside(n, c.beside(n), theirs.Epoch); err != nil {
		return nil, err
	}
	old = c.sameKind(n)[id]
	if old != nil && old != n && !old.ending() && !old.closingRLPx() {
		if err := c.compare(n, old, theirs.Epoch); err != nil {
			return old, err
		}
	}
	return old, c.takeSlotLocked(id, n)
}

// compare returns nil if n replaces old, a live connection to the same node, or else why not.
func (c *core) compare(n, old *conn, epoch uint64) error {
	if old.stage != greeting && epoch != old.epoch {
		if epoch > old.epoch {
			return nil
		}
		if epoch == 0 { // not an earlier generation, which would be worth a warning, but a check such as that of kith doctor
			return DiscAlreadyConnected
		}
		return DiscSuperseded
	}
	self := c.local.ID()
	a, b := n.dialledBy(self), old.dialledBy(self)
	first := n.inbound != old.inbound && bytes.Compare(a[:], b[:]) < 0
	switch {
	case c.isUnanswered(old), n.moves == old:
		return nil
	case old.relayed && old.stage == open && time.Since(old.peer.since) >= crossingTime:
		return nil // the peer has noticed first that the relay has failed
	case epoch != 0 && (first || (n.inbound && old.inbound)):
		return nil
	case epoch == 0 && first && n.inbound && time.Since(old.claimed) < crossingTime:
		return errCrossing
	}
	return DiscAlreadyConnected
}

// isUnanswered reports whether our hello has had no reply for a whole DialTimeout. The connection may have lost its
// path, so it must not keep a newer one out.
func (c *core) isUnanswered(n *conn) bool {
	return n.stage == greeting && !n.claimed.IsZero() && time.Since(n.claimed) >= c.cfg.DialTimeout
}

// errCrossing means that both sides have dialled over RLPx, and that the peer may still reject our
// connection. The node with the larger id must then wait before it answers the other hello:
//   - A Kith node with the smaller id rejects our connection, and we accept its own.
//   - Other implementations accept the first hello that reaches them, which can only be the one
//     that we have sent, and we reject their connection.
var errCrossing = errors.New("crossing dials")

// crossingTime is how long after our hello the peer may reject it. That takes a round trip.
const crossingTime = 2 * time.Second

// claim adds a dialled connection if its node has none of its kind. Only then may our hello be
// sent, and the accepting side replies only after it has decided. So a session that both sides have
// accepted is never closed because of a dial in the other direction.
func (c *core) claim(n *conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.sameKind(n)[n.session.Remote()]; old != nil && !old.ending() {
		if !c.isUnanswered(old) {
			return false
		}
		c.closeReplaced(old, DiscAlreadyConnected)
	}
	if d := c.beside(n); n.relayed && d != nil && d.stage != greeting {
		return false
	}
	n.claimed = time.Now()
	c.setConnLocked(n, nil)
	return true
}

// setConnLocked makes n the connection to its node.
func (c *core) setConnLocked(n *conn, reason error) {
	if old := c.sameKind(n)[n.session.Remote()]; old != nil && old != n {
		c.removeReplacedLocked(old, reason)
	}
	c.sameKind(n)[n.session.Remote()] = n
	c.connsChangedLocked()
}

// removeReplacedLocked removes a connection and sends the PeerDown event of its peer, so that this
// precedes the PeerUp of the new one.
func (c *core) removeReplacedLocked(old *conn, reason error) {
	delete(c.sameKind(old), old.session.Remote())
	if old.peer == nil {
		return
	}
	if err := old.session.Err(); err != nil {
		reason = err
	} else if old.peer.closing != nil {
		reason = old.peer.closing
	}
	c.events.Send(Event{Kind: PeerDown, Peer: old.peer, Err: reason})
}

// closeReplaced closes a connection that another has replaced. It does not wait.
func (c *core) closeReplaced(old *conn, reason DiscReason) {
	c.loops.Go(c.closerLocked(old, reason))
}

// closerLocked returns a function that closes a connection and waits for that. The caller must run it. From now
// on, the connection is neither leased nor opened.
func (c *core) closerLocked(n *conn, reason error) func() {
	p := n.peer
	if p == nil {
		n.aborted = reason
		return func() { n.session.Close(reason) }
	}
	p.linger.abort()
	if p.closing != nil {
		return func() { <-p.done }
	}
	p.closing = newDisconnectError(reason)
	return func() { c.closePeer(p, reason) }
}

// removeConn removes a connection that did not become a peer.
func (c *core) removeConn(n *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.vacateLocked(n.session.Remote(), n)
	if c.sameKind(n)[n.session.Remote()] == n {
		delete(c.sameKind(n), n.session.Remote())
		c.connsChangedLocked()
	}
}

// connsChangedLocked wakes the goroutines that wait for a change of conns, and fills free slots.
func (c *core) connsChangedLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
	c.runPlanLocked()
}

func (c *config) permitted(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("") // a Prefix never contains an address with a zone
	return len(c.NetRestrict) == 0 || slices.ContainsFunc(c.NetRestrict, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// removeRestricted removes the addresses that NetRestrict excludes, and returns ErrRestricted if
// none is left. It keeps names, which the transport resolves.
func (c *core) removeRestricted(n *node.Node) (*node.Node, error) {
	hosts := slices.DeleteFunc(slices.Clone(n.Hosts), func(h string) bool {
		ap, err := netip.ParseAddrPort(h)
		return err == nil && !c.cfg.permitted(ap.Addr())
	})
	switch {
	case len(hosts) == len(n.Hosts):
		return n, nil
	case len(hosts) == 0:
		c.countRestricted()
		return nil, ErrRestricted
	}
	m := *n
	m.Hosts = hosts
	return &m, nil
}

func (c *core) countRestricted() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count.restricted++
}

func capText(caps []Cap) string {
	if len(caps) == 0 {
		return "none"
	}
	texts := make([]string, len(caps))
	for i, c := range caps {
		texts[i] = c.String()
	}
	return safetext.Line(strings.Join(texts, " "), 128)
}
