package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/gossip"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// offerCaller adds port 1, which answers with the name of the caller.
func offerCaller(n *cluster.Node) {
	n.Handle(1, "caller", port.Request, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		return []byte(m.Caller), nil
	}))
}

func call(ctx context.Context, from *cluster.Node, to string) (string, error) {
	c, err := from.ConnectTo(ctx, to, 1)
	if err != nil {
		return "", err
	}
	defer c.Close()
	reply, err := c.Request(ctx, nil)
	return string(reply), err
}

func state(c *clustertest.Cluster, observer, name string) gossip.State {
	m, _ := c.Node(observer).Member(p2ptest.ID(name))
	return m.State
}

// This test runs on real time, the others on virtual time.
func TestStart_NamesCount(t *testing.T) {
	c := clustertest.Start(t, func(n *cluster.Node) {
		offerCaller(n)
		n.Allow = map[uint16][]string{1: {"web-*"}}
		n.DialTimeout = time.Minute
	}, "db", "web-1", "guest")
	for from, want := range map[string]string{"db": "db", "web-1": "web-1", "guest": ""} {
		got, err := call(t.Context(), c.Node(from), "db")
		if got != want || errors.Is(err, port.ErrNotAllowed) != (want == "") {
			t.Errorf("%s calls db: %q, %v; want %q", from, got, err, want)
		}
	}
}

func TestKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "a", "b", "c")
		began := time.Now()
		c.Kill("c")
		if err, took := c.Node("c").Err(), time.Since(began); !errors.Is(err, cluster.ErrClosed) || took != 0 {
			t.Errorf("Err() = %v after a Kill of %v, want ErrClosed at once", err, took)
		}
		c.Wait()
		if got := state(c, "a", "c"); got != gossip.Dead {
			t.Errorf("a killed member is %v, want dead", got)
		}
	})
}

// Every member can be restarted, also the seeds, and several times in the same instant.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, offerCaller, "a", "b", "c", "d", "e")
		for _, name := range []string{"a", "b", "c"} {
			c.Kill(name)
		}
		for _, name := range []string{"e", "a", "a", "a"} {
			old := c.Node(name).ID()
			if n := c.Restart(name); n != c.Node(name) || n.ID().ID != old.ID || n.ID().Generation <= old.Generation {
				t.Errorf("Restart(%s) = %v after %v", name, n.ID(), old)
			}
		}
		c.Wait()
		if got, err := call(t.Context(), c.Node("e"), "a"); got != "e" {
			t.Errorf("e calls a: %q, %v", got, err)
		}
	})
}

func TestPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, offerCaller, "a", "b", "c", "d", "e")
		c.Network.Partition([]string{"d", "e"})
		time.Sleep(time.Minute)
		if got := state(c, "a", "e"); got == gossip.Alive {
			t.Errorf("a lists e as %v in a partition", got)
		}
		c.Restart("d")
		c.Network.Heal()
		c.Wait()
		if got, err := call(t.Context(), c.Node("d"), "a"); got != "d" {
			t.Errorf("d calls a: %q, %v", got, err)
		}
	})
}

func TestWait_ForPorts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "a", "b")
		offerCaller(c.Node("b"))
		c.Wait()
		if got := c.Node("a").Service("caller").Providers(); len(got) != 1 {
			t.Errorf("Providers() = %v, want b", got)
		}
	})
}

// A failure is a test that records why it was stopped.
type failure struct {
	testing.TB
	message chan string
}

func (f failure) Fatalf(format string, args ...any) {
	f.message <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMistakes(t *testing.T) {
	for want, mistake := range map[string]func(testing.TB){
		`two members are named "a"`: func(t testing.TB) { clustertest.Start(t, nil, "a", "a") },
		`member "a": cluster: start`: func(t testing.TB) {
			clustertest.Start(t, func(n *cluster.Node) { n.MaxMessage = -1 }, "a")
		},
		"do not agree after 5m0s: b lists a as": func(t testing.TB) {
			c := clustertest.Start(t, nil, "a", "b")
			c.Network.Cut("a", "b")
			offerCaller(c.Node("b"))
			c.Wait()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := failure{t, make(chan string, 2)}
			go func() { mistake(f); f.message <- "no failure" }()
			if got := <-f.message; !strings.Contains(got, want) {
				t.Errorf("the test ends with %q, want %q", got, want)
			}
		})
	}
}

// An Example has no testing.T, so it cannot run by itself.
func TestExample(t *testing.T) { synctest.Test(t, failover) }
