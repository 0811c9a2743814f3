package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"kith/gossip"
	"kith/internal/operr"
	"kith/node"
	"kith/port"
)

// A Service calls the members that offer a port with its name, this node included. They are its providers. It
// keeps one connection to each, and is safe for concurrent use. The methods differ in which providers they call:
//
//   - any: [Service.Request], [Service.Send], [Service.Dial]
//   - all: [Service.RequestAll], [Service.SendAll]
//   - the owner of a key: [Service.RequestKey], [Service.Owners]
//   - one by name: [Service.RequestTo]
//
// A call to any provider goes to the member with the fewest calls of this Service in progress. Members that are
// not alive are skipped, and for a moment those that have just rejected a call because they are busy, draining
// or unreachable. A call that certainly did not run is repeated elsewhere; port.NotRun reports whether a failed
// one may be repeated. Such a call does not wait until the node has joined; see [Node.AwaitJoin].
//
// A member whose handler fails at once has no calls in progress, and would attract them all. So failures in a
// row count as calls in progress, until a call succeeds. Such a member is tried again at least every 4 seconds.
type Service struct {
	node *Node
	name string

	mu        sync.Mutex      // protects the fields below; never held while waiting
	providers []*provider     // of members that are alive or suspect, sorted by name, id and port
	changed   <-chan struct{} // closed when providers and joined are out of date; nil before the first use
	joined    bool            // see Node.Joined
	next      int             // where to begin the search, so that idle members take turns
	unused    []*port.Client  // to be closed by unlock
}

// A provider is a port of a member with the name of the service.
type provider struct {
	ref    node.Ref
	member string
	hash   uint64 // of member, see score
	port   gossip.Port

	suspect bool
	foundAs string       // a text for which Node.Find has returned this member since the last change, or empty
	client  *port.Client // nil: none yet
	running int          // calls
	calls   uint64       // in total
	skip    time.Time    // until then other members are preferred
	failed  int          // calls whose handler has failed, since the last successful one
	probe   time.Time    // until then the failures count as load
	idle    *time.Timer  // closes the client
	gone    bool         // no longer in providers
}

const (
	// skipFor is how long a member that has rejected a call is skipped. A queue of short calls is
	// shorter by then, and a node that restarts is noticed by the gossip.
	skipFor = 250 * time.Millisecond
	// maxProbeWait limits the time between two calls to a member whose handler fails. It begins at skipFor and
	// doubles with each failure, so a broken member costs a caller one call in this time.
	maxProbeWait = 4 * time.Second
	// maxFailed keeps the load of a provider within 32 bits.
	maxFailed = 24
	// clientIdle is how long the session with a member stays open for the next call.
	clientIdle = time.Minute
)

// load is the number of calls in progress, plus a penalty that doubles with each failure in a row. One failure
// weighs as much as one call, so errors that are part of an application's answers hardly disturb the balance.
// Eleven outweigh a thousand callers.
func (p *provider) load(now time.Time) int {
	if p.failed == 0 || !now.Before(p.probe) {
		return p.running
	}
	return p.running + 1<<(p.failed-1)
}

// preferTo reports whether p should get the next call instead of q.
func (p *provider) preferTo(q *provider, now time.Time) bool {
	if skipped := now.Before(q.skip); skipped != now.Before(p.skip) {
		return skipped
	}
	return p.load(now) < q.load(now)
}

func (p *provider) delayProbe(now time.Time) {
	p.probe = now.Add(min(skipFor<<(p.failed-1), maxProbeWait))
}

// ErrNoProvider means that no living member offers the service with the right mode.
var ErrNoProvider = fmt.Errorf("no member offers it: %w", port.ErrNoPort)

// Service returns the service with this name. It is the same one for each call, so that all callers
// share its view of the members.
func (n *Node) Service(name string) *Service {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.services[name]
	if s == nil {
		s = &Service{node: n, name: name}
		if n.services == nil {
			n.services = make(map[string]*Service)
		}
		n.services[name] = s
	}
	return s
}

// Services returns the services that this node has used, sorted by name.
func (n *Node) Services() []*Service {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.SortedFunc(maps.Values(n.services), func(a, b *Service) int { return cmp.Compare(a.name, b.name) })
}

// Name returns the name of the service.
func (s *Service) Name() string { return s.name }

// Request sends a request to one of the members and returns its reply.
func (s *Service) Request(ctx context.Context, data []byte) (reply []byte, err error) {
	return s.RequestIndex(ctx, 0, data)
}

// RequestIndex is like Request and sets the Index of the port.Message.
func (s *Service) RequestIndex(ctx context.Context, index uint32, data []byte) (reply []byte, err error) {
	err = s.call(ctx, port.Request, s.withClient(ctx, func(c *port.Client) error {
		reply, err = c.RequestIndex(ctx, index, data)
		return err
	}))
	return reply, err
}

// Send sends a message to one of the members. It returns when the message is on its way.
func (s *Service) Send(ctx context.Context, data []byte) error {
	return s.call(ctx, port.Send, s.send(ctx, data))
}

// Dial opens a connection to one of the members, which take turns. If a member rejects it, for example
// because the server behind a port of [Node.ListenDeferred] is down, Dial tries the next one. The connection is
// a *port.Conn and the error a *net.OpError, as those of [Node.Dial].
func (s *Service) Dial(ctx context.Context) (conn net.Conn, err error) {
	err = s.call(ctx, port.Stream, func(p *provider) (err error) {
		conn, err = s.node.dial(ctx, net.JoinHostPort(p.ref.String(), strconv.Itoa(int(p.port.Number))))
		if err != nil {
			return notRun("", operr.Cause(err))
		}
		return nil
	})
	if err != nil {
		return nil, dialError("@"+s.name, err)
	}
	return conn, nil
}

// failed names the service in the error of a call.
func (s *Service) failed(err error) error {
	return &operr.Error{Op: fmt.Sprintf("cluster: service %q", s.name), Err: err, Repeatable: port.NotRun(err)}
}

// withClient lets call use a function that needs the Client of a provider.
func (s *Service) withClient(ctx context.Context, f func(*port.Client) error) func(*provider) error {
	return func(p *provider) error {
		c, err := s.connect(ctx, p)
		if err != nil {
			return err
		}
		return f(c)
	}
}

// A Provider is a port that a Service uses.
type Provider struct {
	Member node.Ref
	Name   string // of the member
	Port   uint16
	Calls  uint64 // that this node has made to it through the Service
}

// Providers returns the ports that offer the service now, sorted by the name of the member. Those of suspect
// members are left out.
func (s *Service) Providers() []Provider {
	s.mu.Lock()
	defer s.unlock()
	s.refreshLocked()
	all := make([]Provider, 0, len(s.providers))
	for _, p := range s.providers {
		if !p.suspect {
			all = append(all, p.describe())
		}
	}
	return all
}

// describe needs the lock of the Service.
func (p *provider) describe() Provider { return Provider{p.ref, p.member, p.port.Number, p.calls} }

func (p *provider) takes(mode port.Mode) bool { return port.Mode(p.port.Mode) == mode }

// call calls f with one member after the other, until the call may have run.
func (s *Service) call(ctx context.Context, mode port.Mode, f func(*provider) error) error {
	if _, err := s.node.running(); err != nil {
		return err
	}
	return s.failOver(ctx, mode, func(tried []*provider) *provider { return s.choose(mode, tried) }, port.NotRun, f)
}

// failOver calls f with the providers that choose returns, until it succeeds or fails with an error that
// tryNext rejects. choose begins the call, and returns nil if all providers have been tried.
func (s *Service) failOver(
	ctx context.Context, mode port.Mode, choose func(tried []*provider) *provider, tryNext func(error) bool, f func(*provider) error,
) error {
	var tried []*provider
	var failed error
	for {
		p := choose(tried)
		if p == nil && failed == nil {
			return s.failed(s.noProvider(mode))
		} else if p == nil {
			return s.failed(failed)
		}
		err := s.attempt(p, f)
		if err == nil {
			return nil
		}
		if !tryNext(err) || ctx.Err() != nil {
			return s.failed(err)
		}
		tried, failed = append(tried, p), err
	}
}

// attempt makes a call that beginLocked has counted. The error names the provider.
func (s *Service) attempt(p *provider, f func(*provider) error) error {
	err := f(p)
	s.done(p, err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, port.ErrClosed) && !port.NotRun(err):
		return operr.Rename(fmt.Sprintf("the call may have run on %q", p.member), err)
	}
	return operr.Rename(fmt.Sprintf("port %d of %q", p.port.Number, p.member), err)
}

// noProvider returns ErrNoProvider, with the mode of a port that has the name but takes other calls, or with the
// reason why this node knows no members.
func (s *Service) noProvider(mode port.Mode) error {
	s.mu.Lock()
	defer s.unlock()
	for _, p := range s.providers {
		if !p.takes(mode) {
			return fmt.Errorf("%w of mode %v; port %d of %q has mode %v", ErrNoProvider, mode, p.port.Number, p.member, port.Mode(p.port.Mode))
		}
	}
	if why := s.node.JoinErr(); why != nil {
		return fmt.Errorf("%w; this node has not joined: %v", ErrNoProvider, why)
	}
	return ErrNoProvider
}

// unlock also closes the clients that are no longer used. That may wait, so it comes last.
func (s *Service) unlock() {
	unused := s.unused
	s.unused = nil
	s.mu.Unlock()
	for _, c := range unused {
		c.Close()
	}
}

// choose returns the provider for the next call, or nil if all have been tried.
func (s *Service) choose(mode port.Mode, tried []*provider) (best *provider) {
	s.mu.Lock()
	defer s.unlock()
	now := time.Now()
	s.refreshLocked()
	for i := range s.providers {
		p := s.providers[(s.next+i)%len(s.providers)]
		if p.suspect || !p.takes(mode) || slices.Contains(tried, p) {
			continue
		}
		if best == nil || p.preferTo(best, now) {
			best = p
		}
	}
	if best != nil {
		s.next++
		best.beginLocked()
		if best.failed > 0 { // one call is enough to find out whether it has recovered
			best.delayProbe(now)
		}
	}
	return best
}

// beginLocked counts a call, which keeps the client open until Service.done.
func (p *provider) beginLocked() {
	p.running++
	p.calls++
	if p.idle != nil {
		p.idle.Stop()
	}
}

// refreshLocked compares the providers with the members, if those have changed.
func (s *Service) refreshLocked() {
	if s.changed != nil {
		select {
		case <-s.changed:
		default:
			return
		}
	}
	if c := s.node.latest(); c != nil {
		s.changed, s.joined = c.gossip.Changed(), c.gossip.Joined() // first, so that no change is missed
		s.updateLocked(c.gossip.Members())
	}
}

// updateLocked keeps the providers that are still there, with their clients and counters.
func (s *Service) updateLocked(members []gossip.Member) {
	type key struct {
		node.Ref
		gossip.Port
		member string
	}
	before := make(map[key]*provider, len(s.providers))
	for _, p := range s.providers {
		before[key{p.ref, p.port, p.member}] = p
	}
	s.providers = nil
	for i := range members {
		m := &members[i]
		for _, q := range m.Ports {
			if q.Name != s.name || m.State != gossip.Alive && m.State != gossip.Suspect {
				continue
			}
			k := key{m.Ref(), q, m.Name}
			p := before[k]
			if delete(before, k); p == nil {
				p = &provider{ref: m.Ref(), member: m.Name, hash: hashText(m.Name), port: q}
			}
			p.suspect, p.foundAs = m.State == gossip.Suspect, ""
			s.providers = append(s.providers, p)
		}
	}
	for _, p := range before {
		p.gone = true
		s.closeIfIdleLocked(p)
	}
}

// connect returns the client of a provider. If two calls make one, the second is closed.
func (s *Service) connect(ctx context.Context, p *provider) (*port.Client, error) {
	s.mu.Lock()
	c := p.client
	s.mu.Unlock()
	if c != nil {
		return c, nil
	}
	c, err := s.node.Connect(ctx, p.ref, p.port.Number)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	if p.client == nil {
		p.client = c
		s.mu.Unlock()
		return c, nil
	}
	first := p.client
	s.unused = append(s.unused, c)
	s.unlock()
	return first, nil
}

// done records the end of a call.
func (s *Service) done(p *provider, err error) {
	s.mu.Lock()
	defer s.unlock()
	p.running--
	if err == nil {
		p.failed = 0
	} else {
		s.noteFailureLocked(p, err, time.Now())
	}
	switch {
	case p.running > 0 || p.client == nil:
	case p.gone:
		s.closeIfIdleLocked(p)
	case p.idle == nil:
		p.idle = time.AfterFunc(clientIdle, func() {
			s.mu.Lock()
			defer s.unlock()
			s.closeIfIdleLocked(p)
		})
	default:
		p.idle.Reset(clientIdle)
	}
}

func (s *Service) noteFailureLocked(p *provider, err error, now time.Time) {
	if port.NotRun(err) {
		p.calls--
		p.skip = now.Add(skipFor)
	}
	if _, ok := errors.AsType[*port.RemoteError](err); ok {
		p.failed = min(p.failed+1, maxFailed)
		p.delayProbe(now)
	}
}

// closeIfIdleLocked lets unlock close the client of p, unless calls use it.
func (s *Service) closeIfIdleLocked(p *provider) {
	if p.running > 0 || p.client == nil {
		return
	}
	if p.idle != nil {
		p.idle.Stop()
	}
	s.unused = append(s.unused, p.client)
	p.client = nil
}
