package programs_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/control/internal/admin/admintest"
	"kith/control/internal/backend"
	"kith/control/internal/frames"
	"kith/control/internal/programs"
	"kith/port"
)

// An absenceRig has a program at node a with credit for an operation that leads to the service log of node b.
type absenceRig struct {
	*clustertest.Cluster
	t       *testing.T
	conn    net.Conn
	answers chan frames.Frame
	handled chan string
	maxPost atomic.Int32 // of the latest credit frame
}

const (
	toLog      = 1 // the id of that operation
	connectAll = `{"do":"connect_all","service":"log","credit":true}`
)

func withAbsenceRig(t *testing.T, test func(t *testing.T, r *absenceRig)) {
	for name, operation := range map[string]string{
		"port":    `{"do":"connect","peer":"b","port":7,"credit":true}`,
		"service": `{"do":"connect","peer":"@log","credit":true}`,
		"all":     connectAll,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newAbsenceRig(t, operation)) })
		})
	}
}

func newAbsenceRig(t *testing.T, operation string) *absenceRig {
	r := &absenceRig{t: t, answers: make(chan frames.Frame, 1), handled: make(chan string, 10)}
	r.Cluster = clustertest.Start(t, r.setUp, "a", "b", "c")
	r.attach()
	r.mustCall(frames.Do, toLog, operation)
	r.mustCall(frames.Send, 2, "\x00\x00\x00\x01"+"0")
	r.mustCall(frames.Do, 2, `{"do":"confirm"}`)
	return r
}

func (r *absenceRig) setUp(n *cluster.Node) {
	if n.Name == "b" {
		r.offer(n, r.handled)
	}
}

func (r *absenceRig) offer(n *cluster.Node, handled chan<- string) {
	err := n.Handle(7, "log", port.Send, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		handled <- string(m.Data)
		return nil, nil
	}))
	if err != nil {
		r.t.Fatal(err)
	}
}

// An idleListener has no connections.
type idleListener struct {
	net.Listener
	ctx  context.Context
	stop func()
}

func (l idleListener) Accept() (net.Conn, error) {
	<-l.ctx.Done()
	return nil, net.ErrClosed
}

func (l idleListener) Close() error {
	l.stop()
	return nil
}

func (r *absenceRig) attach() {
	ctx, stop := context.WithCancel(context.Background())
	b := backend.New(r.Node("a"), nil, backend.Info{})
	s := &programs.Server{Backend: b, Listener: admintest.InMemory(idleListener{ctx: ctx, stop: stop}), Logger: slog.New(slog.DiscardHandler)}
	s.Start()
	ours, theirs := net.Pipe()
	r.conn = ours
	var loops sync.WaitGroup
	loops.Go(func() { s.ServePipe(theirs) })
	loops.Go(func() {
		in := frames.NewReader(ours)
		for f, err := in.Next(); err == nil; f, err = in.Next() {
			if f.Type == frames.Credit {
				r.maxPost.Store(int32(binary.BigEndian.Uint32(f.Body[4:])))
			} else {
				r.answers <- frames.Frame{Type: f.Type, Body: f.Keep()}
			}
		}
	})
	r.t.Cleanup(func() {
		ours.Close()
		s.Close()
		loops.Wait()
		b.Close()
	})
}

func (r *absenceRig) write(kind frames.Type, id uint32, body string) {
	r.t.Helper()
	if _, err := r.conn.Write(frames.Append(nil, kind, id, []byte(body))); err != nil {
		r.t.Fatal(err)
	}
}

func (r *absenceRig) mustCall(kind frames.Type, id uint32, body string) {
	r.t.Helper()
	r.write(kind, id, body)
	if f := <-r.answers; f.Type != frames.Result {
		r.t.Fatalf("%q fails: %s", body, f.Body)
	}
}

// post stands for a program that has not seen the withdrawal of its credit.
func (r *absenceRig) post() {
	r.t.Helper()
	for _, message := range []string{"1", "2", "3"} {
		r.write(frames.Post, toLog, message)
	}
}

const confirmAll = `{"do":"confirm","timeout":600000}`

func (r *absenceRig) wantAllHandled() {
	r.t.Helper()
	r.wantHandled(r.handled, "0123")
}

func (r *absenceRig) wantHandled(handled chan string, want string) {
	r.t.Helper()
	r.mustCall(frames.Do, 2, confirmAll)
	synctest.Wait()
	got := ""
	for len(handled) > 0 {
		got += <-handled
	}
	if got != want {
		r.t.Errorf("the messages %s were handled, want %s", got, want)
	}
}

func TestPost_WaitsThroughAnOutage(t *testing.T) {
	withAbsenceRig(t, func(_ *testing.T, r *absenceRig) {
		r.Network.Partition([]string{"a", "c"}, []string{"b"})
		time.Sleep(15 * time.Second) // the session is closed
		r.post()
		time.Sleep(30 * time.Second)
		r.Network.Heal()
		r.wantAllHandled()
	})
}

func TestPost_WaitsThroughARestart(t *testing.T) {
	for _, delay := range []time.Duration{time.Millisecond, 5 * time.Second} {
		withAbsenceRig(t, func(t *testing.T, r *absenceRig) {
			stopped := make(chan error, 1)
			go func() { stopped <- r.Node("b").Shutdown(t.Context()) }()
			time.Sleep(delay)
			r.post()
			if err := <-stopped; err != nil {
				t.Fatal(err)
			}
			time.Sleep(30 * time.Second)
			r.Restart("b")
			r.wantAllHandled()
		})
	}
}

func TestPost_AllAreGivenUpAfterOneMinute(t *testing.T) {
	withAbsenceRig(t, func(t *testing.T, r *absenceRig) {
		r.Network.Partition([]string{"a", "c"}, []string{"b"})
		time.Sleep(15 * time.Second)
		r.post()
		began := time.Now()
		r.write(frames.Do, 2, confirmAll)
		f := <-r.answers
		if took := time.Since(began); !bytes.Contains(f.Body, []byte(`"unconfirmed":3`)) || took < time.Minute || took >= 2*time.Minute {
			t.Errorf("confirm = %s after %v, want 3 unconfirmed messages after a minute", f.Body, took)
		}
	})
}

// addProvider makes c offer the service too, and returns its messages.
func (r *absenceRig) addProvider() chan string {
	handled := make(chan string, 10)
	r.offer(r.Node("c"), handled)
	time.Sleep(5 * time.Second)
	return handled
}

func TestPostToAll_NoCreditForSeveralProviders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAbsenceRig(t, connectAll)
		before := r.maxPost.Load()
		second := r.addProvider()
		r.post()
		r.wantHandled(second, "123")
		r.wantAllHandled() // the first post finds only this stream open, and must not be repeated there
		afterPosts := r.maxPost.Load()
		r.mustCall(frames.Send, 2, "\x00\x00\x00\x01"+"4")
		if afterSend := r.maxPost.Load(); before == 0 || afterPosts != 0 || afterSend != 0 {
			t.Errorf("a post may have %d bytes with one provider, and then %d and %d; want credit only at first", before, afterPosts, afterSend)
		}
	})
}

func TestPostToAll_WaitsForTheProviderThatLacksIt(t *testing.T) {
	for name, restarts := range map[string]bool{"outage": false, "restart": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newAbsenceRig(t, connectAll)
				second := r.addProvider()
				r.Node("b").Unhandle(7) // so that the post finds no open stream
				r.offer(r.Node("b"), r.handled)
				time.Sleep(time.Second)
				r.Network.Partition([]string{"a", "c"}, []string{"b"})
				r.post()
				time.Sleep(45 * time.Second)
				if restarts {
					r.Kill("b")
					r.Restart("b")
				}
				r.Network.Heal()
				r.wantAllHandled()
				r.wantHandled(second, "123")
			})
		})
	}
}
