package kithgrpc_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"kith/cluster"
	"kith/kithgrpc"
)

// within fails the test if f takes longer than limit.
func (l *lab) within(limit time.Duration, what string, f func()) {
	l.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took > limit {
		l.Errorf("%s takes %v, want at most %v", what, took, limit)
	}
}

func TestServer_ShutdownDeliversReplies(t *testing.T) {
	for _, size := range []int{1, maxMessage - 100} {
		onBothPaths(t, func(l *lab) {
			s, conn := l.serve("a", answer(strings.Repeat("x", size), 3*time.Second)), l.dial(kithgrpc.Dialer{})
			l.Network.SetDelay(100*time.Millisecond, 0)
			var calling sync.WaitGroup
			calling.Go(func() { l.expect(conn, codes.OK) })
			time.Sleep(time.Second)
			l.check(s.Shutdown(l.Context()))
			l.Network.Crash("a")
			calling.Wait()
		}, "a")
	}
}

func TestServer_StopReleasesCallersOfStuckHandlers(t *testing.T) {
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	for _, stop := range []func(*kithgrpc.Server){
		func(s *kithgrpc.Server) { s.Close() },
		func(s *kithgrpc.Server) { s.Shutdown(expired) },
	} {
		onBothPaths(t, func(l *lab) {
			s, conn := l.serve("a", answer("late", 5*time.Second)), l.dial(kithgrpc.Dialer{})
			time.AfterFunc(time.Second, func() { stop(s) })
			l.within(1100*time.Millisecond, "the call", func() { l.expect(conn, codes.Unavailable) })
			l.serve("a", answer("new", 5*time.Second))
			l.settle()
			if got, err := call(l.Context(), conn); got != "new" {
				l.Errorf("a call during which the old handler returns gets %q, %v", got, err)
			}
		}, "a")
	}
}

func TestServer_StopWithWaitingCalls(t *testing.T) {
	for want, patience := range map[int]time.Duration{3: time.Minute, 0: 0} {
		inLabWith(t, func(n *cluster.Node) { n.Workers = 1 }, func(l *lab) {
			s, conn := l.serve("a", answer("a", 2*time.Second)), l.dial(kithgrpc.Dialer{})
			ctx, cancel := context.WithTimeout(l.Context(), patience)
			defer cancel()
			time.AfterFunc(time.Second, func() { s.Shutdown(ctx) })
			l.within(patience+1100*time.Millisecond, "the last call", func() {
				if got := l.tally(conn, 3, 1)["a"]; got != want {
					l.Errorf("%d calls are answered during a Shutdown of %v, want %d", got, patience, want)
				}
			})
		}, "a")
	}
}

func TestServer_ShutdownWithDeadClient(t *testing.T) {
	for _, after := range []time.Duration{0, 15 * time.Second} {
		inLab(t, func(l *lab) {
			s, conn := l.serve("a", echo), l.dial(kithgrpc.Dialer{})
			l.expect(conn, codes.OK)
			l.Network.Crash("client")
			time.Sleep(after)
			l.within(10*time.Second, "Shutdown", func() {
				l.check(s.Shutdown(l.Context()))
				l.check(s.Node.Drain(l.Context()))
			})
		}, "a")
	}
}
