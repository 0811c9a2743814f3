package mtls

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"kith/internal/tier"
)

// noFiles is a Network whose listeners fail a few times for lack of file descriptors.
type noFiles struct {
	system
	left atomic.Int32
}

type noFilesListener struct {
	net.Listener
	n *noFiles
}

func (n *noFiles) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	l, err := n.system.Listen(ctx, network, address)
	return &noFilesListener{l, n}, err
}

func (l *noFilesListener) Accept() (net.Conn, error) {
	if l.n.left.Add(-1) >= 0 {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	}
	return l.Listener.Accept()
}

func TestListen_TooManyOpenFiles(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	var log bytes.Buffer
	network := new(noFiles)
	network.left.Store(5)
	b.Network, b.Logger = network, slog.New(slog.NewTextHandler(&log, nil))
	n, sessions := listen(t, b)
	dialled := dialTo(t, a, n)
	accepted := nextSession(t, sessions)
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "raise the limit") {
		t.Errorf("the log is %q, want one line that says what to do", got)
	}
	closeBoth(dialled, accepted)
}

// Our port and the order in which addresses fail differ each time, but the text does not.
func TestDial_SameTextEachTime(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	n, _ := listen(t, b)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() { // resets each connection
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			conn.Read(make([]byte, 1))
			conn.(*net.TCPConn).SetLinger(0)
			conn.Close()
		}
	}()
	n.ID = a.ID()
	n.ID[0]++
	texts := make(map[string]bool)
	hosts := []string{ln.Addr().String(), n.Hosts[0]}
	for i := range 10 {
		n.Hosts = []string{hosts[i%2], hosts[(i+1)%2]}
		_, err := a.Dial(t.Context(), n)
		texts[err.Error()] = true
	}
	if len(texts) != 1 {
		t.Errorf("10 equal failures have %d texts: %v", len(texts), texts)
	}
}
