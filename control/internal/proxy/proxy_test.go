package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/tunnel"
	"kith/internal/hostname"
	"kith/internal/sockerr"
)

func TestParseAddr(t *testing.T) {
	for text, want := range map[string]string{
		"1080": "127.0.0.1:1080", "localhost:0": "127.0.0.1:0", "127.0.0.2:80": "127.0.0.2:80", "[::1]:80": "[::1]:80",
		"[::ffff:127.0.0.1]:80": "127.0.0.1:80",
	} {
		if got, err := ParseAddr(text); got.String() != want {
			t.Errorf("ParseAddr(%q) = %v, %v, want %s", text, got, err, want)
		}
	}
}

func TestListen_OnlyOnLoopback(t *testing.T) {
	for _, text := range []string{"", ":0", "*:0", "0.0.0.0:0", "[::]:0", "192.0.2.1:0", "name.invalid:0", "127.0.0.1", "65536"} {
		if s, err := Listen(text, everyUser, new(tunnel.Log)); !errors.Is(err, ErrAddress) {
			t.Errorf("Listen(%q) = %v, %v, want ErrAddress", text, s, err)
		}
	}
}

// A browser would send its requests to the program that has the port on ::1.
func TestListen_NeedsBothLoopbackAddresses(t *testing.T) {
	other, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Log("this machine has no IPv6, so no program can have that port")
		return
	}
	defer other.Close()
	if s, err := Listen(fmt.Sprint(other.Addr().(*net.TCPAddr).Port), everyUser, new(tunnel.Log)); !sockerr.Is(err, syscall.EADDRINUSE) {
		t.Errorf("Listen = %v, %v, want EADDRINUSE", s, err)
	}
}

func TestUsage(t *testing.T) {
	for at, want := range map[string]string{
		DefaultAddr:    "Browsers: http://NAME.localhost:24082   Others: socks5h://127.0.0.1:24082 and NAME.kith",
		"127.0.0.2:80": "socks5h://127.0.0.2:80 and NAME.kith",
	} {
		if got := Usage(netip.MustParseAddrPort(at)); got != want {
			t.Errorf("Usage(%s) = %q, want %q", at, got, want)
		}
	}
}

// tunnels are the two ways to open one, with the answers of the proxy.
var tunnels = map[string]struct{ request, answer string }{
	"SOCKS5":  {socksRequest("db1.kith", 22), "\x05\x00\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00"},
	"CONNECT": {request("CONNECT", "db1.kith:22", "db1.kith:22"), "HTTP/1.1 200 Connection established\r\n\r\n"},
}

// The client sends its data and its end without waiting for the answer, and the service replies afterwards.
func TestTunnel_EarlyDataAndHalfClose(t *testing.T) {
	for name, kind := range tunnels {
		t.Run(name, func(t *testing.T) {
			r, accept := newRawRig(t)
			data := strings.Repeat("0123456789", 1000) // more than the buffer of net/http
			c := r.send(kind.request + data)
			must(t, c.CloseWrite())
			service := accept()
			if got, err := io.ReadAll(service); string(got) != data || err != nil {
				t.Fatalf("the service has read %d bytes, %v, want %d", len(got), err, len(data))
			}
			write(t, service, "reply")
			service.Close()
			if got, err := io.ReadAll(c); string(got) != kind.answer+"reply" || err != nil {
				t.Errorf("the client has read %q, %v", got, err)
			}
			if got := r.takeDials(); got != "db1.kith:22" {
				t.Errorf("dialled %q, want db1.kith:22", got)
			}
		})
	}
}

func TestTunnel_FailuresAreResets(t *testing.T) {
	for name, kind := range tunnels {
		for _, failing := range []string{"client", "service", "proxy"} {
			t.Run(name+"/"+failing, func(t *testing.T) {
				r, accept := newRawRig(t)
				ends := map[string]*net.TCPConn{"client": r.send(kind.request), "service": accept()}
				write(t, ends["service"], "open")
				expect(t, ends["client"], kind.answer+"open")
				if failing == "proxy" {
					r.Close()
				} else {
					reset(t, ends[failing])
					delete(ends, failing)
				}
				for end, c := range ends {
					if _, err := io.ReadAll(c); !sockerr.Is(err, syscall.ECONNRESET) {
						t.Errorf("the %s reads %v, want a reset", end, err)
					}
				}
			})
		}
	}
}

func TestClose_EndsAllKindsOfConnections(t *testing.T) {
	r, accept := newRawRig(t)
	conns := []*net.TCPConn{r.send(""), r.send(socksGreeting), r.send("GET / HT"), r.send(request("GET", "/", "db1.localhost"))}
	service := accept()
	r.Close()
	for i, c := range append(conns, service) {
		if _, err := io.ReadAll(c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("connection %d is still open", i)
		}
	}
}

func TestOtherProtocolsAreReported(t *testing.T) {
	for _, first := range []string{"\x04", "\x16"} { // SOCKS4 and TLS
		r, _ := newRawRig(t)
		if got, _ := io.ReadAll(r.send(first)); len(got) > 0 {
			t.Errorf("the answer to %q is %q, want none", first, got)
		}
		if got := <-r.warnings; !strings.Contains(got, "SOCKS4 or TLS") {
			t.Errorf("the warning is %q", got)
		}
	}
}

// A pipe is a Conn in memory.
type pipe struct{ net.Conn }

func (p pipe) CloseWrite() error { return p.Close() }

func TestTimeouts(t *testing.T) {
	for input, want := range map[string]time.Duration{
		"": requestTimeout, "\x05": requestTimeout, socksGreeting: requestTimeout, "GET / HTTP/1.1\r\n": requestTimeout,
		socksRequest("silent.kith", 80):         dialTimeout,
		request("GET", "/", "silent.localhost"): dialTimeout,
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			c := &client{conn: pipe{far}, report: func(error) {}, dialer: func(ctx context.Context, _ hostname.Host, _ func(tunnel.Notice)) (Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}}
			go func() { _, _ = io.WriteString(near, input) }()
			go func() { _, _ = io.Copy(io.Discard, near) }()
			began := time.Now()
			c.serve(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("after %q the connection ends in %v, want %v", input, got, want)
			}
		})
	}
}
