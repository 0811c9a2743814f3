package kithgrpc_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"kith/cluster"
	"kith/internal/balance"
	"kith/internal/tier"
	"kith/kithgrpc"
	"kith/port"
)

var three = []string{"a", "b", "c"}

func (l *lab) serveNames(members []string) map[string]*kithgrpc.Server {
	servers := make(map[string]*kithgrpc.Server)
	for _, member := range members {
		servers[member] = l.serve(member, answer(member, 20*time.Millisecond))
	}
	return servers
}

func (l *lab) expectEvenShares(conn *grpc.ClientConn) {
	l.Helper()
	count := l.tally(conn, 1, 100)
	for _, member := range three {
		if n := count[member]; n < 30 || n > 37 {
			l.Errorf("100 calls were answered by %v, want 30 to 37 by each", count)
		}
	}
}

func TestClient_RollingRestart(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		servers, conn := l.serveNames(three), l.dial(kithgrpc.Dialer{})
		l.expectEvenShares(conn)
		restarting, stop := context.WithCancel(l.Context())
		var callers sync.WaitGroup
		for i := range 6 {
			callers.Go(func() {
				for restarting.Err() == nil {
					time.Sleep(time.Duration(i) * time.Millisecond)
					l.expect(conn, codes.OK)
				}
			})
		}
		for _, member := range three {
			time.Sleep(200 * time.Millisecond)
			l.check(servers[member].Shutdown(l.Context()))
			l.check(l.Node(member).Shutdown(l.Context()))
			l.Restart(member)
			l.serveNames([]string{member})
			l.Wait()
		}
		stop()
		callers.Wait()
		l.settle()
		l.expectEvenShares(conn)
	}, three...)
}

func TestClient_AvoidsFailingProvider(t *testing.T) {
	for _, code := range []codes.Code{codes.Unavailable, codes.NotFound} {
		onBothPaths(t, func(l *lab) {
			l.serveNames(three[:2])
			l.serve("c", fail(status.Error(code, strings.Repeat("long ", 300))))
			failed := l.tally(l.dial(kithgrpc.Dialer{}), 6, 100)[""]
			if avoided := failed < 12; avoided != (code == codes.Unavailable) {
				l.Errorf("a provider that answers %v got %d of 600 calls", code, failed)
			}
		}, three...)
	}
}

func (l *lab) serveOrdinary(member string) *grpc.Server {
	s := grpc.NewServer()
	l.Cleanup(s.Stop)
	s.RegisterService(&textService, answer(member, 0))
	ln, err := l.Node(member).Listen(0, name)
	l.check(err)
	go s.Serve(ln)
	return s
}

func TestClient_MixedWithOrdinaryServer(t *testing.T) {
	inLab(t, func(l *lab) {
		l.serveNames(three[:2])
		ordinary := l.serveOrdinary("c")
		conn := l.dial(kithgrpc.Dialer{})
		l.expectEvenShares(conn)
		ordinary.GracefulStop()
		l.serveNames(three[2:])
		l.settle()
		l.expectEvenShares(conn)
		if n := l.requests("a").Calls + l.requests("b").Calls + l.requests("c").Calls; n != 100 {
			l.Errorf("%d calls have used the fast path, want the 100 after the last server was converted", n)
		}
	}, three...)
}

// expectOwners checks that each key reaches its first owner, apart from one that is absent.
func (l *lab) expectOwners(conn *grpc.ClientConn, keys int, absent string) {
	l.Helper()
	for i := range keys {
		key := fmt.Sprint(i)
		owners := l.Node("client").Service(name).Owners(key)
		if owners[0].Name == absent {
			owners = owners[1:]
		}
		if got, err := call(kithgrpc.WithKey(l.Context(), key), conn); got != owners[0].Name {
			l.Fatalf("key %s is answered by %q, %v, want %s", key, got, err, owners[0].Name)
		}
	}
}

func TestWithKey(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		l.serveNames(three)
		conn := l.dial(kithgrpc.Dialer{})
		l.expectOwners(conn, 30, "")
		l.Kill("b")
		time.Sleep(5 * time.Millisecond) // for the reset, but not for failure detection
		l.expectOwners(conn, 30, "b")
	}, three...)
}

func TestClient_ConnectsToSubset(t *testing.T) {
	tier.Integration(t)
	var many []string
	for i := range balance.Subset + 3 {
		many = append(many, fmt.Sprint("p", i))
	}
	inLab(t, func(l *lab) {
		l.path = http2Path
		l.serveNames(many)
		conn := l.dial(kithgrpc.Dialer{})
		var connections uint64
		for _, member := range many {
			for _, p := range l.Node(member).Ports() {
				connections += p.Stats.Calls
			}
		}
		if connections != balance.Subset {
			l.Errorf("the client has opened %d connections, want %d", connections, balance.Subset)
		}
		l.expectOwners(conn, 150, "")
	}, many...)
}

func TestClient_WaitsOnlyIfAsked(t *testing.T) {
	inLab(t, func(l *lab) {
		conn := l.dial(kithgrpc.Dialer{})
		if text := l.expect(conn, codes.Unavailable); !strings.Contains(text, `service "test": no member offers it`) {
			l.Errorf("the message is %q, want the name and the cause", text)
		}
		var waiting sync.WaitGroup
		waiting.Go(func() { l.expect(conn, codes.OK, grpc.WaitForReady(true)) })
		time.Sleep(10 * time.Second)
		l.serve("a", echo)
		waiting.Wait()
		if state := conn.GetState(); state != connectivity.Ready {
			l.Errorf("GetState = %v, want READY", state)
		}
		l.check(l.Node("client").Close())
		l.expect(conn, codes.Unavailable)
	}, "a")
}

func TestClient_WhileJoining(t *testing.T) {
	inLab(t, func(l *lab) {
		l.serve("a", echo)
		for _, want := range []codes.Code{codes.OK, codes.Unavailable} {
			l.Wait()
			if want != codes.OK {
				l.Network.Crash("a")
			}
			conn, err := (&kithgrpc.Dialer{Node: l.Restart("client")}).NewClient(name)
			l.check(err)
			l.expect(conn, want)
			l.check(conn.Close())
		}
	}, "a")
}

func TestClient_CloseCancelsCalls(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		s := l.serve("a", hang)
		conn := l.dial(kithgrpc.Dialer{})
		time.AfterFunc(time.Second, func() { conn.Close() })
		for range 2 { // during the call, and before it
			if text := l.expect(conn, codes.Canceled); text != "grpc: the client connection is closing" {
				l.Errorf("the message is %q", text)
			}
		}
		ctx, cancel := context.WithTimeout(l.Context(), time.Minute)
		defer cancel()
		l.check(s.Shutdown(ctx)) // waits for the handler
	}, "a")
}

func TestClient_CloseCancelsDial(t *testing.T) {
	inLab(t, func(l *lab) {
		l.serve("a", echo)
		conn := l.dial(kithgrpc.Dialer{})
		l.Network.Crash("a")
		var closing sync.WaitGroup
		defer closing.Wait()
		closing.Go(func() {
			time.Sleep(100 * time.Millisecond)
			conn.Close()
		})
		began := time.Now()
		l.expect(conn, codes.Canceled)
		if took := time.Since(began); took != 100*time.Millisecond {
			l.Errorf("the call returns after %v, want 100ms", took)
		}
	}, "a")
}

func TestClient_FollowsRuleForProviders(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		l.serveNames(three[:2])
		conn := l.dial(kithgrpc.Dialer{})
		for i, wait := range []time.Duration{time.Millisecond, 11 * time.Second} {
			l.check(l.Node("client").ReloadRules(&cluster.Config{Providers: map[string][]string{name: {three[i]}}}))
			time.Sleep(wait)
			if count := l.tally(conn, 2, 5); count[three[i]] != 10 {
				l.Errorf("10 calls were answered by %v, want only %s", count, three[i])
			}
		}
	}, three[:2]...)
}

func TestClient_LargeMessages(t *testing.T) {
	inLab(t, func(l *lab) {
		large := strings.Repeat("x", maxMessage)
		l.serve("a", answer(large, 0))
		conn := l.dial(kithgrpc.Dialer{})
		l.check(conn.Invoke(l.Context(), unaryMethod, wrapperspb.String(large), new(text)))
		if text := l.expect(conn, codes.ResourceExhausted); !strings.Contains(text, fmt.Sprint(maxMessage)) {
			l.Errorf("the message is %q, want the limit of the node", text)
		}
		l.expect(conn, codes.OK, http2Path)
	}, "a")
}

// The provider has an ordinary server for HTTP/2, so OK means that the call was repeated.
func TestClient_AnswersOfTheRequestPort(t *testing.T) {
	for want, result := range map[codes.Code]error{
		codes.Internal: nil, codes.ResourceExhausted: port.ErrBusy, codes.OK: &port.Error{Code: 256},
	} {
		inLab(t, func(l *lab) {
			other := func(context.Context, *port.Message) ([]byte, error) { return []byte("nonsense"), result }
			l.check(l.Node("a").Handle(0, name, port.Request, port.HandlerFunc(other)))
			l.serveOrdinary("a")
			l.expect(l.dial(kithgrpc.Dialer{}), want, grpc.WaitForReady(true))
		}, "a")
	}
}

// exclaiming is a codec that leaves a trace in each message.
type exclaiming struct{ encoding.CodecV2 }

func (c exclaiming) Marshal(m any) (mem.BufferSlice, error) {
	return c.CodecV2.Marshal(wrapperspb.String(m.(*text).Value + "!"))
}

// questioning has the older interface.
type questioning struct{}

func (questioning) Name() string                  { return "proto" }
func (questioning) Marshal(m any) ([]byte, error) { return []byte(m.(*text).Value + "?"), nil }

func (questioning) Unmarshal(b []byte, m any) error {
	m.(*text).Value = string(b)
	return nil
}

func TestRegisteredCodec(t *testing.T) {
	builtIn := encoding.GetCodecV2("proto")
	defer encoding.RegisterCodecV2(builtIn)
	for want, register := range map[string]func(){
		"hello!!": func() { encoding.RegisterCodecV2(exclaiming{builtIn}) },
		"hello??": func() { encoding.RegisterCodec(questioning{}) },
	} {
		register()
		onBothPaths(t, func(l *lab) {
			l.serve("a", echo)
			if got, err := call(l.Context(), l.dial(kithgrpc.Dialer{})); got != want {
				l.Errorf("the call returns %q, %v, want %q", got, err, want)
			}
		}, "a")
	}
}

func TestNewClient_NeedsRunningNode(t *testing.T) {
	if _, err := new(kithgrpc.Dialer).NewClient(name); err == nil {
		t.Error("NewClient without a node succeeds")
	}
	if _, err := (&kithgrpc.Dialer{Node: new(cluster.Node)}).NewClient(name); !errors.Is(err, cluster.ErrNotStarted) {
		t.Errorf("NewClient = %v, want ErrNotStarted", err)
	}
}
