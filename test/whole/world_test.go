//go:build !nosecp256k1

package whole

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/node"
)

const (
	// joinTime is the time in which the members learn of a new process or port.
	joinTime = 2 * time.Second
	// recoveryTime is the time after a fault from which everything must work again.
	recoveryTime = 15 * time.Second
	// lightRecoveryTime replaces it if there are light members, which notice a silent failure only after 30 s.
	lightRecoveryTime = 45 * time.Second
	// callTimeout is the timeout of a patient caller.
	callTimeout = 20 * time.Second
	// notYet is the time of something that has not happened. Times count from the beginning of the history.
	notYet = 1000 * time.Hour
)

// A world carries out a wholePlan.
type world struct {
	t         *testing.T
	plan      *wholePlan
	began     time.Time
	net       *netsim.Net
	ca        *cert.CA
	members   []*worldMember
	workloads []workload
	ctx       context.Context // is cancelled when the workloads have to finish
	finish    context.CancelFunc

	lastID     atomic.Uint64
	operations sync.Map // by ID, so that a receiver finds the record of what it has received
	violated   sync.Map // the rules that have been reported
	judged     atomic.Bool
	lateChecks sync.WaitGroup // of results that are due after the other checks

	mu     sync.Mutex // protects events; taken last
	events []*worldEvent
}

// A worldMember is a machine with an identity, on which one process runs after the other.
type worldMember struct {
	memberPlan
	index   int
	name    string
	secret  [32]byte // from which its key is derived
	certs   memberCerts
	current atomic.Pointer[process]
	record  atomic.Pointer[node.Node] // of the relay of an open network
	revoked atomic.Bool

	busy   atomic.Bool // an exclusive event is in progress, which may use router
	router *netsim.Router
}

func newWorld(t *testing.T, plan *wholePlan) *world {
	w := &world{t: t, plan: plan, began: time.Now(), net: netsim.New(plan.seed)}
	w.ctx, w.finish = context.WithCancel(context.Background())
	w.ca = must(cert.CreateCA(cert.CAOptions{Name: "test"}))
	w.net.SetConditions(plan.Delay, plan.Jitter, 0)
	for i, planned := range plan.members {
		m := &worldMember{memberPlan: planned, index: i, name: fmt.Sprint("n", i), router: w.newRouter(planned.nat)}
		m.secret = sha256.Sum256(fmt.Append(nil, plan.seed, i))
		w.issueCertificate(m)
		w.members = append(w.members, m)
	}
	for _, l := range plan.workloads {
		w.workloads = append(w.workloads, l.create(workloadEnds{w, w.members[l.from], w.members[l.to]}))
	}
	return w
}

func (w *world) run() {
	for _, m := range w.members {
		w.startProcess(m)
	}
	var events sync.WaitGroup
	for _, e := range w.plan.events {
		events.Go(func() { w.inject(e) })
	}
	events.Wait()
	time.Sleep(w.plan.recoveryTime() + 10*time.Second)
	w.finish()
	time.Sleep(callTimeout + 2*time.Second)
	if w.happened(0, notYet, withTrait(revokes)) {
		time.Sleep(30 * time.Second) // subscribers report the gap of a lost publisher after a minute
	}
	for _, l := range w.workloads {
		l.check()
	}
	w.checkMessages()
	for _, m := range w.members {
		m.current.Load().checkSettled()
	}
	w.lateChecks.Wait()
	w.judged.Store(true)
	for _, m := range w.members {
		go m.current.Load().close()
	}
	time.Sleep(2 * time.Minute)
}

func (w *world) now() time.Duration { return time.Since(w.began) }

// boot returns the network of a new process.
func (w *world) boot(m *worldMember) *netsim.Machine {
	addr := [4]byte{10, 0, byte(m.index), 2}
	if m.router == nil {
		addr = [4]byte{198, 18, byte(m.index), 1}
	}
	host := w.net.Boot(netip.AddrFrom4(addr))
	host.PlaceBehind(m.router)
	return host
}

func (w *world) newRouter(kind netsim.NATKind) *netsim.Router {
	if kind == withoutNAT {
		return nil
	}
	r := w.net.Route(w.newAddr("198.19"), kind)
	r.UDPTimeout = 30 * time.Second
	return r
}

func (w *world) newAddr(prefix string) string {
	n := w.lastID.Add(1)
	return fmt.Sprintf("%s.%d.%d", prefix, n%250, 1+n/250%250)
}

// violation fails the test. Only the first violation of each rule is printed.
func (w *world) violation(rule, format string, args ...any) {
	w.t.Helper()
	if _, again := w.violated.LoadOrStore(rule, true); !again {
		w.t.Errorf("%v: VIOLATION: %s: %s", w.now(), rule, fmt.Sprintf(format, args...))
	}
}

func (w *world) require(what string, err error) {
	w.t.Helper()
	if err != nil {
		w.violation(what+" fails", "%v", err)
	}
}

func (w *world) trace(format string, args ...any) {
	if *wholeTrace {
		fmt.Fprintf(w.t.Output(), "%9.4f %s\n", w.now().Seconds(), fmt.Sprintf(format, args...))
	}
}

// within calls f with a timeout, and reports a violation if f overruns it, even if f never returns.
func (w *world) within(limit time.Duration, what string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	late := time.AfterFunc(limit+5*time.Millisecond, func() { w.violation(what+" is late", "its limit was %v", limit) })
	defer late.Stop()
	return f(ctx)
}

// faultless reports whether no fault has been injected so far. Closing all nodes at the end is one.
func (w *world) faultless() bool {
	return w.plan.TopicBuffer == 0 && !w.judged.Load() && !w.disturbed(0, notYet)
}

var failingCalls = regexp.MustCompile(`calls (to \S+ find no provider|that keep failing)`)

// reportsClosedPort reports whether a text is about failing calls, and a port has been closed for long enough to cause
// that. To close a port or to leave in order is no fault, but the calls that name its member then fail.
func (w *world) reportsClosedPort(text string) bool {
	return failingCalls.MatchString(text) && w.happened(0, w.now(), func(e *worldEvent) bool {
		lasted := min(e.ended, w.now()) - e.at // longer than planned if Shutdown has waited for connections
		return e.has(closesPorts|restarts) && lasted >= 10*time.Second
	})
}

// watchProblems applies the rule of the test to the problems that a member of a cluster reports.
func (p *process) watchProblems() {
	for netsim.Sleep(p.alive, 2*time.Second) == nil && p.faultless() {
		for _, problem := range p.node.Problems() {
			if !p.reportsClosedPort(problem.Title) {
				p.violation("problem without a fault", "%v: %s: %s", p, problem.Title, problem.Why)
			}
		}
	}
}

// checkSettled verifies that a process has recovered from all faults and has released its resources.
func (p *process) checkSettled() {
	if p.member.revoked.Load() {
		return
	}
	if !p.joined.Load() {
		p.violation("process never joins", "%v", p)
	}
	total := p.program.portStats()
	if total.InFlight != 0 || total.Held != 0 {
		p.violation("resources are left", "%v: %+v", p, total)
	}
	for _, offered := range p.program.Ports() {
		if s := offered.Stats; s.Running != 0 || s.Waiting != 0 || (s.Conns != 0 && total.WaitingConns == 0) {
			p.violation("port is not idle", "%v: %+v", p, offered)
		}
	}
	if p.node != nil {
		p.checkMembers()
	}
}

func (p *process) checkMembers() {
	for _, other := range p.members {
		ref := other.current.Load().node.ID()
		seen, _ := p.node.Member(ref.ID)
		want := !other.revoked.Load() && p.plan.reaches(p.member.index, other.index)
		if isAlive := seen.State == gossip.Alive && seen.Ref() == ref; isAlive != want {
			p.violation("wrong membership", "%v sees %s as %v", p, other.name, seen.State)
		}
	}
}

// A processLog checks the lines that a process logs.
type processLog struct{ *process }

var bugInLog = regexp.MustCompile(`breach|protocol error|violat|panic`)

func (p *process) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(processLog{p}, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func (l processLog) Write(b []byte) (int, error) {
	if l.host.Gone() {
		return len(b), nil
	}
	_, line, _ := strings.Cut(strings.TrimSpace(string(b)), "level=")
	l.trace("%v %s", l.process, line)
	switch {
	case bugInLog.MatchString(line):
		l.violation("protocol violation or panic", "%v: %s", l.process, line)
	case (strings.HasPrefix(line, "WARN") || strings.HasPrefix(line, "ERROR")) && l.faultless() && !l.reportsClosedPort(line):
		l.violation("warning without a fault", "%v: %s", l.process, line)
	}
	return len(b), nil
}

var wholeNoise = sync.OnceValue(func() []byte {
	b := make([]byte, 8<<20)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
})

// contentOf returns a part of the data of an operation. The caller must not modify it.
func contentOf(id uint64, offset, size int) []byte {
	return wholeNoise()[int(id*7919%(1<<20))+offset:][:size]
}

// payloadOf returns a message that consists of an ID and its content.
func payloadOf(id uint64, size int) []byte {
	return slices.Concat(binary.BigEndian.AppendUint64(nil, id), contentOf(id, 0, size))
}

// operationOf returns the record of the operation whose ID begins a payload.
func operationOf[T any](w *world, payload []byte) T {
	record, _ := w.operations.Load(binary.BigEndian.Uint64(payload))
	return record.(T)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
