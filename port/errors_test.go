package port

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestClosedError(t *testing.T) {
	for _, test := range []struct {
		cause error
		want  string
	}{
		{nil, "session closed"},
		{ErrClosed, "session closed"},
		{p2p.DiscIdle, "session closed: " + p2p.DiscIdle.Error()},
	} {
		err := closedError(test.cause)
		if err.Error() != test.want || !errors.Is(err, ErrClosed) || !errors.Is(err, net.ErrClosed) {
			t.Errorf("closedError(%v) = %q, want %q and an ErrClosed", test.cause, err, test.want)
		}
	}
}

func TestNotRun_Errors(t *testing.T) {
	for _, test := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{errors.New("other"), false},
		{context.DeadlineExceeded, false},
		{ErrClosed, false},
		{closedError(p2p.DiscTooManyPeers), false},
		{&RemoteError{"busy"}, false},
		{wireError(codeReplySize, 1<<32|1, ""), false},
		{wireError(codeDeadline, 0, ""), false},
		{wireError(77, 0, ""), false},
		{wireError(codeNoPort, 0, ""), true},
		{wireError(codeWrongMode, 1, ""), true},
		{wireError(codeBusy, 0, ""), true},
		{wireError(codeBusy, 0, portBlocked), true},
		{wireError(codeTooLarge, 1, ""), true},
		{wireError(codeStale, 1, ""), true},
		{wireError(codeDraining, 0, ""), true},
		{&UnreachableError{errors.New("x")}, true},
		{errors.Join(ErrBusy, ErrNoPort), true},
		{errors.Join(ErrBusy, ErrClosed), false},
	} {
		for _, err := range []error{test.err, fmt.Errorf("cluster: %w", test.err)} {
			if got := NotRun(err); got != test.want {
				t.Errorf("NotRun(%v) = %v, want %v", err, got, test.want)
			}
		}
	}
}

func TestNotRun_Calls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Mux{MaxMessage: 1 << 20}
		r := newRig(t, new(p2ptest.Network), new(Mux), b)
		var runs atomic.Int32
		handle(t, b, 1, Request, func(ctx context.Context, m *Message) ([]byte, error) {
			if string(m.Data) == "busy" {
				return nil, ErrBusy
			}
			runs.Add(1)
			switch string(m.Data) {
			case "fail":
				return nil, errors.New("failed")
			case "large reply":
				return make([]byte, 2<<20), nil
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		handle(t, b, 2, Send, echo)
		c, oneWay := r.connect(t, 1), r.connect(t, 2)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		request := func(ctx context.Context, c *Client, data string) func() error {
			return func() error {
				_, err := c.Request(ctx, []byte(data))
				return err
			}
		}
		check := func(name string, want bool, call func() error) {
			t.Helper()
			before := runs.Load()
			err := call()
			if ran := runs.Load() > before; err == nil || NotRun(err) != want || ran == want {
				t.Errorf("%s: NotRun(%v) = %v, handler called: %v; want %v", name, err, NotRun(err), ran, want)
			}
		}
		check("busy", true, request(ctx, c, "busy"))
		check("wrong mode", true, request(ctx, oneWay, ""))
		check("too large", true, request(ctx, c, string(make([]byte, 2<<20))))
		check("canceled before", true, request(canceled, c, ""))
		check("handler failed", false, request(ctx, c, "fail"))
		check("reply too large", false, request(ctx, c, "large reply"))
		check("canceled", false, request(ctx, c, "wait"))
		check("no such port", true, func() error {
			_, err := r.a.Connect(t.Context(), r.srvA, r.nodeB, 0, 3)
			return err
		})
		check("session ends", false, func() error {
			time.AfterFunc(time.Second, func() { r.srvB.Close() })
			return request(t.Context(), c, "wait")()
		})
		check("node absent", true, request(t.Context(), c, ""))
		check("one-way, node absent", true, func() error { return oneWay.Send(t.Context(), nil) })
		c.Close()
		check("Client closed", true, request(t.Context(), c, ""))
		if err := request(t.Context(), c, "")(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Request after Close = %v, want net.ErrClosed", err)
		}
	})
}

func TestTooLargeError_NamesSetting(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m, large := &Mux{MaxMessage: 1 << 20}, make([]byte, 1<<20+1)
		handle(t, m, 1, Request, func(context.Context, *Message) ([]byte, error) { return large, nil })
		handle(t, m, 2, Send, echo)
		handle(t, m, 3, Unreliable, echo)
		c := connect(m, 1)
		_, request := c.Request(withTimeout(t), large)
		_, reply := c.Request(withTimeout(t), nil)
		for _, test := range []struct {
			name string
			err  error
			want bool
		}{
			{"request", request, true},
			{"reply", reply, true},
			{"one-way", connect(m, 2).Send(withTimeout(t), large), true},
			{"unreliable", connect(m, 3).Send(withTimeout(t), large), false}, // no setting raises its limit
		} {
			if !errors.Is(test.err, ErrTooLarge) || strings.Contains(test.err.Error(), "MaxMessage") != test.want {
				t.Errorf("%s: %v, want ErrTooLarge that names MaxMessage: %v", test.name, test.err, test.want)
			}
		}
	})
}

func TestUnreachableError_NamesLimitOfPeers(t *testing.T) {
	err := &UnreachableError{&p2p.DisconnectError{Reason: p2p.DiscTooManyPeers, Remote: true, Text: "too many peers: 3 of 3"}}
	if want := "unreachable: too many peers (usually max_sessions, open.max_peers, or MaxPeers in Go)"; err.Error() != want {
		t.Errorf("Error() = %q, want %q", err, want)
	}
}

func TestUnreachableError_SameTextForAllAttempts(t *testing.T) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	timeout := fmt.Errorf("read udp 10.0.0.1:4711: %w", os.ErrDeadlineExceeded)
	for _, err := range []error{
		fmt.Errorf("p2p: dial b: mtls: dial 10.0.0.2:1: %w", refused),
		fmt.Errorf("p2p: dial b: %w, retry in 3s: %w", p2p.ErrBackOff, refused),
		errors.Join(refused, timeout),
		errors.Join(timeout, refused, refused),
		listError{nil, refused}, // errors of quic-go are like this
	} {
		if got, want := (&UnreachableError{err}).Error(), "unreachable: connection refused"; got != want {
			t.Errorf("text of %q = %q, want %q", err, got, want)
		}
	}
	if got := (&UnreachableError{timeout}).Error(); got != "unreachable: timed out" {
		t.Errorf("text of a timeout = %q", got)
	}
	text := "peer said: refused: certificate revoked"
	remote := &p2p.DisconnectError{Reason: p2p.DiscRefused, Text: "certificate revoked", Remote: true}
	if got := (&UnreachableError{fmt.Errorf("p2p: dial b: %w", remote)}).Error(); got != "unreachable: "+remote.Error() {
		t.Errorf("text of a rejection = %q, want %q", got, text)
	}
}

type listError []error

func (listError) Error() string     { return "several errors" }
func (e listError) Unwrap() []error { return e }

func TestClient_SameTextDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c := newPatientRig(t)
		r.kill(t)
		r.request(t.Context(), c) // may report the end of the session
		texts := make(map[string]int)
		for i := range 100 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(1+i%30)*100*time.Millisecond)
			for _, c := range []*Client{c, nil} {
				if _, err := r.request(ctx, c); err == nil {
					t.Fatal("request to an absent node succeeded")
				} else {
					texts[err.Error()]++
				}
			}
			cancel()
		}
		if len(texts) > 2 { // one from Request and one from Connect
			t.Errorf("%d different texts during an outage: %v", len(texts), texts)
		}
	})
}
