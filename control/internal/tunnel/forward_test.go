package tunnel

import (
	"context"
	"net"
	"syscall"
	"testing"

	"kith/port"
)

// A resetConn fails as a port.Conn does, whose errors have the id of the member.
type resetConn struct{ Conn }

func (resetConn) Read([]byte) (int, error) {
	return 0, &net.OpError{Op: "read", Net: "kith", Addr: port.Addr{Port: 22}, Err: syscall.ECONNRESET}
}

func TestForward_NamesTheTarget(t *testing.T) {
	var reported error
	ln, err := Listen(t.Context(), "127.0.0.1", 0, func(err error) { reported = err })
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := net.Dial("tcp", ln.String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	remote, member := pipe()
	defer member.Close()
	Options{}.forwardTo("port 22 of db1", func(context.Context) (Conn, error) { return resetConn{remote}, nil })(t.Context(), accepted.(Conn))
	if want := "port 22 of db1: " + syscall.ECONNRESET.Error(); reported == nil || reported.Error() != want {
		t.Errorf("the listener reports %q, want %q", reported, want)
	}
}
