package cache

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
)

// A site is a database and the caches of the members a and b.
type site struct {
	*clustertest.Cluster
	t        *testing.T
	database sync.Map
	a, b     *Cache
}

const loadTime = time.Second

func newSite(t *testing.T) *site {
	s := &site{t: t}
	s.Cluster = clustertest.Start(t, func(n *cluster.Node) { n.Logger = slog.New(slog.DiscardHandler) }, "a", "b")
	s.a, s.b = s.newCache("a"), s.newCache("b")
	s.write("price", "1")
	s.write("stock", "1")
	time.Sleep(time.Second)
	return s
}

func (s *site) newCache(member string) *Cache {
	c, err := New(s.Node(member).Topics(), func(_ context.Context, key string) (string, error) {
		value, _ := s.database.Load(key)
		time.Sleep(loadTime)
		return value.(string), nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
	go c.Run(s.t.Context())
	return c
}

func (s *site) write(key, value string) {
	s.database.Store(key, value)
	if err := s.a.Changed(s.t.Context(), key); err != nil {
		s.t.Error(err)
	}
}

// expect reads a key on b.
func (s *site) expect(key, want string, cached bool) {
	s.t.Helper()
	began := time.Now()
	got, err := s.b.Get(s.t.Context(), key)
	if hit := time.Since(began) < loadTime; got != want || err != nil || hit != cached {
		s.t.Errorf("Get(%s) = %q, %v, cached: %v; want %q, cached: %v", key, got, err, hit, want, cached)
	}
}

func TestCache_ChangeDuringPartition(t *testing.T) {
	for name, test := range map[string]struct {
		partition time.Duration
		repaired  bool
	}{
		"the message is repaired": {20 * time.Second, true},
		"a gap empties the cache": {3 * time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.expect("price", "1", false)
				s.expect("stock", "1", false)
				s.Network.Partition([]string{"b"})
				s.write("price", "2")
				time.Sleep(test.partition)
				s.Network.Heal()
				s.Wait()
				time.Sleep(10 * time.Second)
				s.expect("price", "2", false)
				s.expect("stock", "1", test.repaired)
			})
		})
	}
}

func TestCache_ChangeDuringLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		time.AfterFunc(loadTime/2, func() { s.write("price", "2") })
		s.expect("price", "1", false)
		s.expect("price", "2", false)
		s.expect("price", "2", true)
	})
}
