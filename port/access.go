package port

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"kith/internal/wildcard"
	"kith/p2p"
)

// callerEvery is how often the name of a peer is looked up, because its certificate may be renewed
// with another name.
const callerEvery = 10 * time.Second

// SetAllow admits to a port only the callers whose certificates have one of the names. In a name, *
// stands for any characters, and upper and lower case are the same. Without names the port accepts
// no caller, with "*" every one. The names for number 0 apply to all ports that have none of their
// own; before the first call for a port or for 0, a port accepts every caller. This node itself is
// always admitted. A call for the number of a listener with [Rule.Override] replaces its names.
//
// SetAllow takes effect at once, also for callers that have the port open: their next calls fail
// with ErrNotAllowed, and their connections are reset. Handlers that are running finish, and the
// caller gets the reply. If a peer renews its certificate with another name, the new name counts
// within 10 seconds.
func (m *Mux) SetAllow(number uint16, names []string) {
	m.setUp()
	m.mu.Lock()
	m.allowed[number] = newRule(names)
	links := m.linksLocked()
	m.mu.Unlock()
	for _, l := range links {
		l.closeRefused()
	}
	if r := m.resuming.Load(); r != nil {
		r.checkAccess()
	}
}

// A Rule restricts the callers of one listener; see [Mux.ListenDeferredFor].
type Rule struct {
	// Names are those of the admitted callers, in the form of [Mux.SetAllow].
	Names []string
	// Override applies Names instead of what SetAllow has set so far, until it is called for this number again.
	// Otherwise a caller must be admitted by both.
	Override bool
}

// A rule has the names that a port admits. It is never modified, and nil admits every caller.
type rule struct {
	names    []string
	override bool // see Rule
}

func newRule(names []string) *rule { return &rule{names: slices.Clone(names)} }

func (r *rule) admits(caller string) bool {
	return r == nil || slices.ContainsFunc(r.names, func(pattern string) bool { return wildcard.Match(pattern, caller) })
}

// admits reports whether a port admits a caller, also after it was removed, because its connections may continue.
func (m *Mux) admits(s *service, caller string) bool {
	m.mu.Lock()
	byNumber := m.allowed[s.number]
	general := cmp.Or(byNumber, m.allowed[0])
	m.mu.Unlock()
	switch {
	case s.rule == nil || !s.rule.override:
		return general.admits(caller) && s.rule.admits(caller)
	case s.overridden == byNumber:
		return s.rule.admits(caller)
	}
	return general.admits(caller)
}

// refuses reports whether the peer may not call s.
func (l *link) refuses(s *service) bool { return !l.own && !l.mux.admits(s, l.callerName()) }

// refusesNumber is refuses for a port that need not exist.
func (l *link) refusesNumber(number uint16) bool {
	return l.refuses(cmp.Or(l.mux.service(number), &service{number: number}))
}

func (l *link) callerName() string {
	if name := l.caller.Load(); name != nil {
		return *name
	}
	return ""
}

// findCaller looks up the name of the peer, nil for this node itself. It reports whether the name
// has changed.
func (l *link) findCaller(peer *p2p.Peer) (changed bool) {
	if l.mux.CallerName == nil {
		return false
	}
	name := l.mux.CallerName(peer)
	changed = name != l.callerName()
	if changed {
		l.caller.Store(&name)
	}
	return changed
}

// closeRefused closes the streams that the peer may no longer use.
func (l *link) closeRefused() {
	for _, st := range l.openStreams() {
		if l.refuses(st.svc) {
			l.closeStream(st, codeNotAllowed, 0, l.refusal())
			st.closed.Store(uint32(codeNotAllowed)) // a stream that was closed for another reason still takes messages
		}
	}
	for _, c := range l.conns() {
		c.checkAccess()
	}
}

// refuseAssembled answers a request whose caller has lost its access since the first fragment.
func (l *link) refuseAssembled(c *serverCall) {
	c.state.Store(serverAnswered)
	c.recycleRequest()
	c.releaseBudget()
	c.freeSlot()
	l.mux.countRefused(c.stream.svc)
	l.refuseRequest(c.id, codeNotAllowed, 0, l.refusal())
}

func (m *Mux) countRefused(s *service) {
	m.refused.Add(1)
	s.refused.Add(1)
}

// refusal is the text for a caller that is not admitted.
func (l *link) refusal() string {
	if name := l.callerName(); name != "" {
		return fmt.Sprintf("the port does not admit %q", name)
	}
	return "the port admits only callers whose certificates have certain names"
}
