package port_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/port"
)

// The two ends of a session in an open network.
type openEnds struct {
	net                *p2ptest.Network
	sender, receiver   *p2p.Server
	senderMux, sinkMux port.Mux
	client             *port.Client
}

// sendFive returns when the messages have been handled. Only the first has been confirmed.
func sendFive(t *testing.T, noDirect bool) *openEnds {
	t.Helper()
	e := &openEnds{net: &p2ptest.Network{Delay: time.Millisecond}}
	handled := make(chan struct{}, 8)
	sink := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { handled <- struct{}{}; return nil, nil })
	e.sender, e.receiver = e.net.Server("a", e.senderMux.Protocol()), e.net.Server("b", e.sinkMux.Protocol())
	e.net.Transport("a").NoDirect, e.net.Transport("b").NoDirect = noDirect, noDirect
	t.Cleanup(func() {
		e.sender.Close()
		e.receiver.Close()
		e.senderMux.Close()
		e.sinkMux.Close()
		e.net.Close()
	})
	err := errors.Join(e.sinkMux.Handle(1, "sink", port.Send, sink), e.sender.Start(), e.receiver.Start())
	if err == nil {
		e.client, err = e.senderMux.Connect(t.Context(), e.sender, e.receiver.Self(), 0, 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 5 {
		if err := e.client.Send(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		<-handled
	}
	return e
}

func TestServerClose_ReportsNoMessageThatHasArrived(t *testing.T) {
	for _, noDirect := range []bool{false, true} {
		t.Run(fmt.Sprint("receiver, NoDirect ", noDirect), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := sendFive(t, noDirect)
				if err := errors.Join(e.receiver.Close(), e.client.Flush(t.Context())); err != nil {
					t.Error(err)
				}
			})
		})
		t.Run(fmt.Sprint("sender, NoDirect ", noDirect), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := sendFive(t, noDirect)
				if err := errors.Join(e.sender.Close(), e.senderMux.Close()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestServerClose_WaitsASecondForConfirmations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := sendFive(t, false)
		e.net.Cut("a", "b")
		began := time.Now()
		err := errors.Join(e.sender.Close(), e.senderMux.Close())
		if _, ok := errors.AsType[*port.UnconfirmedError](err); !ok || time.Since(began) != time.Second {
			t.Errorf("Close = %v after %v, want an UnconfirmedError after 1s", err, time.Since(began))
		}
	})
}
