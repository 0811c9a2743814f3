//go:build !nosecp256k1

package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/kithgrpc"
	"kith/port"
)

const (
	requestPort = 1 + iota
	messagePort
	backlogPort
	unreliablePort
	transferPort
)

// callPorts are offered by every process.
var callPorts = []port.Port{
	{Number: requestPort, Name: "requests", Mode: port.Request},
	{Number: messagePort, Name: "messages", Mode: port.Send},
	{Number: backlogPort, Name: "backlog", Mode: port.Send},
	{Number: unreliablePort, Name: "unreliable", Mode: port.Unreliable},
}

// A callMethod is a way to send requests or one-way messages.
type callMethod struct {
	target callTarget
	port   uint16 // if it is set, call needs callSource.client
	grpc   bool   // call needs callSource.stub
	oneWay bool
	call   func(s *callSource, ctx context.Context, c *callRecord, data []byte) error
}

type callTarget int

const (
	oneProvider callTarget = iota
	anyProvider
	keyOwner
	everyProvider
)

func (m callMethod) isReliableMessage() bool { return m.oneWay && m.port != unreliablePort }

func (m callMethod) isOrdered() bool { return m.isReliableMessage() && m.target == oneProvider }

func (m callMethod) workload(e workloadEnds) workload {
	return &callWorkload{workloadEnds: e, callMethod: m}
}

// A callWorkload makes calls with one method, and records what becomes of them.
type callWorkload struct {
	workloadEnds
	callMethod

	mu      sync.Mutex // protects the fields below, and the results in the records
	calls   []*callRecord
	started *callRecord // the call whose handler has started last
}

type callRecord struct {
	workload        *callWorkload
	id              uint64
	caller          *process
	size, replySize int
	takes           time.Duration // in the handler
	ignoresContext  bool          // the handler does
	timeout         time.Duration // below callTimeout, the caller may give up
	cancels         bool          // instead of setting that timeout as a deadline
	began           time.Duration

	ended   time.Duration
	err     error
	ranAt   []*process
	handled bool // a handler has returned
}

func (c *callRecord) String() string {
	return fmt.Sprintf("call %d of %v, %d bytes, %v to %v, ran at %v: %v", c.id, c.caller, c.size, c.began, c.ended, c.ranAt, c.err)
}

func (l *callWorkload) run(p *process, r *rand.Rand) {
	if p.member != l.from {
		return
	}
	s := &callSource{process: p}
	defer s.closeClient()
	if l.grpc {
		conn := must((&kithgrpc.Dialer{Node: p.node}).NewClient("rpc"))
		defer conn.Close()
		s.stub = pb.NewTestServiceClient(conn)
	}
	var calls sync.WaitGroup
	slowest := drawOne[time.Duration](r, 1, 20, 300) * time.Millisecond
	for p.pace(r) {
		c := l.drawCall(r, slowest)
		if l.isOrdered() || (l.port != 0 && s.client == nil) {
			l.perform(s, c)
		} else {
			calls.Go(func() { l.perform(s, c) })
		}
	}
	calls.Wait()
}

func (l *callWorkload) drawCall(r *rand.Rand, slowest time.Duration) *callRecord {
	c := &callRecord{
		size: drawSize(r), replySize: drawSize(r), takes: drawBelow(r, slowest),
		ignoresContext: r.IntN(2) == 0, timeout: callTimeout, cancels: r.IntN(2) == 0,
	}
	if l.port == unreliablePort {
		c.size %= 1000
	}
	if r.IntN(6) == 0 {
		c.timeout = drawBelow(r, slowest+4*l.plan.Delay)
		c.cancels = c.cancels || l.faultless() // a port rightly reports deadlines that it cannot meet
	}
	return c
}

// perform makes a call and records its result.
func (l *callWorkload) perform(s *callSource, c *callRecord) {
	c.workload, c.caller = l, s.process
	c.id = l.lastID.Add(1)
	c.began = l.now()
	l.operations.Store(c.id, c)
	err := l.within(c.timeout, "a call", func(ctx context.Context) error {
		if !c.cancels {
			return s.invoke(ctx, c)
		}
		patient, cancel := context.WithTimeout(context.Background(), callTimeout)
		defer cancel()
		context.AfterFunc(ctx, cancel)
		return s.invoke(patient, c)
	})
	_ = s.noteUnconfirmed(err) // check judges any other error
	l.mu.Lock()
	defer l.mu.Unlock()
	c.err, c.ended = err, l.now()
	l.calls = append(l.calls, c)
	l.trace("%v", c)
}

// A backlogWorkload keeps the handler of its one-way messages behind, so that every session ends with a backlog.
type backlogWorkload struct {
	callWorkload
	busyUntil time.Duration // when the handler will have finished; protected by mu
}

const (
	backlogLength = 8 * time.Second // longer than a session needs to fail
	backlogStep   = 500 * time.Millisecond
)

func newBacklogWorkload(e workloadEnds) workload {
	method := callMethod{port: backlogPort, oneWay: true, call: (*callSource).send}
	return &backlogWorkload{workloadEnds: e, callMethod: method}
}

func (l *backlogWorkload) run(p *process, _ *rand.Rand) {
	s := &callSource{process: p}
	defer s.closeClient()
	for p.member == l.from && p.pause(l.reserve()) {
		l.perform(s, &callRecord{takes: backlogStep, timeout: callTimeout})
	}
}

// reserve returns the time until the next message is due.
func (l *backlogWorkload) reserve() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busyUntil = max(l.busyUntil, l.now()) + backlogStep
	return l.busyUntil - backlogLength - l.now()
}

// check waits first, because the handler has no spare time in which it could catch up after an overload or a slow link.
func (l *backlogWorkload) check() {
	for _, e := range l.plan.events {
		if e.has(overloads) || e.name == congestionEvent.name {
			time.Sleep(e.lasts)
		}
	}
	l.callWorkload.check()
}

// A callSource is the calling side of a workload in one process.
type callSource struct {
	*process
	client *port.Client
	stub   pb.TestServiceClient
}

func (s *callSource) closeClient() {
	if s.client != nil {
		s.require("Client.Close", s.noteUnconfirmed(s.client.Close()))
	}
}

func (s *callSource) invoke(ctx context.Context, c *callRecord) (err error) {
	l := c.workload
	if l.port != 0 && s.client == nil {
		s.client, err = s.program.connect(ctx, l.to, l.port)
		if err != nil {
			return err
		}
	}
	data := payloadOf(c.id, c.size)
	if !l.grpc {
		defer clear(data) // a caller may reuse its memory
	}
	return l.call(s, ctx, c, data)
}

func (s *callSource) request(ctx context.Context, c *callRecord, data []byte) error {
	if c.size%2 == 0 {
		return c.checkReply(s.client.RequestInto(ctx, data, data[:0]))
	}
	return c.checkReply(s.client.Request(ctx, data))
}

func (s *callSource) send(ctx context.Context, _ *callRecord, data []byte) error {
	return s.client.Send(ctx, data)
}

func (s *callSource) sendAny(ctx context.Context, _ *callRecord, data []byte) error {
	return s.node.Service("messages").Send(ctx, data)
}

func (s *callSource) requestAny(ctx context.Context, c *callRecord, data []byte) error {
	return c.checkReply(s.node.Service("requests").Request(ctx, data))
}

func (s *callSource) requestKey(ctx context.Context, c *callRecord, data []byte) error {
	return c.checkReply(s.node.Service("requests").RequestKey(ctx, fmt.Sprint(c.size%9), data))
}

func (s *callSource) requestTo(ctx context.Context, c *callRecord, data []byte) error {
	return c.checkReply(s.node.Service("requests").RequestTo(ctx, c.workload.to.name, data))
}

// requestAll returns the worst result.
func (s *callSource) requestAll(ctx context.Context, c *callRecord, data []byte) (worst error) {
	for reply := range s.node.Service("requests").RequestAll(ctx, data) {
		if err := c.checkReply(reply.Data, reply.Err); err != nil && (worst == nil || port.NotRun(worst)) {
			worst = err
		}
	}
	return worst
}

func (c *callRecord) reply() []byte { return payloadOf(^c.id, c.replySize) }

// checkReply returns err.
func (c *callRecord) checkReply(reply []byte, err error) error {
	if err == nil && !bytes.Equal(reply, c.reply()) {
		c.workload.violation("wrong reply", "call %d got %d bytes", c.id, len(reply))
	}
	return err
}

func (p *process) offerPorts() {
	handler := port.HandlerFunc(func(ctx context.Context, m *port.Message) ([]byte, error) {
		return p.handleCall(ctx, m.Caller, m.Data)
	})
	for _, offered := range callPorts {
		p.require("Handle", p.program.Handle(offered.Number, offered.Name, offered.Mode, handler))
	}
}

func (p *process) handleCall(ctx context.Context, caller string, data []byte) ([]byte, error) {
	if p.host.Gone() {
		return nil, errors.New("the process was killed")
	}
	c := operationOf[*callRecord](p.world, data)
	l := c.workload
	l.noteStart(c, p)
	if c.ignoresContext || l.port == unreliablePort {
		ctx = context.WithoutCancel(ctx)
	}
	p.suffer(ctx, overloads)
	err := netsim.Sleep(ctx, c.takes)
	l.noteReturn(c, p, err)
	switch {
	case !bytes.Equal(data, payloadOf(c.id, c.size)): // checked last, in case the memory is reused too early
		p.violation("wrong data", "call %d at %v", c.id, p)
	case p.node != nil && caller != l.from.name:
		p.violation("wrong caller", "call %d at %v from %q", c.id, p, caller)
	case l.target == oneProvider && p.member != l.to, !slices.Contains(l.providers(), p.member):
		p.violation("wrong receiver", "call %d at %v", c.id, p)
	}
	return c.reply(), err
}

func (l *callWorkload) noteStart(c *callRecord, p *process) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trace("%v handles call %d", p, c.id)
	if slices.Contains(c.ranAt, p) || (len(c.ranAt) > 0 && l.target != everyProvider) {
		l.violation("call runs twice", "at %v: %v", p, c)
	}
	c.ranAt = append(c.ranAt, p)
	if c.caller != p && l.happened(0, c.began, func(e *worldEvent) bool { return e.excludes(c, p) }) {
		l.violation("call is admitted without access", "%v", c)
	}
	if l.isOrdered() && l.started != nil && l.started.ranAt[0] == p {
		l.checkOrder(l.started, c)
	}
	l.started = c
}

// revocationTime is the time in which a member that has a revocation list closes the sessions that it concerns.
const revocationTime = 3100 * time.Millisecond

// excludes reports whether the event forbids p to handle the call now.
func (e *worldEvent) excludes(c *callRecord, p *process) bool {
	if e.has(revokes) {
		return e.hits(c.caller.member) && p.member.index == 0 && e.at+revocationTime < c.began
	}
	return e.has(denies) && e.target == p && e.other.member != c.caller.member && e.at < c.began && e.now() < e.at+e.lasts
}

// checkOrder also applies across sessions and restarts of the sender. Only a handler whose port was removed
// abruptly may be overtaken.
func (l *callWorkload) checkOrder(previous, next *callRecord) {
	if previous.id < next.id && previous.handled {
		return
	}
	if previous.caller != next.caller && tier.ProcessKeys(l.t) != "" {
		return // the receiver cannot tell the next process from a replica
	}
	excused := l.happened(min(previous.began, next.began), l.now(), func(e *worldEvent) bool {
		return e.hits(l.to) && e.has(closesPorts) && e.isFault()
	})
	if !excused {
		l.violation("messages are out of order or concurrent", "%v; follows %v", next, previous)
	}
}

// noteReturn verifies that a message that has arrived keeps its context, whatever happens to the sender or the network.
func (l *callWorkload) noteReturn(c *callRecord, p *process, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.handled = true
	if err == nil || !l.isReliableMessage() || p.exitedEarly.Load() || l.from.revoked.Load() || p.member.revoked.Load() {
		return
	}
	l.violation("handler of a message is cancelled", "%v", c)
}

func (l *callWorkload) check() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.calls {
		if rule := l.violatedRule(c); rule != "" {
			l.violation(rule, "%v", c)
		}
	}
}

func (l *callWorkload) violatedRule(c *callRecord) string {
	ran := len(c.ranAt) > 0
	switch {
	case ran && port.NotRun(c.err) && l.target != everyProvider:
		return "call has run despite NotRun"
	case isUnconfirmed(c.err) && ran:
		return "message is sent despite an error"
	case isUnconfirmed(c.err):
		return "" // noteUnconfirmed has checked its cause
	case !ran && c.err == nil && !l.oneWay:
		return "call succeeds without a handler"
	case l.port == unreliablePort || l.isDisturbed(c) || (c.err != nil && c.timeout < callTimeout):
		return ""
	case c.err == nil && !ran:
		return "message is lost"
	case c.err == nil && l.target == everyProvider && len(c.ranAt) < len(l.providers()) && !l.lacksProvider(c):
		return "RequestAll misses a member"
	case c.err != nil && !(c.wasRejected() && l.lacksProvider(c)):
		return "call fails without a cause"
	}
	return ""
}

func (c *callRecord) wasRejected() bool {
	return port.NotRun(c.err) || (len(c.ranAt) == 0 && status.Code(c.err) == codes.Unavailable)
}

func (l *callWorkload) isDisturbed(c *callRecord) bool {
	until := c.ended
	if l.oneWay && c.err == nil {
		until += callTimeout // it may still wait for its handler
	}
	if l.target == oneProvider {
		return l.pathDisturbed(l.from, l.to, c.began, until)
	}
	return l.from.revoked.Load() || l.disturbed(c.began, until)
}

// providers returns the members that may handle a call.
func (l *callWorkload) providers() []*worldMember {
	return slices.DeleteFunc(slices.Clone(l.members), func(m *worldMember) bool {
		return !l.plan.reaches(l.from.index, m.index) || (l.target == keyOwner && m.isLight())
	})
}

func (l *callWorkload) lacksProvider(c *callRecord) bool {
	absent := func(m *worldMember) bool { return l.absent(m, c.began, c.ended) }
	switch l.target {
	case oneProvider:
		return absent(l.to)
	case everyProvider:
		return slices.ContainsFunc(l.providers(), absent)
	}
	return !slices.ContainsFunc(l.providers(), func(m *worldMember) bool { return !absent(m) })
}
