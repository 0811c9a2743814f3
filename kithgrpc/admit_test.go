package kithgrpc_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kith/cluster"
	"kith/internal/tier"
	"kith/kithgrpc"
	"kith/port"
)

// database answers 100 calls a second.
func database() handler {
	connections := make(chan struct{}, 5)
	return func(ctx context.Context, _ string) (string, error) {
		select {
		case connections <- struct{}{}:
		case <-ctx.Done():
			return "", ctx.Err()
		}
		time.Sleep(50 * time.Millisecond)
		<-connections
		return "", nil
	}
}

func hasRetryInfo(err error) bool {
	st := status.Convert(err)
	if st.Code() != codes.ResourceExhausted || len(st.Details()) != 1 {
		return false
	}
	info, _ := st.Details()[0].(*errdetails.RetryInfo)
	return info.GetRetryDelay().AsDuration() > 0
}

// A flow makes calls at a fixed rate.
type flow struct {
	path               grpc.CallOption
	message            string
	method             string // "" for unaryMethod
	perSecond          int
	timeout            time.Duration // 0 for no deadline
	answered, rejected atomic.Int64
}

func (f *flow) call(ctx context.Context, conn *grpc.ClientConn) {
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	switch err := conn.Invoke(ctx, cmp.Or(f.method, unaryMethod), &text{Value: f.message}, new(text), f.path); {
	case err == nil:
		f.answered.Add(1)
	case hasRetryInfo(err):
		f.rejected.Add(1)
	}
}

func (l *lab) run(conn *grpc.ClientConn, seconds int, flows ...*flow) {
	var calls sync.WaitGroup
	for _, f := range flows {
		calls.Go(func() {
			for range seconds * f.perSecond {
				time.Sleep(time.Second / time.Duration(f.perSecond))
				calls.Go(func() { f.call(l.Context(), conn) })
			}
		})
	}
	calls.Wait()
}

func TestOverload_PathsShareTheLimit(t *testing.T) {
	tier.Slow(t)
	for _, overHTTP2 := range []int{41, 119, 200} {
		inLab(t, func(l *lab) {
			l.serve("a", database())
			fast := &flow{path: fastPath, perSecond: 200 - overHTTP2, timeout: 500 * time.Millisecond}
			http2 := &flow{path: http2Path, perSecond: overHTTP2, timeout: fast.timeout}
			l.run(l.dial(kithgrpc.Dialer{}), 10, fast, http2)
			for _, f := range []*flow{fast, http2} {
				if got, share := int(f.answered.Load()), 5*f.perSecond; got < share*7/10 {
					l.Errorf("%d calls a second with %T get %d answers, want about %d", f.perSecond, f.path, got, share)
				}
			}
			got, rejected := l.requests("a"), fast.rejected.Load()+http2.rejected.Load()
			if int64(got.Busy) != rejected || int(max(got.Calls, got.Timeouts)) > 10*fast.perSecond {
				l.Errorf("the port has %+v, want %d rejections, and no other counts of HTTP/2", got, rejected)
			}
		}, "a")
	}
}

func TestOverload_CallsWithoutDeadlineAreNotShed(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		l.serve("a", database())
		hasty, patient := &flow{path: l.path, perSecond: 200, timeout: 500 * time.Millisecond}, &flow{path: l.path, perSecond: 10}
		l.run(l.dial(kithgrpc.Dialer{}), 4, hasty, patient)
		if hasty.rejected.Load() == 0 || patient.answered.Load() != 40 {
			l.Errorf("%d of 40 calls are answered beside %d rejections", patient.answered.Load(), hasty.rejected.Load())
		}
	}, "a")
}

func TestOverload_HTTP2NeedsNoWorker(t *testing.T) {
	inLabWith(t, func(n *cluster.Node) { n.Workers = 1 }, func(l *lab) {
		l.serve("a", answer("", time.Second))
		fast := &flow{path: fastPath, perSecond: 10, timeout: 4 * time.Second}
		http2 := &flow{path: http2Path, perSecond: 20, timeout: fast.timeout}
		l.run(l.dial(kithgrpc.Dialer{}), 5, fast, http2)
		if fast.rejected.Load() == 0 || http2.answered.Load() != 100 {
			l.Errorf("%d of 100 calls are answered beside %d rejections", http2.answered.Load(), fast.rejected.Load())
		}
	}, "a")
}

// The handler has run, so its rejection must not make the client repeat the call.
func TestOverload_HandlerRejects(t *testing.T) {
	for _, rejection := range []error{port.ErrBusy, fmt.Errorf("query \xff: %w", port.ErrBusy)} {
		onBothPaths(t, func(l *lab) {
			l.serve("a", fail(rejection))
			l.serve("b", fail(rejection))
			conn := l.dial(kithgrpc.Dialer{})
			for _, method := range []string{unaryMethod, streamMethod} {
				if err := conn.Invoke(l.Context(), method, new(text), new(text)); !hasRetryInfo(err) {
					l.Errorf("%s returns %v, want ResourceExhausted with RetryInfo", method, err)
				}
			}
			if a, b := l.requests("a"), l.requests("b"); a.Busy+b.Busy != 1 || a.Errors+b.Errors > 0 {
				l.Errorf("the ports have %+v and %+v, want one rejection and no error", a, b)
			}
		}, "a", "b")
	}
}

func TestOverload_HandlersOwnTimeoutCounts(t *testing.T) {
	tier.Integration(t)
	for _, timeout := range []error{context.DeadlineExceeded, os.ErrDeadlineExceeded, status.Error(codes.DeadlineExceeded, "slow")} {
		onBothPaths(t, func(l *lab) {
			query := database()
			l.serve("a", func(ctx context.Context, in string) (string, error) {
				ctx, cancel := context.WithTimeout(ctx, 400*time.Millisecond)
				defer cancel()
				if _, err := query(ctx, in); err != nil || ctx.Err() != nil {
					return "", timeout
				}
				return "", nil
			})
			f := &flow{path: l.path, perSecond: 200, timeout: 500 * time.Millisecond}
			l.run(l.dial(kithgrpc.Dialer{}), 10, f)
			if got := f.answered.Load(); got < 700 {
				l.Errorf("with %v, %d calls are answered, want most of the capacity of 1000", timeout, got)
			}
		}, "a")
	}
}

// besideCache answers the message "cached" at once, and passes others to h.
func besideCache(h handler) handler {
	return func(ctx context.Context, in string) (string, error) {
		if in == "cached" {
			return in, nil
		}
		return h(ctx, in)
	}
}

func TestOverload_ExplicitLimit(t *testing.T) {
	tier.Slow(t)
	onBothPaths(t, func(l *lab) {
		query, limit := database(), &port.Limit{Max: 5}
		l.serve("a", besideCache(func(ctx context.Context, in string) (out string, err error) {
			err = limit.Do(ctx, func() (err error) {
				out, err = query(ctx, in)
				return err
			})
			return out, err
		}))
		slow := &flow{path: l.path, perSecond: 200, timeout: time.Second}
		quick := &flow{path: l.path, perSecond: 50, timeout: time.Second, message: "cached"}
		l.run(l.dial(kithgrpc.Dialer{}), 5, slow, quick)
		if slow.answered.Load() < 450 || slow.rejected.Load() < 400 || quick.answered.Load() != 250 {
			l.Errorf("%d slow calls are answered and %d rejected, want about 500 each; %d of 250 quick ones are answered",
				slow.answered.Load(), slow.rejected.Load(), quick.answered.Load())
		}
	}, "a")
}

func TestOverload_QuickMethodBesideSlowOnes(t *testing.T) {
	tier.Integration(t)
	for _, mix := range []struct{ methods, slow, quick int }{{1, 120, 51}, {1, 200, 1}, {1, 500, 21}, {20, 200, 21}} {
		onBothPaths(t, func(l *lab) {
			quick := &flow{path: l.path, perSecond: mix.quick, timeout: time.Second}
			flows := []*flow{quick}
			desc := &grpc.ServiceDesc{ServiceName: "test.Slow", HandlerType: (*any)(nil)}
			for i := range mix.methods {
				desc.Methods = append(desc.Methods, grpc.MethodDesc{MethodName: fmt.Sprint(i), Handler: serveUnary})
				flows = append(flows, &flow{path: l.path, method: fmt.Sprint("/test.Slow/", i), perSecond: mix.slow / mix.methods, timeout: time.Second})
			}
			s := new(kithgrpc.Server)
			s.RegisterService(desc, database())
			l.start("a", s, echo)
			l.run(l.dial(kithgrpc.Dialer{}), 10, flows...)
			var slow int64
			for _, f := range flows[1:] {
				slow += f.answered.Load()
			}
			l.Logf("%+v: %d slow and %d quick calls are answered", mix, slow, quick.answered.Load())
			if slow < 750 || int(quick.answered.Load()) != 10*mix.quick {
				l.Error("want most of the capacity of 1000, and all quick calls")
			}
		}, "a")
	}
}
