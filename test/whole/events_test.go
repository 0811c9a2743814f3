//go:build !nosecp256k1

package whole

import (
	"context"
	"fmt"
	"slices"
	"time"

	"kith/internal/netsim"
)

// An eventKind is a fault, or an orderly operation that must cause no loss. run returns when it is over.
type eventKind struct {
	name   string
	traits eventTrait
	run    func(*worldEvent)
}

// The traits of an event decide where it can happen, and what the checks accept because of it.
type eventTrait int

const (
	orderly      eventTrait = 1 << iota // it is no fault
	exclusive                           // it is skipped during another exclusive event of the member
	needsCluster                        // it cannot happen in an open network
	needsRouter                         // it happens only to a member behind NAT
	hitsPeer                            // it affects a second member
	restarts                            // the process is replaced
	closesPorts                         // calls may be rejected without having run
	denies                              // the member admits only the peer
	revokes                             // the member is excluded forever
	overloads                           // the member's handlers make no progress
	slowsReaders                        // the member's subscribers do not read
)

func (k eventKind) has(anyOf eventTrait) bool { return k.traits&anyOf != 0 }

var eventKinds = []eventKind{
	{"Shutdown", orderly | exclusive | restarts, restartAfter((*process).shutDown)},
	{"Withdraw", orderly | exclusive | closesPorts, (*worldEvent).withdraw},
	{"gRPC Shutdown", orderly | exclusive | closesPorts | needsCluster, (*worldEvent).restartGRPC},
	{"renewal", orderly | exclusive | needsCluster, func(e *worldEvent) { e.issueCertificate(e.target.member) }},
	{"direct path", orderly | exclusive | needsRouter, (*worldEvent).openRouter},

	{"Shutdown during calls", exclusive | restarts, restartAfter((*process).interrupt)},
	{"Close", exclusive | restarts, restartAfter((*process).close)},
	{"kill", exclusive | restarts, restartAfter((*process).kill)},
	{"crash", exclusive | restarts, restartAfter((*process).crash)},
	{"Unhandle", exclusive | closesPorts, (*worldEvent).unhandle},
	{"access rule", exclusive | needsCluster | denies, (*worldEvent).deny},
	{"revocation", exclusive | needsCluster | revokes, func(e *worldEvent) { e.revokeCertificates(e.target.member) }},
	{"overload", overloads, (*worldEvent).wait},
	{"slow subscribers", slowsReaders, (*worldEvent).wait},

	{"partition", hitsPeer, (*worldEvent).partition},
	{"broken link", hitsPeer, func(e *worldEvent) { e.block(e.outward(), e.inward()) }},
	{"one-way partition", hitsPeer, func(e *worldEvent) { e.block(e.outward()) }},
	{"held packets", 0, func(e *worldEvent) { e.impair(netsim.Impairment{HeldUntil: time.Now().Add(e.lasts)}) }},
	{"packet loss", 0, func(e *worldEvent) { e.impair(netsim.Impairment{Loss: 0.25}) }},
	{"TCP reset", 0, (*worldEvent).resetTCP},
	{"roaming", exclusive | needsRouter, (*worldEvent).roam},
	{"new public address", exclusive | needsRouter, func(e *worldEvent) { e.net.Renumber(e.router(), e.newAddr("198.19")) }},
	{"router restart", exclusive | needsRouter, func(e *worldEvent) { e.net.Forget(e.router()) }},
}

func (e eventPlan) String() string {
	if e.has(hitsPeer | denies) {
		return fmt.Sprintf("%s at n%d with n%d for %v", e.name, e.member, e.peer, e.lasts)
	}
	return fmt.Sprintf("%s at n%d for %v", e.name, e.member, e.lasts)
}

// A worldEvent is an event that has begun.
type worldEvent struct {
	*world
	eventPlan
	target, other *process      // of the member and the peer
	ended         time.Duration // or notYet; protected by world.mu
}

func (w *world) inject(planned eventPlan) {
	time.Sleep(planned.at)
	m := w.members[planned.member]
	if planned.has(exclusive) {
		if m.busy.Swap(true) {
			return
		}
		defer m.busy.Store(planned.has(revokes))
	}
	e := &worldEvent{w, planned, m.current.Load(), w.members[planned.peer].current.Load(), notYet}
	w.mu.Lock()
	w.events = append(w.events, e)
	w.mu.Unlock()

	w.trace("=== %v", planned)
	planned.run(e)
	w.trace("=== end of %v", planned)

	w.mu.Lock()
	e.ended = w.now()
	w.mu.Unlock()
}

// happened reports whether a matching event was in progress at some time in an interval.
func (w *world) happened(from, to time.Duration, match func(*worldEvent) bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.events, func(e *worldEvent) bool { return e.at <= to && from <= e.ended && match(e) })
}

// withTrait matches the events with one of the traits. If members are given, it must happen to one of them.
func withTrait(anyOf eventTrait, members ...*worldMember) func(*worldEvent) bool {
	return func(e *worldEvent) bool {
		return e.has(anyOf) && (len(members) == 0 || slices.ContainsFunc(members, e.hits))
	}
}

func (e *worldEvent) hits(m *worldMember) bool {
	return e.member == m.index || (e.has(hitsPeer) && e.peer == m.index)
}

func (e *worldEvent) isFault() bool { return e.plan.isFault(e.eventPlan) }

// disturbed reports whether any fault can explain a failure in an interval.
func (w *world) disturbed(from, to time.Duration) bool {
	return w.happened(from-w.plan.recoveryTime(), to, (*worldEvent).isFault)
}

// pathDisturbed is disturbed for the traffic between two members. Public members of a cluster need no relay, so
// only their own faults count, and those of the seed, through which they find each other after a start.
func (w *world) pathDisturbed(a, b *worldMember, from, to time.Duration) bool {
	direct := w.plan.isCluster() && !a.needsRelay() && !b.needsRelay()
	return w.happened(0, to, withTrait(revokes, a, b)) || w.happened(from-w.plan.recoveryTime(), to, func(e *worldEvent) bool {
		return e.isFault() && (!direct || e.hits(a) || e.hits(b) || e.hits(w.members[0]))
	})
}

// absent reports whether a member may reject calls in an interval, because it is known not to offer its ports.
func (w *world) absent(m *worldMember, from, to time.Duration) bool {
	return from < joinTime ||
		w.happened(0, to, withTrait(revokes, m)) ||
		w.happened(from-joinTime, to, withTrait(restarts|closesPorts, m))
}

// suffer blocks while an event with the trait is in progress at the member, or until ctx is cancelled.
func (p *process) suffer(ctx context.Context, trait eventTrait) {
	for p.alive.Err() == nil && p.happened(p.now(), p.now(), withTrait(trait, p.member)) {
		if netsim.Sleep(ctx, 100*time.Millisecond) != nil {
			return
		}
	}
}

func (e *worldEvent) wait() { time.Sleep(e.lasts) }

func restartAfter(stop func(*process)) func(*worldEvent) {
	return func(e *worldEvent) {
		stop(e.target)
		e.wait()
		e.startProcess(e.target.member)
	}
}

// stopPart runs the orderly stop of a part of the process.
func (e *worldEvent) stopPart(stop func(context.Context) error) {
	err := e.within(stopTimeout, e.name, stop)
	if !e.disturbed(e.at, e.now()) {
		e.require(e.name, err)
	}
}

func (e *worldEvent) withdraw() {
	var closers []func(context.Context) error
	for _, offered := range callPorts {
		closers = append(closers, e.target.program.Withdraw(offered.Number).Close)
	}
	for _, closePort := range closers {
		e.stopPart(closePort)
	}
	e.wait()
	e.target.offerPorts()
}

func (e *worldEvent) unhandle() {
	for _, offered := range callPorts {
		e.target.program.Unhandle(offered.Number)
	}
	e.wait()
	e.target.offerPorts()
}

func (e *worldEvent) restartGRPC() {
	e.stopPart(e.target.rpc.Shutdown)
	e.wait()
	e.target.serveGRPC()
}

func (e *worldEvent) deny() {
	e.target.node.SetAllow(0, []string{e.other.member.name})
	e.wait()
	e.target.node.SetAllow(0, []string{"*"})
}

func (e *worldEvent) partition() {
	e.net.Partition([]*netsim.Machine{e.target.host, e.other.host})
	e.wait()
	e.net.Partition()
}

func (e *worldEvent) outward() [2]*netsim.Machine {
	return [2]*netsim.Machine{e.target.host, e.other.host}
}

func (e *worldEvent) inward() [2]*netsim.Machine {
	return [2]*netsim.Machine{e.other.host, e.target.host}
}

func (e *worldEvent) block(directions ...[2]*netsim.Machine) {
	e.net.SetBlocked(directions, true)
	e.wait()
	e.net.SetBlocked(directions, false)
}

func (e *worldEvent) impair(with netsim.Impairment) {
	e.target.host.Impair(with)
	e.wait()
	e.target.host.Impair(netsim.Impairment{})
}

func (e *worldEvent) resetTCP() { e.target.host.ResetConns() }

func (e *worldEvent) router() *netsim.Router { return e.target.member.router }

func (e *worldEvent) roam() {
	kind := netsim.NATKind(e.lasts % time.Duration(netsim.NoUDP+1)) // the duration is random and has no other use here
	e.target.member.router = e.newRouter(kind)
	e.target.host.Roam(e.router(), e.newAddr("192.168"))
}

// openRouter lets sessions move from a relay to a direct path.
func (e *worldEvent) openRouter() { e.net.StopFiltering(e.router()) }
