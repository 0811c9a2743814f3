package daemon

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"kith/cluster"
	"kith/control/internal/exit"
)

func TestListenHint_FollowsFromTheError(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	failed := func(addr net.Addr, cause error) error {
		op := &net.OpError{Op: "listen", Net: addr.Network(), Addr: addr, Err: os.NewSyscallError("bind", cause)}
		return fmt.Errorf("p2p: listen: %w", op)
	}
	tcp := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 24080}
	for _, c := range []struct {
		name string
		err  error
		want string // the beginning
	}{
		{"busy TCP port", failed(tcp, syscall.EADDRINUSE), "another program uses TCP port 24080; --set local_host="},
		{"busy UDP port", failed(&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 30303}, syscall.EADDRINUSE), "another program uses UDP port 30303"},
		{"busy on Windows", failed(tcp, syscall.Errno(10048)), "another program uses TCP port 24080"},
		{"address of another machine", failed(tcp, syscall.EADDRNOTAVAIL), "this machine does not have the address 127.0.0.1; "},
		{"low port", failed(&net.TCPAddr{IP: net.IPv4zero, Port: 80}, syscall.EACCES), "only root may use ports below 1024"},
		{"forbidden", failed(tcp, syscall.EACCES), ""},
		{"host name", &net.OpError{Op: "listen", Net: "tcp", Err: &net.DNSError{Name: "x", IsNotFound: true}}, "local_host must have an address"},
		{"no memory", failed(tcp, syscall.ENOBUFS), ""},
		{"dial", &net.OpError{Op: "dial", Net: "tcp", Addr: tcp, Err: syscall.EADDRINUSE}, ""},
		{"full disk", fmt.Errorf("cluster: start: state file: %w", syscall.ENOSPC), ""},
		{"unknown", errors.New("it broke"), ""},
	} {
		got := ListenHint(t.Context(), c.err, "local_host")
		if c.want == "" && got != "" || !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: hint %q, want %q…", c.name, got, c.want)
		}
	}
}

func TestStartError_HintFollowsFromTheError(t *testing.T) {
	conf := &cluster.Config{CA: "ca.pem", Cert: "a.crt"}
	for _, c := range []struct {
		err  error
		code exit.Code
		hint string
	}{
		{&cluster.ConfigError{}, exit.Config, ""},
		{&os.PathError{Op: "open", Path: "x", Err: syscall.EACCES}, exit.Config, ""},
		{syscall.ENOSPC, exit.Failed, ""},
	} {
		e, ok := errors.AsType[*exit.Error](StartError(t.Context(), c.err, conf))
		if !ok || e.Code != c.code || e.Hint != c.hint {
			t.Errorf("StartError(%v) = %+v, want code %d, hint %q", c.err, e, c.code, c.hint)
		}
	}
}

func TestStartError_ScriptHasNoFlagSet(t *testing.T) {
	err := &net.OpError{Op: "listen", Net: "tcp", Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}, Err: syscall.EADDRNOTAVAIL}
	const want = "this machine does not have the address 192.0.2.1; the key local_host of startP2P sets another address"
	if e, ok := errors.AsType[*exit.Error](StartError(t.Context(), err, nil)); !ok || e.Hint != want {
		t.Errorf("StartError(%v) = %+v, want the hint %q", err, e, want)
	}
}
