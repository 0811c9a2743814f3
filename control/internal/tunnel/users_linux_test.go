package tunnel

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/control/internal/sockets"
	"kith/internal/endpoint"
	"kith/internal/proctest"
)

// onlyUser admits the user of the test, or with offset 1 another one.
func onlyUser(t *testing.T, offset int) sockets.Users {
	users, err := sockets.ParseUsers([]string{fmt.Sprint(os.Geteuid() + offset)})
	if err != nil {
		t.Fatal(err)
	}
	return users
}

func restricted(t *testing.T, users sockets.Users, report func(error)) *Listener {
	ln, err := Listen(t.Context(), "localhost", 0, report)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	if err := ln.Restrict(users); err != nil {
		t.Fatal(err)
	}
	return ln
}

func TestRestrict_ResetsOtherUsers(t *testing.T) {
	reports := make(chan error, 2)
	ln := restricted(t, onlyUser(t, 1), func(err error) { reports <- err })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			c.Close()
		}
	}()
	for _, at := range ln.Addrs() {
		c, err := net.Dial("tcp", at.String())
		if err == nil { // the reset can arrive before Dial returns
			defer c.Close()
			_, err = io.ReadAll(c)
		}
		if !errors.Is(err, syscall.ECONNRESET) {
			t.Fatalf("a connection to %v ends with %v, want a reset", at, err)
		}
		if got, want := <-reports, fmt.Sprintf("user %d is not listed in --users", os.Geteuid()); !strings.Contains(got.Error(), want) {
			t.Errorf("the listener reports %q, want %q", got, want)
		}
	}
}

func TestRestrict_RejectsAConnectionWithoutAUser(t *testing.T) {
	var ln *Listener
	var report error
	ln = restricted(t, onlyUser(t, 0), func(err error) {
		report = err
		ln.stop()
	})
	c, err := net.Dial("tcp", ln.String())
	if err != nil {
		t.Fatal(err)
	}
	from := c.LocalAddr().(*net.TCPAddr).AddrPort()
	_, err = io.WriteString(c, "last words")
	if err := errors.Join(err, c.Close()); err != nil {
		t.Fatal(err)
	}
	for ; err == nil; time.Sleep(time.Millisecond) { // until the system has forgotten the user
		_, err = sockets.Find(from, ln.Addrs()[0])
	}
	if accepted, err := ln.Accept(); err == nil {
		accepted.Close()
		t.Fatal("Accept has returned the connection")
	}
	if got := fmt.Sprint(report); !strings.Contains(got, "its user is unknown") || !strings.Contains(got, "(unix:PATH), or --users all") {
		t.Errorf("the listener reports %q, want the cause and both remedies", got)
	}
}

func TestRestrict_NeedsLoopback(t *testing.T) {
	for _, at := range []endpoint.Local{{Host: "0.0.0.0"}, {Path: filepath.Join(proctest.SocketDir(t), "s")}} {
		ln := listenAt(t, at)
		if err := ln.Restrict(onlyUser(t, 1)); !errors.Is(err, ErrNotLoopback) || !ln.Users().All() {
			t.Errorf("Restrict at %v = %v and admits %v, want ErrNotLoopback and all", at, err, ln.Users())
		}
	}
}
