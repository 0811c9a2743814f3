package backend_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port"
)

const serveOuter = `{"do":"serve","port":7,"name":"outer","mode":"request"}`

func ask(t *testing.T, c *program, connect uint32, data string) (string, error) {
	reply, err := c.Request(t.Context(), frames.RequestBody{Connect: connect, Timeout: time.Hour, Data: []byte(data)})
	return string(reply), err
}

// holdCall lets b serve port 7 and receive a request of a, which must get the reply "done". Empty requests are
// answered at once.
func holdCall(t *testing.T, a, b *program, calls *sync.WaitGroup) (connect uint32, reply func([]byte, error)) {
	held := make(chan func([]byte, error), 1)
	serve(t, b, serveOuter, func(m *frames.MessageBody, reply func([]byte, error)) {
		if len(m.Data) == 0 {
			reply(nil, nil)
			return
		}
		held <- reply
	})
	connect = do(t, a, `{"do":"connect","peer":"b","port":7}`, nil)
	calls.Go(func() {
		if got, err := ask(t, a, connect, "hold"); got != "done" {
			t.Errorf("the call in progress = %q, %v", got, err)
		}
	})
	return connect, <-held
}

// awaitOwners waits until the node of c lists n providers of a service.
func awaitOwners(t *testing.T, c *program, service string, n int) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		var got admin.Owners
		_, err := c.Do(t.Context(), `{"do":"owners","service":"`+service+`","key":""}`, &got)
		if len(got.Owners) == n {
			return
		}
		if time.Now().After(end) {
			t.Errorf("%s has %d owners, want %d; error: %v", service, len(got.Owners), n, err)
			return
		}
	}
}

func TestDrain_AdmitsOnlyNestedCalls(t *testing.T) {
	a, b := startPair(t)
	var calls sync.WaitGroup
	serve(t, b, `{"do":"serve","port":8,"name":"inner","mode":"request"}`, upper)
	outer, reply := holdCall(t, a, b, &calls)
	awaitOwners(t, a, "outer", 1)
	awaitOwners(t, b, "inner", 1)
	calls.Go(func() {
		defer b.Close()
		if _, err := b.Do(t.Context(), `{"do":"drain","timeout":600000}`, nil); err != nil {
			t.Errorf("drain: %v", err)
		}
	})
	var err error
	for err == nil {
		_, err = ask(t, a, outer, "")
	}
	wantCode(t, "a new call", err, "ESHUTDOWN", true)
	awaitOwners(t, a, "outer", 0)
	awaitOwners(t, b, "inner", 0)
	next := b.sibling(t)
	_, err = ask(t, next, do(t, next, `{"do":"connect","peer":"self","port":8}`, nil), "x")
	wantCode(t, "a call of another program of the node", err, "ESHUTDOWN", true)
	for _, connect := range []string{`{"do":"connect","peer":"self","port":8}`, `{"do":"connect","peer":"@inner"}`} {
		if got, err := ask(t, b, do(t, b, connect, nil), "x"); err != nil {
			t.Errorf("a nested call with %s = %q, %v", connect, got, err)
		}
	}
	do(t, b, `{"do":"call_key","service":"inner","key":"k","data":"eA=="}`, nil)

	serve(t, next, serveOuter, replyWith("next", nil))
	reply([]byte("done"), nil)
	calls.Wait()
	if got, err := ask(t, a, do(t, a, `{"do":"connect","peer":"b","port":7}`, nil), ""); got != "next" {
		t.Errorf("a call to the successor = %q, %v", got, err)
	}
}

func TestDrain_Timeout(t *testing.T) {
	a, b := startPair(t)
	var calls sync.WaitGroup
	_, reply := holdCall(t, a, b, &calls)
	_, err := b.Do(t.Context(), `{"do":"drain","timeout":1}`, nil)
	wantCode(t, "drain", err, "ETIMEDOUT", false)
	_, err = a.Do(t.Context(), `{"do":"connect","peer":"b","port":7}`, nil)
	wantCode(t, "connect", err, "ENOPORT", true)
	reply([]byte("done"), nil)
	calls.Wait()
}

// The program stops during the first message. In mode send, the others then wait in the node. In mode request,
// it calls its own port.
func TestDrain_LongPolling(t *testing.T) {
	for mode, messages := range map[port.Mode]int32{port.Request: 1, port.Send: 20} {
		t.Run(mode.String(), func(t *testing.T) {
			a, b := startPair(t)
			from, c := admin.Open(a.socket), admin.Open(b.socket)
			defer from.Close()
			defer c.Close()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var calls sync.WaitGroup
			var handled atomic.Int32
			call := func() {
				defer stop()
				to := admin.Target{Peer: "b", Port: 7, Confirm: true}
				_, err := a.Do(t.Context(), `{"do":"connect","peer":"b","port":7}`, nil) // waits for the member
				for i := int32(0); i < messages && err == nil; i++ {
					if mode == port.Send {
						err = from.Send(t.Context(), to, nil, time.Hour)
					} else {
						_, err = from.Call(t.Context(), to, nil, time.Hour)
					}
				}
				if err != nil {
					t.Errorf("call: %v", err)
				}
			}
			drained := errors.New("not called")
			err := c.Serve(ctx, admin.Service{
				Port: 7, Mode: mode, Workers: 2, Ready: func() { calls.Go(call) }, Drained: func(err error) { drained = err },
				Handle: func(job context.Context, _ admin.Network, m *port.Message) ([]byte, error) {
					if string(m.Data) == "nested" {
						return nil, nil
					}
					for open := mode == port.Request; open; {
						stop()
						doc, err := c.Ports(job, "", "self")
						open = err == nil && len(doc.Ports) > 0
					}
					<-ctx.Done()
					handled.Add(1)
					if mode == port.Request {
						return c.Call(job, admin.Target{Peer: "self", Port: 7}, []byte("nested"), time.Hour)
					}
					return nil, job.Err()
				},
			})
			calls.Wait()
			if !errors.Is(err, context.Canceled) || drained != nil || handled.Load() != messages {
				t.Errorf("Serve = %v after %d of %d messages; drain: %v", err, handled.Load(), messages, drained)
			}
		})
	}
}

func TestDrain_LongPollingCountsWaitingMessages(t *testing.T) {
	tier.Integration(t) // waits for admin.DrainTimeout
	_, b := startPair(t)
	c := admin.Open(b.socket)
	defer c.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	send := func() {
		defer stop()
		for range 20 {
			if err := c.Send(t.Context(), admin.Target{Peer: "self", Port: 7, Confirm: true}, nil, time.Hour); err != nil {
				t.Errorf("Send: %v", err)
			}
		}
	}
	var drained error
	err := c.Serve(ctx, admin.Service{
		Port: 7, Mode: port.Send, Ready: send, Drained: func(err error) { drained = err },
		Handle: func(job context.Context, _ admin.Network, _ *port.Message) ([]byte, error) {
			<-job.Done()
			return nil, job.Err()
		},
	})
	if drained == nil || !strings.Contains(drained.Error(), " 20 calls") {
		t.Errorf("Serve = %v; drain = %v, want an error that counts all 20 messages", err, drained)
	}
}

const serveJobs = `{"do":"serve","port":7,"name":"jobs","mode":"send"}`

func TestDrain_LateMessages(t *testing.T) {
	network := &p2ptest.Network{Delay: 10 * time.Millisecond}
	t.Cleanup(func() { network.Close() })
	a, b := startNode(t, network, "a"), startNode(t, network, "b", "a:1")
	var handled atomic.Int32
	serve(t, b, serveJobs, func(_ *frames.MessageBody, reply func([]byte, error)) {
		handled.Add(1)
		reply(nil, nil)
	})
	connect := do(t, a, `{"do":"connect","peer":"b","port":7}`, nil)
	var stopping sync.WaitGroup
	stopping.Go(func() {
		defer b.Close()
		if _, err := b.Do(t.Context(), `{"do":"drain","timeout":600000}`, nil); err != nil {
			t.Errorf("drain: %v", err)
		}
	})
	var sent int32
	for a.Send(t.Context(), connect, nil) == nil {
		sent++
	}
	stopping.Wait()
	if handled.Load() != sent {
		t.Errorf("%d of %d messages are handled", handled.Load(), sent)
	}
}

func TestDrain_NodeWaitsForOneWayHandlers(t *testing.T) {
	_, b := startPair(t)
	held := make(chan func([]byte, error), 1)
	serve(t, b, serveJobs, func(_ *frames.MessageBody, reply func([]byte, error)) { held <- reply })
	serve(t, b, `{"do":"serve","port":8,"name":"inner","mode":"request"}`, upper)
	if err := b.Send(t.Context(), do(t, b, `{"do":"connect","peer":"self","port":7}`, nil), nil); err != nil {
		t.Fatal(err)
	}
	reply := <-held
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := b.node.Drain(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Drain = %v while the handler runs, want a timeout", err)
	}
	if _, err := ask(t, b, do(t, b, `{"do":"connect","peer":"self","port":8}`, nil), "x"); err != nil {
		t.Errorf("a nested call: %v", err)
	}
	reply(nil, nil)
	if err := b.node.Drain(t.Context()); err != nil {
		t.Errorf("Drain = %v", err)
	}
}
