//go:build linux

package main

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"kith/internal/deadline"
)

// A fault disturbs one member. inject returns when the fault has been repaired; some faults ignore the duration.
type fault struct {
	name    string
	affects func(*member) bool
	inject  func(s *soak, m *member, d time.Duration) error
}

func anyMember(*member) bool      { return true }
func behindRouter(m *member) bool { return m.nat != "" }
func stoppable(m *member) bool    { return !m.permanent }
func isGuest(m *member) bool      { return m.name == "guest" }

var faults = []fault{
	{"loss of 20 %", anyMember, func(s *soak, m *member, d time.Duration) error { return s.lose(m, 20, d) }},
	{"outage", anyMember, func(s *soak, m *member, d time.Duration) error { return s.lose(m, 100, d) }},
	{"suspension", anyMember, (*soak).suspend},
	{"new address of the router", behindRouter, func(_ *soak, m *member, _ time.Duration) error { return m.moveRouter() }},
	{"new address of the machine", behindRouter, func(_ *soak, m *member, _ time.Duration) error { return m.moveMachine() }},
	{"outage with new addresses", behindRouter, func(s *soak, m *member, d time.Duration) error {
		m.setLoss(100)
		return errors.Join(m.moveRouter(), m.moveMachine(), s.lose(m, 100, d))
	}},
	{"restart", stoppable, func(s *soak, m *member, _ time.Duration) error { return s.restart(m, syscall.SIGTERM, 0) }},
	{"kill", stoppable, func(s *soak, m *member, d time.Duration) error { return s.restart(m, syscall.SIGKILL, d) }},
	{"kill during an outage", stoppable, func(s *soak, m *member, d time.Duration) error {
		m.setLoss(100)
		defer m.setLoss(0)
		deadline.Sleep(s.ctx, d)
		return s.restart(m, syscall.SIGKILL, 0)
	}},
	{"revocation and join", isGuest, (*soak).replace},
	{"overload", anyMember, (*soak).overload},
	{"reload", anyMember, (*soak).reload},
}

func isSelected(f fault) bool { return strings.Contains(f.name, *only) }

// A step is an entry of the schedule.
type step struct {
	fault
	target   *member
	duration time.Duration
	lossy    *member // loses 5 % of its packets until the cluster has recovered; nil in half of the steps
}

func (st step) String() string {
	text := fmt.Sprintf("%s: %s, %v", st.target.name, st.name, st.duration)
	if st.lossy != nil {
		text += ", with loss at " + st.lossy.name
	}
	return text
}

// schedule yields all faults in a random order, again and again. Most are short, but by default some outlast
// a silent session (7 s), the entry of a dead member (30 s) and the log of a topic (60 s).
func schedule(seed uint64, members []*member, longest time.Duration) iter.Seq[step] {
	return func(yield func(step) bool) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(ok func(*member) bool) *member {
			candidates := slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return !ok(m) })
			return candidates[random.IntN(len(candidates))]
		}
		for {
			for _, i := range random.Perm(len(faults)) {
				st, x := step{fault: faults[i], target: pick(faults[i].affects)}, random.Float64()
				st.duration = time.Duration(x * x * float64(longest)).Round(time.Millisecond)
				if random.IntN(2) == 0 {
					st.lossy = pick(func(m *member) bool { return m != st.target })
				}
				if !yield(st) {
					return
				}
			}
		}
	}
}

func (s *soak) injectFaults() error {
	start := time.Now()
	injected := 0
	for st := range schedule(*seed, s.members, *longest) {
		if time.Since(start) >= *length && injected >= *minFaults {
			break
		}
		if !isSelected(st.fault) {
			continue
		}
		if err := s.runStep(st); err != nil {
			return fmt.Errorf("%v: %w", st, err)
		}
		injected++
	}
	return nil
}

func (s *soak) runStep(st step) error {
	s.journal.Print(st)
	s.count("faults: "+st.name, 1)
	if st.lossy != nil {
		st.lossy.setLoss(5)
	}
	if err := st.inject(s, st.target, st.duration); err != nil {
		return err
	}
	if err := s.awaitRecovery(); err != nil {
		return err
	}
	if st.lossy != nil {
		st.lossy.setLoss(0)
	}
	if !deadline.Sleep(s.ctx, *pause) {
		return s.ctx.Err()
	}
	if err := s.awaitJobs(); err != nil {
		return err
	}
	return s.sample()
}

func (s *soak) lose(m *member, percent float64, d time.Duration) error {
	m.setLoss(percent)
	defer m.setLoss(0)
	deadline.Sleep(s.ctx, d)
	return s.ctx.Err()
}

func (s *soak) suspend(m *member, d time.Duration) error {
	if err := m.current.process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	deadline.Sleep(s.ctx, d)
	return m.current.process.Signal(syscall.SIGCONT)
}

func (s *soak) restart(m *member, signal syscall.Signal, down time.Duration) error {
	if err := s.stop(m, signal); err != nil {
		return err
	}
	if !deadline.Sleep(s.ctx, down) {
		return s.ctx.Err()
	}
	return s.startAgain(m)
}

func (s *soak) startAgain(m *member) error {
	if err := s.start(m); err != nil {
		return err
	}
	s.startTraffic(m.current)
	return nil
}

// replace revokes a member, whose node keeps running until all others have reset their connections to it. Then its
// machine joins with a new key.
func (s *soak) replace(m *member, _ time.Duration) error {
	m.current.retired.Store(true)
	if _, err := s.members[0].kith("certs", "revoke", m.name, "--dir", "pki"); err != nil {
		return err
	}
	err := s.await("the revocation has no effect", func() error {
		if n := m.current.callers.Load(); n > 0 {
			return fmt.Errorf("%d connections to %v are open", n, m.current)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := s.stop(m, syscall.SIGKILL); err != nil {
		return err
	}
	if err := s.join(m); err != nil {
		return err
	}
	return s.startAgain(m)
}
