package mtls

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/dialrace"
	"kith/internal/httpproxy"
	"kith/internal/tier"
	"kith/node"
)

// A proxy answers CONNECT when it has reached the node, so only the silence after that is the node's.
func TestHTTPProxy_TimeoutAfterConnectIsBusy(t *testing.T) {
	tier.Integration(t)
	for answer, want := range map[string]bool{"HTTP/1.1 200 OK\r\n\r\n": true, "": false} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			io.WriteString(conn, answer)
			io.Copy(io.Discard, conn)
		}))
		t.Cleanup(proxy.Close)
		network, err := HTTPProxy(proxy.URL)
		if err != nil {
			t.Fatal(err)
		}
		tr := newWorld(t).transport("a")
		tr.Network, tr.NoQUIC = network, true
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err = tr.Dial(ctx, &node.Node{ID: node.ID{1}, Hosts: []string{"node.invalid:7000"}})
		cancel()
		if _, busy := errors.AsType[*dialrace.BusyError](err); busy != want || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the answer %q, Dial = %v and busy = %v, want a timeout and %v", answer, err, busy, want)
		}
	}
}

var errDirect = errors.New("dialled directly")

// officeNetwork returns the network of a setting. A dial of another address than the proxy's fails with errDirect
// before it sends anything. If silent is set, the proxy's address does not answer.
func officeNetwork(t *testing.T, setting, proxy string, silent bool) Network {
	t.Helper()
	t.Setenv("HTTPS_PROXY", "ann:sesame@"+proxy)
	t.Setenv("NO_PROXY", "none.invalid")
	network, err := HTTPProxy(setting)
	if err != nil {
		t.Fatal(err)
	}
	network.(*proxyNetwork).ControlContext = func(ctx context.Context, _, address string, _ syscall.RawConn) error {
		if address != proxy {
			return errDirect
		}
		if silent {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	return network
}

const outsideAddress = "203.0.113.1:443"

func TestHTTPProxy_RejectionIsNeitherRepeatedNorBypassed(t *testing.T) {
	for setting, bypass := range map[string]bool{"env": false, "env-or-direct": true} {
		var logins atomic.Int32
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			logins.Add(1)
			w.WriteHeader(http.StatusProxyAuthRequired)
		}))
		network := officeNetwork(t, setting, proxy.Listener.Addr().String(), false)
		for range 3 {
			_, err := network.DialContext(t.Context(), "tcp", outsideAddress)
			if e, ok := errors.AsType[*httpproxy.Error](err); !ok || !e.LoginRejected() || logins.Load() != 1 {
				t.Errorf("%s: DialContext = %v after %d logins, want the rejection of one", setting, err, logins.Load())
			}
		}
		proxy.Close() // the laptop leaves the office during the pause
		if _, err := network.DialContext(t.Context(), "tcp", outsideAddress); errors.Is(err, errDirect) != bypass {
			t.Errorf("%s: DialContext without the proxy = %v, want a direct dial: %v", setting, err, bypass)
		}
	}
}

func TestHTTPProxy_Unreachable(t *testing.T) {
	const proxy = "127.0.0.1:1"
	for setting, bypass := range map[string]bool{proxy: false, "env": false, "env-or-direct": true} {
		network := officeNetwork(t, setting, proxy, true)
		synctest.Test(t, func(t *testing.T) {
			for limit, want := range map[time.Duration]time.Duration{time.Second: time.Second / 2, time.Minute: optionalProxyWait} {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				began := time.Now()
				_, err := network.DialContext(ctx, "tcp", outsideAddress)
				cancel()
				if took := time.Since(began); bypass && (!errors.Is(err, errDirect) || took != want) {
					t.Errorf("%s: DialContext = %v after %v, want a direct dial after %v", setting, err, took, want)
				}
				if e, ok := errors.AsType[*httpproxy.Error](err); !bypass && (!ok || !e.Unreachable) {
					t.Errorf("%s: DialContext = %v, want an unreachable proxy", setting, err)
				}
			}
		})
	}
}

func TestHostNameIsSentInTLS(t *testing.T) {
	var sent atomic.Pointer[string]
	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		sent.Store(&hello.ServerName)
		return nil, errors.New("no such server")
	}}
	router := httptest.NewUnstartedServer(nil)
	router.TLS = config
	router.Config.ErrorLog = log.New(io.Discard, "", 0)
	router.StartTLS()
	defer router.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
			tls.Server(conn, config).Handshake()
		}
	}))
	defer proxy.Close()
	network, err := HTTPProxy(proxy.URL)
	if err != nil {
		t.Fatal(err)
	}
	tr := newWorld(t).transport("a")
	tr.Network, tr.NoQUIC = network, true
	_, port, _ := net.SplitHostPort(router.Listener.Addr().String())
	for host, want := range map[string]string{"localhost": "localhost", "127.0.0.1": "", "seed.invalid.": "seed.invalid"} {
		address := net.JoinHostPort(host, port)
		_, err := tr.Dial(t.Context(), &node.Node{Hosts: []string{address}})
		if got := sent.Swap(nil); got == nil || *got != want {
			t.Errorf("Dial(%s) = %v, and has not sent the name %q", address, err, want)
		}
		_, err = RequestJoin(t.Context(), network, address, nil, nil)
		if got := sent.Swap(nil); got == nil || *got != want {
			t.Errorf("RequestJoin(%s) = %v, and has not sent the name %q", address, err, want)
		}
	}
}
