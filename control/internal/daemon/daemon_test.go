package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/port"
	"kith/topic"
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

// Nothing would wait for the confirmation of a later message.
func TestStop_RefusesMessagesToTheOpenNetworkAfterItsWait(t *testing.T) {
	enter(t)
	sender, receiver := newDaemon(t), newDaemon(t, `"cert_file": "b.crt", "key_file": "b.key"`)
	must(t, sender.Start(t.Context()))
	must(t, receiver.Start(t.Context()))
	var arrived atomic.Int64
	must(t, receiver.Open.Ports.Handle(1, "", port.Send, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
		arrived.Add(1)
		return nil, nil
	})))
	client, err := sender.Open.Connect(t.Context(), receiver.Open.Self(), 1)
	must(t, err)
	defer client.Close()
	must(t, client.Send(t.Context(), nil))

	must(t, sender.shutdown())
	late := client.Send(t.Context(), nil)
	if !port.NotRun(late) {
		t.Errorf("Send after the last wait = %v, want an error that has not run", late)
	}
	must(t, errors.Join(sender.Stop(), receiver.Stop()))
	if n := arrived.Load(); n != 1 {
		t.Errorf("%d messages have arrived, want 1", n)
	}
}

func TestStop_FailsForUnconfirmedPublicationsInTheOpenNetwork(t *testing.T) {
	enter(t)
	d := newDaemon(t)
	must(t, d.Start(t.Context()))
	must(t, d.Open.Topics.Publish(t.Context(), "news", nil))
	err := d.Stop()
	if _, ok := errors.AsType[*topic.FlushError](err); !ok || exit.CodeOf(err) != exit.Partly {
		t.Errorf("Stop without a neighbour = %v, want a FlushError and the exit code %d", err, exit.Partly)
	}
}

func TestStop_FailsOnlyForOneWayMessages(t *testing.T) {
	for mode, want := range map[port.Mode]exit.Code{port.Send: exit.Partly, port.Request: exit.OK} {
		enter(t)
		d := newDaemon(t, `"drain_timeout": 100`)
		must(t, d.Start(t.Context()))
		started := make(chan struct{}, 3)
		must(t, d.Cluster.Handle(1, "", mode, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
			started <- struct{}{}
			<-ctx.Done()
			return nil, ctx.Err()
		})))
		client, err := (&reloadRig{Daemon: d, t: t}).member("b").ConnectTo(t.Context(), "a", 1)
		must(t, err)
		if mode == port.Send {
			must(t, errors.Join(client.Send(t.Context(), nil), client.Send(t.Context(), nil), client.Flush(t.Context())))
		} else {
			go client.Request(t.Context(), nil)
		}
		<-started
		if err := d.Stop(); exit.CodeOf(err) != want || (err != nil && !strings.Contains(err.Error(), "2 accepted one-way messages")) {
			t.Errorf("mode %v: Stop = %v, want the exit code %d, and the number of messages", mode, err, want)
		}
	}
}
