package tunnel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/port"
)

func TestListen_Hosts(t *testing.T) {
	for host, want := range map[string][2]bool{ // whether 127.0.0.1 and ::1 can connect
		"localhost": {true, true},
		"":          {true, true},
		"127.0.0.1": {true, false},
		"0.0.0.0":   {true, false},
		"::1":       {false, true},
		"::":        {false, true},
	} {
		want[1] = want[1] && isLocal(netip.IPv6Loopback())
		if want == [2]bool{} {
			continue
		}
		got := usedLoopbacks(t, host, want)
		for i := 0; i < 10 && got != want; i++ { // another program may have the same port at the other address
			got = usedLoopbacks(t, host, want)
		}
		if got != want {
			t.Errorf("Listen(%q) uses 127.0.0.1 and ::1: %v, want %v", host, got, want)
		}
	}
}

// usedLoopbacks listens at host and reports whether that uses 127.0.0.1 and ::1. It connects to the expected
// addresses, because macOS lets a socket bind one of them while another listens at all addresses.
func usedLoopbacks(t *testing.T, host string, expected [2]bool) (used [2]bool) {
	t.Helper()
	ln, err := Listen(t.Context(), host, 0, nil)
	if err != nil {
		t.Fatalf("Listen(%q): %v", host, err)
	}
	defer ln.Close()
	number := ln.Addrs()[0].Port()
	for i, addr := range []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()} {
		var probe io.Closer
		if expected[i] {
			probe, err = net.Dial("tcp", netip.AddrPortFrom(addr, number).String())
			used[i] = err == nil
		} else {
			probe, err = listenTCP(addr, number)
			used[i] = err != nil && isLocal(addr)
		}
		if err == nil {
			probe.Close()
		}
	}
	return used
}

func TestListen_InUse(t *testing.T) {
	first, err := Listen(t.Context(), "127.0.0.1", 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if ln, err := Listen(t.Context(), "localhost", first.Addrs()[0].Port(), nil); err == nil {
		t.Errorf("Listen uses only %v, although 127.0.0.1 is another program", ln.Addrs())
		ln.Close()
	}
}

// A deadline stands for any error of Accept that passes, such as a lack of file descriptors.
func TestServe_SurvivesErrorsAndReportsRefusals(t *testing.T) {
	reports := make(chan error, 10)
	ln, err := Listen(t.Context(), "127.0.0.1", 0, func(err error) { reports <- err })
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		Serve(ctx, ln, 1, func(ctx context.Context, c Conn) {
			_, _ = c.Write([]byte("x"))
			<-ctx.Done()
			c.Close()
		})
	}()
	_ = ln.sockets[0].SetDeadline(time.Unix(1, 0))
	<-reports
	_ = ln.sockets[0].SetDeadline(time.Time{})
	for _, want := range []int{1, 0} { // the second one is too many
		n := 0
		if c, err := net.Dial("tcp", ln.Addr().String()); err == nil { // the reset can arrive during the dial
			defer c.Close()
			n, _ = c.Read(make([]byte, 1))
		}
		if n != want {
			t.Errorf("%d bytes arrived, want %d", n, want)
		}
	}
	if err := <-reports; !errors.Is(err, port.ErrBusy) {
		t.Errorf("reported %v, want ErrBusy", err)
	}
	cancel()
	<-ended
}

func TestLog_Failures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines []string
		log := &Log{Print: func(l Line) { lines = append(lines, l.Text) }}
		for i := range 100 {
			log.Add(fmt.Errorf("error %d", i))
			time.Sleep(70 * time.Millisecond)
		}
		log.Close()
		want := []string{
			"a connection has failed: error 0",
			"71 connections have failed (72 since the start), the last one: error 71",
			"28 connections have failed (100 since the start), the last one: error 99",
		}
		if !slices.Equal(lines, want) {
			t.Errorf("lines = %q, want %q", lines, want)
		}
	})
}
