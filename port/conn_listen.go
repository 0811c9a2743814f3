package port

import (
	"fmt"
	"net"
	"strings"
	"sync"

	"kith/internal/access"
	"kith/internal/bdp"
	"kith/internal/ring"
	"kith/internal/safetext"
	"kith/p2p"
)

// Listen offers a port of mode [Stream], which accepts connections. The number and the name are those
// of Handle. What Accept returns is a [*Conn]. When the listener is closed, open connections continue,
// and those that were not accepted yet are reset.
func (m *Mux) Listen(number uint16, name string) (net.Listener, error) {
	return m.listen(number, name, false, nil)
}

// ListenDeferred is Listen for a proxy, which first has to reach the service behind it. The peer's Dial
// returns only when the accepted connection is first read, written or closed. After [Conn.Fail] or a reset
// before that, Dial fails, so that the peer can safely try another node.
//
// The proxy must close each connection when the service has taken all data, and reset it otherwise, because
// the peer may wait for that in [Conn.Wait].
func (m *Mux) ListenDeferred(number uint16, name string) (net.Listener, error) {
	return m.listen(number, name, true, nil)
}

// ListenDeferredFor is ListenDeferred for a port with a rule of its own, which applies from the first connection on.
// The rule belongs to the listener and its connections, so it has no effect on a later port with the same number.
func (m *Mux) ListenDeferredFor(number uint16, name string, r Rule) (net.Listener, error) {
	m.setUp()
	if err := access.CheckNames(r.Names...); err != nil {
		return nil, fmt.Errorf("port: listen %d: %w", number, err)
	}
	return m.listen(number, name, true, &r)
}

func (m *Mux) listen(number uint16, name string, deferred bool, own *Rule) (net.Listener, error) {
	m.setUp()
	if err := checkPort(number, name); err != nil {
		return nil, fmt.Errorf("port: listen %d: %w", number, err)
	}
	m.resumer() // from now on, it answers for connections that this node does not have
	ln := &listener{svc: &service{mux: m, number: number, name: name, mode: Stream}, deferred: deferred}
	if own != nil {
		ln.svc.rule = m.rules.Rules().Listener(number, own.Names, own.Override)
		ln.admit = own.Admit
	}
	ln.arrived.L = &ln.mu
	ln.svc.listener = ln
	if err := m.addService(ln.svc); err != nil {
		return nil, fmt.Errorf("port: listen %d %q: %w", number, name, err)
	}
	return ln, nil
}

// A listener has the connections of a port that are not accepted yet.
type listener struct {
	svc      *service
	admit    func(*p2p.Peer) bool // see Rule.Admit; may be nil
	deferred bool

	mu      sync.Mutex // protects the fields below; taken before link.mu
	arrived sync.Cond
	queue   ring.Queue[*Conn]
	closed  bool
}

// maxBacklog limits the connections that wait for Accept, as the backlog of a TCP socket does.
const maxBacklog = 1024

var backlogFull = fmt.Sprintf("%d connections wait until the port accepts them", maxBacklog)

// add queues a connection and sends the frame that accepts it, or returns the reason to reject it.
func (ln *listener) add(c *Conn, opened *frame) (why code, text string) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	switch {
	case ln.closed:
		return codeNoPort, ""
	case ln.queue.Len() >= maxBacklog:
		ln.svc.busy.Add(1)
		return codeBusy, backlogFull
	}
	if !ln.deferred {
		c.sendOpened(opened) // before Accept returns c, which may write at once
	}
	ln.queue.Push(c)
	ln.svc.calls.Add(1)
	ln.arrived.Signal()
	return 0, ""
}

// Accept waits for a connection.
func (ln *listener) Accept() (net.Conn, error) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	for ln.queue.Len() == 0 {
		if ln.closed {
			return nil, ErrClosed
		}
		ln.arrived.Wait()
	}
	return ln.queue.Pop(), nil
}

// Close removes the port.
func (ln *listener) Close() error {
	if !ln.svc.mux.removeService(ln.svc) {
		return ErrClosed
	}
	return nil
}

// Addr returns an [Addr].
func (ln *listener) Addr() net.Addr { return Addr{Node: ln.svc.mux.Self, Port: ln.svc.number} }

// end makes Accept fail and resets the connections that wait for it.
func (ln *listener) end() {
	ln.mu.Lock()
	ln.closed = true
	var waiting []*Conn
	for ln.queue.Len() > 0 {
		waiting = append(waiting, ln.queue.Pop())
	}
	ln.arrived.Broadcast()
	ln.mu.Unlock()
	for _, c := range waiting {
		c.Reset()
	}
}

func (ln *listener) waiting() int {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	return ln.queue.Len()
}

// A quota is what one peer uses for connections on all its sessions. It outlives them while this node
// has not closed the connections, so that a peer cannot get a new one by reconnecting.
type quota struct {
	links   int        // protected by Mux.mu
	conns   int        // accepted and not released; protected by Mux.mu
	endless int        // of conns, those with datagrams; protected by Mux.mu
	windows bdp.Budget // of connBudget
}

func (m *Mux) takeQuotaLocked(l *link) {
	q := m.quotas[l.peer.ID]
	if q == nil {
		q = new(quota)
		q.windows.Size = connBudget
		m.quotas[l.peer.ID] = q
	}
	q.links++
	l.quota = q
}

func (m *Mux) returnQuotaLocked(l *link) {
	l.quota.links--
	m.dropQuotaLocked(l)
}

func (m *Mux) dropQuotaLocked(l *link) {
	if q := l.quota; q.links+q.conns == 0 && m.quotas[l.peer.ID] == q {
		delete(m.quotas, l.peer.ID)
	}
}

// connBegins counts a connection of the peer, or returns false if it has too many.
func (m *Mux) connBegins(l *link) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.quota.conns >= maxConns {
		return false
	}
	l.quota.conns++
	return true
}

func (m *Mux) connIsEndless(l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l.quota.endless++
}

func (m *Mux) connEnded(l *link, isEndless bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if isEndless {
		l.quota.endless--
	}
	l.quota.conns--
	m.dropQuotaLocked(l)
}

// openConns returns the number of accepted connections that the application has not closed or the peer
// has not left, without those that carry datagrams.
func (m *Mux) openConns() (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, q := range m.quotas {
		n += q.conns - q.endless
	}
	return n
}

var tooManyConns = fmt.Sprintf("%d connections are open", maxConns)

// onOpen handles an open frame for the port.
func (ln *listener) onOpen(l *link, f *frame) {
	svc := ln.svc
	if parseWantedName(f.body).check(svc.name) != nil {
		l.sendClose(f.id, codeNoPort, 0, "")
		return
	}
	if !l.mux.connBegins(l) {
		svc.busy.Add(1)
		svc.logRefusal(l, tooManyConns)
		l.sendClose(f.id, codeBusy, 0, tooManyConns)
		return
	}
	svc.callers.count(l)
	c := newConn(l, svc.number, false)
	c.svc = svc
	svc.conns.Add(1)
	cs := c.stream.Load()
	cs.id, cs.queue.credit = f.id, credit(f.window)
	opened := &frame{
		kind: kindOpened, id: f.id, mode: Stream, window: uint32(cs.window.Size()), max: c.acceptResumption(f.body) << timeoutShift,
		detail: l.mux.Self.Generation, body: []byte(svc.name),
	}
	if ln.deferred {
		opened.max |= promisesClose
		c.opened = opened
	}
	if err := l.addAccepted(cs); err != nil {
		c.reset(err)
		c.release()
		return
	}
	why, text := ln.add(c, opened)
	if why == 0 {
		cs.checkAccess() // SetAllow may have missed the new connection
		return
	}
	if why == codeBusy {
		svc.logRefusal(l, text)
	}
	c.reject(why, text)
	c.release()
}

func (l *link) addAccepted(cs *connStream) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.accepted[cs.id] = cs
	}
	return l.err
}

// sendOpened lets the peer's Dial succeed, unless the peer has left.
func (c *Conn) sendOpened(opened *frame) {
	c.mu.Lock()
	l, awaited := c.link(), c.state == connOpening
	if awaited {
		c.state = connOpen
		c.recordAcceptedLocked()
	}
	c.mu.Unlock()
	if awaited {
		c.svc.countSuccess()
		l.sendControl(opened)
	}
}

// confirm lets the Dial of a deferred connection succeed, unless it has been rejected.
func (c *Conn) confirm() {
	if c.opened != nil {
		c.decided.Do(func() { c.sendOpened(c.opened) })
	}
}

// refuse makes the Dial of a deferred connection fail, unless it has been confirmed.
func (c *Conn) refuse(why code, text string) {
	if c.opened == nil {
		return
	}
	c.decided.Do(func() {
		if why == codeBusy { // the peer's error begins with the word
			text = strings.TrimPrefix(text, ErrBusy.Error()+": ")
		}
		if !c.finished() {
			c.link().recordRefusal(c.svc, text)
			c.reject(why, safetext.Shorten(text, maxErrorText))
		}
	})
}

// reject finishes an accepted connection without waiting for its bytes or for the peer's answer.
func (c *Conn) reject(why code, text string) {
	cs := c.stream.Load()
	cs.link.sendClose(cs.id, why, 0, text)
	c.finish(errPeerReset, errPeerClosed)
}

// onLeave answers the opener of a connection with resumption, which keeps its bytes until then.
func (cs *connStream) onLeave() {
	c := cs.conn
	c.mu.Lock()
	current, awaited := c.stream.Load() == cs, c.resume != nil && !cs.lastSent.Load()
	c.mu.Unlock()
	switch {
	case current && awaited:
		c.reject(codeClosed, "")
	case current:
		c.finish(errPeerReset, errPeerClosed)
	}
}
