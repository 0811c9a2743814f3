package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

// The first functions of this file are in docs/GROUPS.md and docs/GO.md.

// versions asks every member for its version.
func versions(ctx context.Context, n *cluster.Node) (lines []string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for r := range n.Service("version").RequestAll(ctx, nil) {
		if r.Err != nil {
			lines = append(lines, r.Err.Error()) // it names the member
			continue
		}
		lines = append(lines, fmt.Sprintf("%s has %s", r.Name, r.Data))
	}
	return lines
}

// lookUp asks the member that caches a key.
func lookUp(ctx context.Context, n *cluster.Node, key string) ([]byte, error) {
	return n.Service("cache").RequestKey(ctx, key, []byte(key))
}

// stop gives the calls in progress ten seconds.
func stop(n *cluster.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return n.Shutdown(ctx)
}

func TestCacheSurvivesAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(n *cluster.Node) {
			n.Handle(1, "cache", port.Request, echo)
		}, "a", "b", "c")
		c.Kill("c")
		c.Wait() // until a and b have declared it dead, on virtual time
		if value, err := lookUp(t.Context(), c.Node("a"), "user:43"); err != nil {
			t.Errorf("lookUp = %q, %v", value, err)
		}
	})
}

func TestManual_Groups(t *testing.T) {
	setup := func(n *cluster.Node) {
		n.Handle(2, "version", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return []byte("1.2"), nil }))
	}
	inGroup(t, "a b c", setup, func(t *testing.T, c *clustertest.Cluster) {
		if err := stop(c.Node("c")); err != nil {
			t.Error(err)
		}
		c.Wait()
		if got := versions(t.Context(), c.Node("a")); !slices.Equal(slices.Sorted(slices.Values(got)), []string{"a has 1.2", "b has 1.2"}) {
			t.Errorf("versions() = %q", got)
		}
	})
}
