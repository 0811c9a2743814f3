package daemon

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/port"
)

func TestStart_FailureLeavesNothingRunning(t *testing.T) {
	enter(t)
	d := newDaemon(t, `"dash": "127.0.0.1:0", "admin": "ca.key"`)
	if err := d.Start(t.Context()); err == nil || d.Cluster.Err() == nil || d.dash.Start() == nil || d.Open.Server.Start() == nil {
		t.Errorf("Start = %v, and has not closed everything", err)
	}
}

func TestAttach_FailuresAreWarnings(t *testing.T) {
	enter(t)
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer busy.Close()
	d := newDaemon(t, fmt.Sprintf(`"dash": %q, "admin": "ca.key"`, busy.Addr()))
	notes := ""
	d.Note = func(format string, args ...any) { notes += fmt.Sprintf(format, args...) }
	d.Cluster = d.Config.Node()
	d.Cluster.Logger = d.Log
	must(t, d.Cluster.Start())
	d.Attach(t.Context())
	if !strings.Contains(notes, "no dashboard") || !strings.Contains(notes, "commands cannot reach") || d.Cluster.Ready() != nil {
		t.Errorf("notes = %q, Ready = %v; want two warnings and a ready node", notes, d.Cluster.Ready())
	}
}

func TestDrain_IsNotReadyInEitherNetwork(t *testing.T) {
	enter(t)
	for _, text := range []string{base, `{"open": {"listen": "", "discover": []}}`} {
		d := newDaemon(t)
		var err error
		d.Config, err = cluster.FromJSON([]byte(text))
		must(t, err)
		must(t, d.Start(t.Context()))
		client := admin.Open(d.Socket)
		defer client.Close()
		for _, want := range [][]string{{}, {"the node is draining: it accepts no new calls"}} {
			if s, err := client.Status(t.Context()); err != nil || s.NotReady == nil || !slices.Equal(s.NotReady, want) {
				t.Errorf("NotReady = %q, %v; want %q", s.NotReady, err, want)
			}
			if d.Cluster != nil { // shutdown would also close it
				must(t, d.Cluster.Drain(t.Context()))
			} else {
				must(t, d.Open.Drain(t.Context()))
			}
		}
		d.Stop()
	}
}

// A node in both networks can be a gateway.
func TestStop_HandlersOfTheOpenNetworkCanUseTheCluster(t *testing.T) {
	enter(t)
	gateway, caller := newDaemon(t), newDaemon(t, `"cert_file": "b.crt", "key_file": "b.key"`)
	must(t, gateway.Start(t.Context()))
	must(t, caller.Start(t.Context()))
	stopped, clusterErr := make(chan struct{}), make(chan error, 1)
	must(t, gateway.Open.Ports.Handle(1, "", port.Send, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
		go func() { gateway.Stop(); close(stopped) }()
		select {
		case <-gateway.Cluster.Done():
		case <-time.After(300 * time.Millisecond): // an idle node closes in less
		}
		clusterErr <- gateway.Cluster.Err()
		return nil, nil
	})))
	client, err := caller.Open.Connect(t.Context(), gateway.Open.Self(), 1)
	must(t, err)
	defer client.Close()
	must(t, client.Send(t.Context(), nil))
	if err := <-clusterErr; err != nil {
		t.Errorf("while the handler runs, Err() of the cluster = %v", err)
	}
	<-stopped
}
