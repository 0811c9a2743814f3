package backend

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/internal/wiring"
	"kith/port"
)

// behave replaces the service.
func (r *serviceRig) behave(serve func(*port.Conn)) {
	r.node.Unhandle(1)
	ln, err := r.node.Listen(1, "web")
	noError(r.t, err)
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			time.Sleep(time.Millisecond) // until the dial has returned
			serve(c.(*port.Conn))
			c.Close()
		}
	}()
}

// visit connects, reads for up to the given time, and resets the connection if the service has not finished.
func (r *serviceRig) visit(patience time.Duration) {
	c, err := r.node.Dial(r.t.Context(), "self:80")
	noError(r.t, err)
	defer c.Close()
	noError(r.t, c.SetDeadline(time.Now().Add(patience)))
	if _, err := io.ReadAll(c); err != nil {
		c.(*port.Conn).Reset()
	}
}

func resetAtOnce(c *port.Conn) { c.Reset() }

func staySilent(c *port.Conn) { io.Copy(io.Discard, c) }

func greetAndReset(c *port.Conn) {
	c.Write([]byte("hello"))
	time.Sleep(time.Millisecond)
	c.Reset()
}

func TestExposure_ResetsFailUntilASuccess(t *testing.T) {
	const failing = "port 80 fails all calls"
	synctest.Test(t, func(t *testing.T) {
		r := newServiceRig(t)
		after := func(serve func(*port.Conn), visits int, patience time.Duration, want string) {
			t.Helper()
			r.behave(serve)
			for range visits {
				r.visit(patience)
			}
			wantProblem(t, r.node, 10*time.Second, want)
		}
		after(staySilent, 5, time.Second, "") // the callers reset
		after(resetAtOnce, 4, time.Second, "")
		after(resetAtOnce, 1, time.Second, failing)
		wantProblem(t, r.node, 6*time.Minute, failing)
		noError(t, r.node.Ready())
		after(staySilent, 1, time.Second, failing)
		for _, repaired := range []func(*port.Conn){staySilent, greetAndReset, func(*port.Conn) {}} {
			after(repaired, 1, time.Minute, "")
			after(resetAtOnce, 4, time.Second, "")
			after(resetAtOnce, 1, time.Second, failing)
		}
		r.behave(greetAndReset)
		wiring.Of(r.node).Parts.Probe(t.Context())
		wantProblem(t, r.node, 10*time.Second, "")
	})
}

func TestExposure_ProbeNoticesAReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newServiceRig(t)
		r.behave(resetAtOnce)
		wiring.Of(r.node).Parts.Probe(t.Context())
		wantProblem(t, r.node, time.Minute, "port 80 is down")
		r.behave(staySilent)
		wantProblem(t, r.node, 10*time.Second, "")
		wantOneOutage(t, r.node)
	})
}

func TestServe_FailsUntilASuccess(t *testing.T) {
	const failing = "port 80 (job) fails all calls"
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "host", "caller")
		n := c.Node("host")
		b := New(n, nil, Info{})
		defer b.Close()
		stop := func() {}
		restart := func(name string, result error) {
			stop()
			h := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, result })
			var err error
			stop, err = b.Serve("", 80, name, port.Request, func(admin.Network) port.Handler { return h })
			noError(t, err)
			time.Sleep(10 * time.Second)
		}
		for _, want := range []string{"", "", "", "", failing} { // a few failures may be mistakes of the caller
			restart("job", errors.New("no database"))
			if _, err := c.Node("caller").Service("job").Request(t.Context(), nil); err == nil {
				t.Fatal("the call has succeeded")
			}
			wantProblem(t, n, 10*time.Second, want)
		}
		restart("other", nil)
		wantProblem(t, n, 0, "")
		restart("job", nil)
		wantProblem(t, n, 6*time.Minute, failing)
		noError(t, n.Ready())
		_, err := c.Node("caller").Service("job").Request(t.Context(), nil)
		noError(t, err)
		wantProblem(t, n, 10*time.Second, "")
	})
}
