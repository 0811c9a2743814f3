package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/wiring"
	"kith/p2p/p2ptest"
	"kith/port"
)

func statsOf(t *testing.T, n *cluster.Node, service string) cluster.ServiceStats {
	t.Helper()
	all := n.Status().Services
	i := slices.IndexFunc(all, func(s cluster.ServiceStats) bool { return s.Name == service })
	if i < 0 {
		t.Fatalf("Status().Services has %d services, but not %q", len(all), service)
	}
	return all[i]
}

// wantCalls compares the results that are not 0.
func wantCalls(t *testing.T, n *cluster.Node, service string, want map[string]uint64) {
	t.Helper()
	got := statsOf(t, n, service).Calls
	maps.DeleteFunc(got, func(_ string, count uint64) bool { return count == 0 })
	if !maps.Equal(got, want) {
		t.Errorf("the calls to %q are %v, want %v", service, got, want)
	}
}

func handleWith(t *testing.T, n *cluster.Node, number uint16, service string, mode port.Mode, h port.HandlerFunc) {
	t.Helper()
	if err := n.Handle(number, service, mode, h); err != nil {
		t.Fatal(err)
	}
}

func TestServiceStats_Results(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, _ := startThree(t, net, nil)
		handleWith(t, b, 80, "jobs", port.Request, func(ctx context.Context, m *port.Message) ([]byte, error) {
			switch string(m.Data) {
			case "fail":
				return nil, errors.New("broken")
			case "decline":
				return nil, &port.Error{Code: 1}
			case "hang":
				<-ctx.Done()
				time.Sleep(time.Second)
			}
			return nil, nil
		})
		time.Sleep(5 * time.Second)
		jobs := a.Service("jobs")
		for _, data := range []string{"", "", "fail", "decline", "hang"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			jobs.Request(ctx, []byte(data))
			cancel()
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		jobs.Request(ctx, []byte("hang"))
		jobs.Request(t.Context(), make([]byte, 100<<20))
		jobs.Dial(t.Context())
		time.AfterFunc(time.Second, func() { net.Kill("b") })
		jobs.Request(t.Context(), []byte("hang"))
		wantCalls(t, a, "jobs", map[string]uint64{
			"ok": 2, "failed": 1, "declined": 1, "timeout": 1, "cancelled": 1, "rejected": 1, "no_provider": 1, "lost": 1,
		})
		st, measured := statsOf(t, a, "jobs"), uint64(0)
		for _, n := range st.Latency {
			measured += n
		}
		if measured != 7 || st.Duration < 3*time.Second || st.Latency.Quantile(0.8) != time.Microsecond<<20 {
			t.Errorf("Latency = %v and Duration = %v, want the 7 requests that were sent, of which 3 took a second", st.Latency, st.Duration)
		}
	})
}

func TestServiceStats_WaysToCall(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, c := startThree(t, net, nil)
		ctx, jobs, logs := t.Context(), a.Service("jobs"), a.Service("logs")
		own, release := wiring.Of(a).OwnService(a, "logs", maphash.MakeSeed())
		defer release()
		callAll := func() {
			jobs.RequestKey(ctx, "key", nil)
			for range jobs.RequestAll(ctx, nil) {
			}
			logs.SendAll(ctx, nil)
			own.Send(ctx, nil)
		}
		callAll()
		wantCalls(t, a, "jobs", map[string]uint64{"no_provider": 2})
		wantCalls(t, a, "logs", map[string]uint64{"no_provider": 2})
		for _, n := range []*cluster.Node{b, c} {
			offer(t, n, "jobs", 0)
			handleWith(t, n, 81, "logs", port.Send, func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
		}
		time.Sleep(5 * time.Second)
		if logs.TrySend(nil) {
			t.Fatal("TrySend has sent a message without a client")
		}
		callAll()
		jobs.RequestTo(ctx, "b", nil)
		jobs.RequestTo(ctx, "nobody", nil)
		if err := logs.Flush(ctx); err != nil || !logs.TrySend(nil) {
			t.Fatalf("Flush = %v, or TrySend has sent nothing", err)
		}
		wantCalls(t, a, "jobs", map[string]uint64{"no_provider": 2, "ok": 4, "unreachable": 1})
		wantCalls(t, a, "logs", map[string]uint64{"no_provider": 2, "ok": 4})
	})
}

// The caller has waited for both attempts, and has seen only the success.
func TestServiceStats_FailoverIsOneCall(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, c := startThree(t, net, nil)
		offer(t, b, "jobs", 0)
		offer(t, c, "jobs", 0)
		time.Sleep(5 * time.Second)
		jobs := a.Service("jobs")
		net.Kill(jobs.Owners("key")[0].Name)
		time.Sleep(10 * time.Millisecond) // the session has ended
		began := time.Now()
		if _, err := jobs.RequestKey(t.Context(), "key", nil); err != nil {
			t.Fatal(err)
		}
		wantCalls(t, a, "jobs", map[string]uint64{"ok": 1})
		if got, want := statsOf(t, a, "jobs").Duration, time.Since(began); got != want {
			t.Errorf("Duration = %v, want %v", got, want)
		}
	})
}

func TestServiceStats_WrongNamesDisplaceNoService(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, _, _ := startThree(t, net, nil)
		offer(t, a, "zoo", 0)
		names := []string{"zoo", "a\xff", strings.Repeat("a", 256)}
		for i := range 500 {
			names = append(names, fmt.Sprint("wrong-", i))
		}
		for _, name := range names {
			a.Service(name).Request(t.Context(), nil)
		}
		wantCalls(t, a, "zoo", map[string]uint64{"ok": 1})
		if all := a.Status().Services; len(all) != 200 || all[0].Name != "wrong-0" {
			t.Errorf("Status has %d services, beginning with %q, want 200 and wrong-0", len(all), all[0].Name)
		}
	})
}
