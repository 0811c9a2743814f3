package examples

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

func restrictAccess(n *cluster.Node) {
	n.Allow = map[uint16][]string{5432: {"web-*"}}
	n.AllowServices = map[string][]string{"search": {"web-*", "laptop"}}
	n.Providers = map[string][]string{"search": {"search-*"}}
}

func logRefusals(n *cluster.Node, logger *slog.Logger) {
	n.OnAccess = func(e cluster.AccessEvent) {
		if e.Event == "refused" {
			logger.Warn("access refused", "member", e.Member, "port", e.Port)
		}
	}
}

// All members offer the service, but only one may. A caller must be on the lists for both its number and its name.
func TestAccessRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		c := clustertest.Start(t, func(n *cluster.Node) {
			restrictAccess(n)
			logRefusals(n, logger)
			name := func(context.Context, *port.Message) ([]byte, error) { return []byte(n.Name), nil }
			if err := n.Handle(5432, "search", port.Request, port.HandlerFunc(name)); err != nil {
				t.Fatal(err)
			}
		}, "search-1", "web-1", "laptop")
		for range 3 {
			if reply, err := c.Node("web-1").Service("search").Request(t.Context(), nil); err != nil || string(reply) != "search-1" {
				t.Errorf("the request of web-1 = %q, %v, want the reply of search-1", reply, err)
			}
		}
		if _, err := c.Node("laptop").Service("search").Request(t.Context(), nil); !errors.Is(err, port.ErrNotAllowed) {
			t.Errorf("the request of laptop = %v, want ErrNotAllowed", err)
		}
		if err := c.Node("search-1").FlushAccessLog(t.Context()); err != nil {
			t.Fatal(err)
		}
		if want := "member=laptop port=5432"; !strings.Contains(log.String(), want) {
			t.Errorf("the log is %q, want %q", log.String(), want)
		}
	})
}
