package mtls

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"kith/internal/disconnect"
	"kith/p2p"
)

// loopbackConns returns both ends of a TCP connection.
func loopbackConns(t *testing.T) (dialled, accepted net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if dialled, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialled.Close() })
	if accepted, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return dialled, accepted
}

// forwardedConns is like loopbackConns, with a TCP proxy in between.
func forwardedConns(t *testing.T) (dialled, accepted net.Conn) {
	var copies sync.WaitGroup
	t.Cleanup(copies.Wait)
	dialled, front := loopbackConns(t)
	back, accepted := loopbackConns(t)
	for addrPort(back.LocalAddr()) == addrPort(dialled.LocalAddr()) {
		back, accepted = loopbackConns(t)
	}
	for from, to := range map[net.Conn]net.Conn{front: back, back: front} {
		copies.Go(func() {
			io.Copy(to, from)
			to.(*net.TCPConn).CloseWrite()
		})
	}
	return dialled, accepted
}

func TestSession_ReportsFINOnlyWithoutProxy(t *testing.T) {
	w := newWorld(t)
	for want, connect := range map[bool]func(*testing.T) (_, _ net.Conn){true: loopbackConns, false: forwardedConns} {
		for _, dialled := range []bool{true, false} {
			ca, cb := connect(t)
			a, b := handshake(t, patient(w.transport("a")), patient(w.transport("b")), ca, cb)
			greetBoth(t, a, b)
			survivor, killed := b, ca
			if dialled {
				survivor, killed = a, cb
			}
			if _, err := survivor.Open(twoChannels); err != nil {
				t.Fatal(err)
			}
			killed.(*net.TCPConn).CloseWrite()
			<-survivor.Done()
			if err := survivor.Err(); errors.Is(err, disconnect.ErrFIN) != want || !errors.Is(err, p2p.DiscNetworkError) {
				t.Errorf("dialled = %v: Err = %v, want a network error that is ErrFIN: %v", dialled, err, want)
			}
			killed.Close()
			closeBoth(a, b)
		}
	}
}
