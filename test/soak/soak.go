//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"kith/internal/deadline"
)

// A soak is one run of the test. Only the goroutine of run starts, stops and disturbs members.
type soak struct {
	ctx     context.Context // is cancelled at the first failure
	abort   context.CancelFunc
	journal *log.Logger
	members []*member
	round   atomic.Uint64 // increases when a fault has been repaired
	streams atomic.Uint64 // the number of the latest stream of records
	served  atomic.Int64  // open connections at the services
	calls   ledger
	slowest time.Duration // of the recoveries

	mu          sync.Mutex // protects the fields below
	result      result
	generations []*generation
	progress    map[flow]uint64 // the round in which the latest verified record was sent
}

// A flow is one kind of traffic from one member to another.
type flow struct{ kind, from, to string }

// The kinds of traffic.
const (
	longConnections  = "long connections"
	shortConnections = "short connections"
	requests         = "requests"
	topics           = "topics"
	jobs             = "short-lived topics"
)

// The mean pauses of each sender. They keep the whole test at about a quarter of one core, so it can run beside other work.
const (
	recordPause  = 3 * time.Second // on a long connection
	connectPause = 8 * time.Second
	requestPause = 4 * time.Second
	publishPause = 2 * time.Second
	jobPause     = 3 * time.Second
)

func newSoak(journal io.Writer) *soak {
	s := &soak{journal: log.New(journal, "", log.Ltime|log.Lmicroseconds), members: newMembers()}
	s.ctx, s.abort = context.WithCancel(context.Background())
	s.result.Counts, s.progress = map[string]int{}, map[flow]uint64{}
	return s
}

func (s *soak) run() result {
	start := time.Now()
	for _, step := range []func() error{s.buildNetwork, s.startCluster, s.injectFaults, s.drain, s.awaitClosedJobs, s.judgeResources} {
		if err := step(); err != nil && !errors.Is(err, context.Canceled) {
			s.fail("%v", err)
		}
		if s.ctx.Err() != nil {
			break
		}
	}
	s.stopCluster()
	took := time.Since(start)
	s.note("The slowest recovery took %v, including the pauses of the senders.", s.slowest.Round(time.Second))
	s.note("The test took %v and %.0f %% of one core.", took.Round(time.Second), 100*cpuTime().Seconds()/took.Seconds())
	s.mu.Lock()
	defer s.mu.Unlock()
	return result{maps.Clone(s.result.Counts), s.result.Notes, s.result.Failure}
}

func (s *soak) startCluster() error {
	if _, err := s.members[0].kith("init", "--name", s.members[0].name, "--out", "kith.json"); err != nil {
		return err
	}
	for i, m := range s.members {
		if i > 0 {
			if err := s.join(m); err != nil {
				return err
			}
		}
		if err := s.start(m); err != nil {
			return err
		}
	}
	if err := s.measureIdle(); err != nil {
		return err
	}
	for _, m := range s.members {
		s.startTraffic(m.current)
	}
	return s.awaitRecovery()
}

func (s *soak) startTraffic(g *generation) {
	g.senders.Go(func() { s.publish(g) })
	if g.member.permanent {
		g.senders.Go(func() { s.publishJobs(g) })
	}
	for _, to := range s.others(g.member) {
		g.senders.Go(func() { s.connect(g, to, longConnections) })
		g.senders.Go(func() { s.connect(g, to, shortConnections) })
		g.senders.Go(func() { s.request(g, to) })
	}
}

func (s *soak) others(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(s.members), func(other *member) bool { return other == m })
}

// awaitRecovery begins a new round, and waits until a record of that round has passed through every flow.
func (s *soak) awaitRecovery() error {
	start, round := time.Now(), s.round.Add(1)
	err := s.await("traffic does not continue", func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if flows := stalled(s.members, s.progress, round); len(flows) > 0 {
			return fmt.Errorf("%v", flows)
		}
		return nil
	})
	if err == nil {
		s.slowest = max(s.slowest, time.Since(start))
		s.journal.Printf("all traffic continues after %v", time.Since(start).Round(time.Second))
	}
	return err
}

// stalled returns the flows that have not reached the round.
func stalled(members []*member, progress map[flow]uint64, round uint64) (flows []flow) {
	for _, kind := range []string{longConnections, shortConnections, requests, topics, jobs} {
		for _, from := range members {
			for _, to := range members {
				exists := from != to && (kind != jobs || (from.permanent && to.permanent))
				if f := (flow{kind, from.name, to.name}); exists && progress[f] < round {
					flows = append(flows, f)
				}
			}
		}
	}
	return flows
}

// drain stops the senders, and waits until everything that they have sent has arrived or is reported as lost.
func (s *soak) drain() error {
	s.journal.Print("the senders stop")
	for _, m := range s.members {
		m.current.stopSending()
	}
	for _, m := range s.members {
		if err := s.awaitSenders(m.current); err != nil {
			return err
		}
	}
	if err := s.await("messages are missing without a gap", s.missingMessages); err != nil {
		return err
	}
	if err := s.awaitJobs(); err != nil {
		return err
	}
	return s.await("connections stay open", func() error {
		if n := s.served.Load(); n > 0 {
			return fmt.Errorf("the services have %d", n)
		}
		return nil
	})
}

// stopCluster stops all nodes. After a failure, it leaves their state and their goroutines in the logs.
func (s *soak) stopCluster() {
	failed := s.ctx.Err() != nil
	for _, m := range s.members {
		if g := m.current; g != nil && failed {
			g.retired.Store(true)
			m.saveState()
		}
	}
	for _, m := range s.members {
		if g := m.current; g != nil && failed {
			_ = g.process.Signal(syscall.SIGABRT) // fails if the node has exited
			_ = g.process.Signal(syscall.SIGCONT)
			<-g.exited
		} else if g != nil {
			if err := s.stop(m, syscall.SIGKILL); err != nil {
				s.fail("%v", err)
			}
		}
	}
}

// await calls pending until it returns nil. It counts attempts instead of reading the clock, so the time for which
// a busy machine does not run this process is not part of the patience.
func (s *soak) await(problem string, pending func() error) error {
	const interval = 200 * time.Millisecond
	for left := *patience; ; left -= interval {
		err := pending()
		if err == nil {
			return nil
		}
		if left <= 0 {
			return fmt.Errorf("%s: %w", problem, err)
		}
		if !deadline.Sleep(s.ctx, interval) {
			return s.ctx.Err()
		}
	}
}

// rest waits for a random time with the given mean. It reports whether ctx is still active.
func rest(ctx context.Context, mean time.Duration) bool {
	return deadline.Sleep(ctx, mean/2+rand.N(mean))
}

// verified counts a record that has passed through a flow.
func (s *soak) verified(f flow, r record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress[f] = max(s.progress[f], r.Round)
	s.result.Counts[f.kind+": records verified"]++
	s.result.Counts[f.kind+": bytes verified"] += len(r.encoded)
}

func (s *soak) count(name string, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.result.Counts[name] += n
}

func (s *soak) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.result.Notes = append(s.result.Notes, fmt.Sprintf(format, args...))
}

// fail stops the run. Only the first failure is in the result, because stopping the run causes others.
func (s *soak) fail(format string, args ...any) {
	s.journal.Printf("FAIL: "+format, args...)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.result.Failure = fmt.Sprintf(format, args...)
	}
	s.abort()
}
