package daemon_test

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/control/daemon"
	"kith/internal/proctest"
	"kith/internal/tier"
)

func TestMain(m *testing.M) { os.Exit(proctest.Run(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// configure changes to a directory with a certificate that expires tomorrow, so that a new key is used at once.
func configure(t *testing.T) *cluster.Config {
	t.Helper()
	t.Chdir(t.TempDir())
	issued := time.Now().AddDate(0, 0, -89)
	_, err := cert.Dir{}.CreateCA(cert.CAOptions{Now: issued})
	must(t, err)
	_, err = cert.Dir{}.Issue(cert.NodeOptions{Name: "a", Now: issued})
	must(t, err)
	conf, err := cluster.FromJSON([]byte(`{"ca_cert_file": "ca.pem", "cert_file": "a.crt", "key_file": "a.key", "local_host": "127.0.0.1:0"}`))
	must(t, err)
	return conf
}

func TestRun_SetupFails(t *testing.T) {
	failure := errors.New("no database")
	setup := func(*cluster.Node) error { return failure }
	if err := daemon.Run(t.Context(), configure(t), setup); !errors.Is(err, failure) {
		t.Errorf("Run = %v, want the error of setup", err)
	}
	open, err := cluster.FromJSON([]byte(`{"open": {"listen": "127.0.0.1:0", "discover": []}}`))
	must(t, err)
	if err := daemon.Run(t.Context(), open, setup); !errors.Is(err, daemon.ErrNoCluster) {
		t.Errorf("Run without a cluster = %v, want ErrNoCluster", err)
	}
}

func TestRun_RestartsForNewKey(t *testing.T) {
	tier.Integration(t)
	conf := configure(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var latest atomic.Pointer[cluster.Node]
	result := make(chan error, 1)
	go func() {
		result <- daemon.Run(ctx, conf, func(n *cluster.Node) error {
			latest.Store(n)
			return nil
		})
	}()
	awaitNodeAfter := func(earlier *cluster.Node) (n *cluster.Node) {
		if !proctest.Poll(5*time.Minute, func() bool {
			if len(result) > 0 {
				t.Fatalf("Run has returned %v", <-result)
			}
			n = latest.Load()
			return n != earlier && n.Addr() != nil
		}) {
			t.Fatal("no node has started")
		}
		return n
	}
	first := awaitNodeAfter(nil)
	must(t, errors.Join(os.Remove("a.crt"), os.Remove("a.key")))
	_, err := cert.Dir{}.Issue(cert.NodeOptions{Name: "a"})
	must(t, err)
	second := awaitNodeAfter(first)
	if first.Err() == nil || first.ID().ID == second.ID().ID {
		t.Errorf("the first node has Err = %v and the id %v, the second %v; want that it is replaced", first.Err(), first.ID(), second.ID())
	}
	cancel()
	if err := <-result; err != nil || second.Err() == nil {
		t.Errorf("Run = %v, and the node has Err = %v; want nil and a closed node", err, second.Err())
	}
}
