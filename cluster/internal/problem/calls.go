package problem

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"kith/gossip"
	"kith/internal/evict"
	"kith/internal/latecomer"
	"kith/internal/safetext"
	"kith/node"
	"kith/port"
)

// Failures within 3 s count as one, and a caller that pauses for over a minute raises no problem. If only one provider
// can take the failing calls, such as the owner of their routing key, successes at other providers do not end the problem.
//
// These do not count:
//
//   - calls to light members that are offline, and to unknown names, which may belong to such members;
//   - calls that are still waiting, or that their caller cancels;
//   - the connections that gRPC opens to providers.

// A Target is what a call names: a service, or else a port of a member.
type Target struct {
	Service string
	Member  node.ID
	Port    uint16
}

func (t Target) isService() bool { return t.Port == 0 }

// IsMiss reports whether a call has found no port, no provider or no permission. Other failures are the problem of
// the provider, or show as its death. callee returns the only member that could have taken the call, if there is one.
func IsMiss(err error, callee func() gossip.Member) bool {
	_, isUnreachable := errors.AsType[*port.UnreachableError](err)
	switch {
	case errors.Is(err, latecomer.ErrCutShort):
		return false // the call was still waiting for the port of a new member
	case errors.Is(err, port.ErrNoPort), errors.Is(err, port.ErrNotAllowed):
		return true
	case isUnreachable: // leaving is no problem by itself, and devices come and go
		m := callee()
		return m.State == gossip.Left && !m.Light
	}
	return false
}

// Misses has the latest calls to each target for which IsMiss is true.
type Misses map[Target]streak

// A streak describes calls in a row.
type streak struct {
	first, last time.Time
	rounds      int       // the calls, without those that follow another one within missRound
	round       time.Time // when the latest has begun
	err         error     // of the last one
	callee      node.ID   // the only provider that could have taken the last one, such as the owner of its key; or zero
	answered    bool      // a call has been answered since; then rounds is 0
}

const (
	// missesOver is the pause after which calls have stopped.
	missesOver = time.Minute
	// missRound merges a burst, and the repetitions of one command.
	missRound = 3 * time.Second
	// manyRounds lets a person try a mistyped name twice.
	manyRounds = 3
	// maxMisses is needed because targets may come from clients of the local socket.
	maxMisses = 1000
)

// keepFailing is false for a mistyped name, and for calls that meet a restart of the only provider.
func (s streak) keepFailing() bool {
	return s.rounds >= manyRounds && s.last.Sub(s.first) >= providerGrace
}

// Add records a call that has failed.
func (m Misses) Add(now time.Time, to Target, callee node.ID, err error) {
	s, known := m[to]
	if !known { // a scan of many names must not hide the calls that keep failing
		evict.MakeRoom(m, maxMisses, func(_ Target, s streak) bool { return s.rounds <= 1 })
	}
	if s.rounds == 0 {
		s = streak{first: now}
	}
	if now.Sub(s.round) >= missRound {
		s.rounds++
		s.round = now
	}
	s.last, s.callee, s.err = now, callee, err
	m[to] = s
}

// End records a call with another result, and reports whether the calls to the target are still failing.
func (m Misses) End(now time.Time, to Target, callee node.ID, answered bool) (stillFailing bool) {
	switch s := m[to]; {
	case s.rounds == 0:
	case s.callee != node.ID{} && s.callee != callee:
		return true // the answers of one provider do not help the calls that only another can take
	default:
		m[to] = streak{last: now, answered: answered}
	}
	return false
}

// Current forgets the calls that have stopped, and returns a copy.
func (m Misses) Current(now time.Time) Misses {
	maps.DeleteFunc(m, func(_ Target, s streak) bool { return now.Sub(s.last) > missesOver })
	return maps.Clone(m)
}

// failingCalls reports the targets to which the calls of this node keep failing.
func (t *Tracker) failingCalls(v *View) (all []*Problem) {
	for to, s := range v.Misses {
		if !s.keepFailing() {
			continue
		}
		p := t.describeMisses(v, to, s)
		if p == nil {
			continue
		}
		p.Since, p.Failing = s.first, &to
		p.Why = "The calls of this node keep failing, the latest with: " + sentence(s.err.Error()) + " " + p.Why
		p.works = func(v *View) bool { return v.Misses[to].answered }
		all = append(all, p)
	}
	return all
}

// describeMisses returns nil if the cause is gone, or is no problem.
func (t *Tracker) describeMisses(v *View, to Target, s streak) *Problem {
	rejected := errors.Is(s.err, port.ErrNotAllowed)
	switch {
	case to.isService() && rejected:
		p := notAllowed("@"+safetext.Quote(to.Service), "@"+safetext.Line(to.Service, maxName), "on a provider")
		p.Service = to.Service
		return p
	case to.isService():
		return t.withoutProvider(to.Service, s)
	}
	m := v.Member(to.Member)
	m.ID = to.Member // it may have been forgotten
	subject, name := fmt.Sprint(m.ID, ":", to.Port), fmt.Sprintf("port %d of %s", to.Port, nameOf(&m))
	switch {
	case rejected:
		return notAllowed(subject, name, on(&m))
	case m.State == gossip.Left:
		return warning(Calls, subject, "calls to "+name+" find that it has left", "Start that member again, or correct the caller.",
			Action{Command: "kith members"})
	case slices.ContainsFunc(m.Ports, func(p gossip.Port) bool { return p.Number == to.Port }):
		return nil // it has been opened since
	}
	return warning(Calls, subject, "calls to "+name+" find no such port", "Start the program that offers it, or correct the caller.",
		Action{Command: "kith ports " + argument(&m)})
}

func notAllowed(subject, name, where string) *Problem {
	return warning(Calls, subject, "calls to "+name+" are not allowed", "Admit this node there, or stop the caller.",
		Action{"kith ports self", where + ", to see its rules"})
}

func (t *Tracker) withoutProvider(service string, s streak) *Problem {
	offer, isOffered := t.offered[service]
	switch {
	case isOffered && offer.since.After(s.last):
		return nil // the next call will find it
	case t.devices[service], offer.Light && offer.State == gossip.Suspect:
		return nil // devices come and go
	}
	p := aboutService(service, "Start a provider, or correct the caller.")
	if isOffered { // in another mode, or by a member that is excluded or does not answer
		p.Title = "calls to @" + safetext.Line(service, maxName) + " find no provider"
	}
	return p
}

// HaveCallsStopped reports, for a problem that v no longer has, whether it has ended only because no more calls were made.
func (p *Problem) HaveCallsStopped(v *View) bool {
	if p.Failing == nil {
		return false
	}
	_, isRecent := v.Misses[*p.Failing]
	return !isRecent
}
