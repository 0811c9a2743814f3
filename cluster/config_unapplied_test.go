package cluster_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/nat"
)

func TestConfig_UnappliedSettingsAreReported(t *testing.T) {
	conf, err := cluster.FromJSON([]byte(`{"ca_cert_file": "ca.pem", "cert_file": "a.crt", "key_file": "a.key",
		"seeds": ["lan"], "nat": "extip:192.0.2.1", "dash": "127.0.0.1:0"}`))
	if err != nil {
		t.Fatal(err)
	}
	unapplied := conf.Node().Unapplied
	if want := []string{"dash", "lan", "nat"}; !slices.Equal(unapplied, want) {
		t.Fatalf("Unapplied = %q, want %q", unapplied, want)
	}
	mapper, err := nat.Parse(conf.NAT)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n := clustertest.Start(t, func(n *cluster.Node) {
			n.Unapplied = unapplied
			n.NAT = mapper // the program applies this one
			n.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		}, "a").Node("a")
		p := n.Problems()
		if len(p) != 1 || p[0].Kind != cluster.ProblemConfig || p[0].NotReady || !strings.HasSuffix(p[0].Title, ": dash, lan") {
			t.Errorf("Problems = %+v, want a warning about dash and lan", p)
		}
		n.Close()
		if !strings.Contains(log.String(), "[dash lan]") {
			t.Errorf("the log has no warning about dash and lan:\n%s", &log)
		}
	})
}
