package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"kith/control/internal/tunnel"
	"kith/internal/hostname"
	"kith/internal/seeded"
)

func TestRoute(t *testing.T) {
	r := newRig(t, everyUser, webServer(t, hello))
	own := fmt.Sprint(":", r.Addr().Port())
	for _, test := range []struct {
		method, target, host string
		status               int
		dials                string
	}{
		{"GET", "/", "db1.localhost" + own, 200, "db1.kith:80"},
		{"GET", "/", "DB1.localhost.:9", 200, "DB1.kith:80"}, // through ssh -L
		{"GET", "/", "3000.db1.localhost" + own, 200, "db1.kith:3000"},
		{"GET", "/", "web.service.localhost" + own, 200, "web.service.kith:80"},
		{"GET", "http://db1.kith/", "db1.kith", 200, "db1.kith:80"},
		{"GET", "http://db1.kith:8000/", "other.kith", 200, "db1.kith:8000"},
		{"GET", "http://db1.localhost" + own + "/", "db1.localhost", 200, "db1.kith:80"},
		{"CONNECT", "web.service.kith:443", "other.kith", 200, "web.service.kith:443"},

		// DNS rebinding: other names that resolve to this machine
		{"GET", "/", "rebound.invalid" + own, 421, ""},
		{"GET", "/", "db1.localhost.invalid" + own, 421, ""},
		{"GET", "/", "db1.kith" + own, 421, ""},
		{"GET", "/", "localhost" + own, 421, ""},
		{"GET", "/", "127.0.0.1" + own, 421, ""},
		{"GET", "/", "", 421, ""},
		{"OPTIONS", "*", "rebound.invalid", 421, ""},

		{"GET", "http://other.invalid/", "db1.localhost", 403, ""},
		{"CONNECT", "other.invalid:443", "db1.kith:443", 403, ""},
		{"GET", "https://db1.kith/", "db1.kith", 400, ""},
		{"GET", "http:opaque", "db1.kith", 400, ""},
		{"GET", "http://db1.kith:0/", "db1.kith", 400, ""},
		{"GET", "http://db1.kith:65616/", "db1.kith", 400, ""},
		{"CONNECT", "db1.kith", "db1.kith", 400, ""},
	} {
		response, body := r.do(request(test.method, test.target, test.host))
		if dials := r.takeDials(); response.StatusCode != test.status || dials != test.dials {
			t.Errorf("%+v: status %d after dialling %q: %s", test, response.StatusCode, dials, body)
		}
	}
}

func TestForeignPages(t *testing.T) {
	r := newRig(t, everyUser, webServer(t, hello))
	const (
		own, other = "http://db1.localhost:24082", "http://other.invalid"
		crossSite  = "Sec-Fetch-Site: cross-site"
		document   = "Sec-Fetch-Dest: document"
	)
	for _, test := range []struct {
		name, method string
		headers      []string
		served       bool
	}{
		{"program", "POST", nil, true},
		{"typed address", "GET", []string{"Sec-Fetch-Site: none", document}, true},
		{"own form", "POST", []string{"Sec-Fetch-Site: same-origin", "Origin: " + own}, true},
		{"own form with no-referrer", "POST", []string{"Sec-Fetch-Site: same-origin", "Origin: null"}, true},
		{"own WebSocket", "GET", []string{"Origin: " + strings.ToUpper(own)}, true},
		{"link", "GET", []string{crossSite, document, "Referer: " + other}, true},
		{"link through a service worker", "GET", []string{crossSite, "Sec-Fetch-Dest: empty", "Sec-Fetch-Mode: navigate"}, true},
		{"own image, old browser", "GET", []string{"Referer: " + own + "/page"}, true},
		{"link, old browser", "GET", []string{"Referer: " + other, "Accept: text/html,*/*"}, true},

		{"image", "GET", []string{crossSite, "Sec-Fetch-Dest: image"}, false},
		{"frame", "GET", []string{crossSite, "Sec-Fetch-Dest: iframe", "Sec-Fetch-Mode: navigate"}, false},
		{"fetch", "GET", []string{crossSite, "Sec-Fetch-Dest: empty", "Sec-Fetch-Mode: no-cors"}, false},
		{"form through a service worker", "POST", []string{crossSite, "Sec-Fetch-Dest: empty", "Sec-Fetch-Mode: navigate"}, false},
		{"form", "POST", []string{crossSite, document}, false},
		{"image of another port", "GET", []string{"Sec-Fetch-Site: same-site", "Sec-Fetch-Dest: image"}, false},
		{"WebSocket", "GET", []string{"Origin: " + other, "Connection: Upgrade", "Upgrade: websocket"}, false},
		{"preflight", "OPTIONS", []string{"Origin: " + other}, false},
		{"another member", "POST", []string{"Origin: http://db2.localhost:24082"}, false},
		{"another server on this machine", "POST", []string{"Origin: http://db1.localhost:8000"}, false},
		{"another scheme", "POST", []string{"Origin: https://db1.localhost:24082"}, false},
		{"sandbox", "POST", []string{"Origin: null"}, false},
		{"second origin", "POST", []string{"Origin: " + own, "Origin: " + other}, false},
		{"image, old browser", "GET", []string{"Referer: " + other, "Accept: image/*"}, false},
		{"form, old browser", "POST", []string{"Referer: " + other, "Accept: text/html"}, false},
	} {
		for _, target := range []string{"/", own + "/"} {
			response, _ := r.do(request(test.method, target, "db1.localhost:24082", test.headers...))
			want := map[bool]int{true: http.StatusOK, false: http.StatusForbidden}[test.served]
			if dialled := r.takeDials() != ""; response.StatusCode != want || dialled != test.served {
				t.Errorf("%s, %s: status %d, dialled: %v, want %d", test.name, target, response.StatusCode, dialled, want)
			}
		}
	}
}

// A trap is a proxy without members, beside a server and a resolver of the test that it must not use.
type trap struct {
	*rig
	outside *net.TCPListener
	lookups atomic.Int32
}

func newTrap(t testing.TB) *trap {
	p := &trap{rig: newRig(t, everyUser, nil), outside: listenLoopback(t)}
	p.failWith(errors.New("there are no members"))
	usual := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = usual })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		p.lookups.Add(1)
		return nil, errors.New("the test has no DNS")
	}}
	return p
}

// checkUnused needs no delay: a connection of the proxy would precede that of this function in the backlog.
func (p *trap) checkUnused(t testing.TB) {
	own, err := net.Dial("tcp", p.outside.Addr().String())
	must(t, err)
	defer own.Close()
	must(t, p.outside.SetDeadline(time.Now().Add(patience)))
	first, err := p.outside.Accept()
	must(t, err)
	defer first.Close()
	if first.RemoteAddr().String() != own.LocalAddr().String() || p.lookups.Load() > 0 {
		t.Errorf("the first connection is from %v, want %v; %d DNS queries", first.RemoteAddr(), own.LocalAddr(), p.lookups.Load())
	}
}

// requestsFor returns all ways in which a client can name a destination.
func requestsFor(host string, port uint16) []string {
	address := fmt.Sprintf("%s:%d", host, port)
	return []string{
		socksRequest(host, port), request("CONNECT", address, address), request("GET", "http://"+address+"/", address),
		request("GET", "/", address), request("GET", "//"+address+"/", address),
		request("GET", "http://"+address+"/", "db1.localhost", "Connection: Upgrade", "Upgrade: websocket"),
	}
}

var insideName = regexp.MustCompile(`^([\w-]+\.)+kith:[1-9]\d*$`)

// Each request names the test's own server, in one of many spellings and mixed with parts of valid names.
func TestProperty_NoDialOutside(t *testing.T) {
	p := newTrap(t)
	at := p.outside.Addr().(*net.TCPAddr).AddrPort()
	number := string([]byte{byte(at.Port() >> 8), byte(at.Port())})
	for _, address := range []string{"\x01\x7f\x00\x00\x01", "\x04" + strings.Repeat("\x00", 10) + "\xff\xff\x7f\x00\x00\x01"} {
		if code := p.socksCode(socksGreeting + "\x05\x01\x00" + address + number); code != replyNotAllowed {
			t.Errorf("the reply to the address %q is %d, want %d", address, code, replyNotAllowed)
		}
	}
	hosts := rapid.SampledFrom([]string{"127.0.0.1", "localhost", "localhost.", "[::ffff:127.0.0.1]", "2130706433", "0x7f.1", "other.invalid"})
	before := rapid.SampledFrom([]string{"", "", "db1.kith@", "db1.kith:80@", "db1.localhost@", " "})
	after := rapid.SampledFrom([]string{"", "", ".kith", ".localhost", "#.kith", "?.kith", "/.kith", "\x00.kith", "%00.kith", `\.kith`})
	seeded.Check(t, func(t *rapid.T) {
		suffix := after.Draw(t, "after")
		host := before.Draw(t, "before") + hosts.Draw(t, "host") + suffix
		c := p.send(rapid.SampledFrom(requestsFor(host, at.Port())).Draw(t, "request"))
		defer c.Close()
		_, _ = io.Copy(io.Discard, c) // until the proxy has given up
		dials := p.takeDials()
		if isName := suffix == ".kith" || suffix == ".localhost"; dials != "" && (!isName || !insideName.MatchString(dials)) {
			t.Errorf("dialled %q", dials)
		}
	})
	p.checkUnused(t)
}

// A script is a connection on which a client has sent everything, and reads everything.
type script struct {
	net.Conn // for the addresses and deadlines
	in       io.Reader
}

func (s script) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s script) Write(b []byte) (int, error) { return len(b), nil }
func (s script) CloseWrite() error           { return nil }

// Whatever a client sends, the proxy returns, and asks only its Dialer, only for valid names.
func FuzzServe(f *testing.F) {
	for _, host := range []string{"db1.kith", "80.db1.localhost", "web.service.kith", "other.invalid"} {
		for _, input := range requestsFor(host, 80) {
			f.Add(input, false)
			f.Add(input, true)
		}
	}
	f.Add(request("POST", "/", "db1.localhost", "Origin: null", "Referer: %", "Content-Length: 1")+"x", false)
	f.Fuzz(func(t *testing.T, input string, denied bool) {
		unused, _ := net.Pipe()
		var wrong atomic.Pointer[hostname.Host]
		c := &client{conn: script{unused, strings.NewReader(input)}, report: func(error) {}}
		c.dialer = func(_ context.Context, to hostname.Host, _ func(tunnel.Notice)) (Conn, error) {
			if denied || !insideName.MatchString(fmt.Sprintf("%s:%d", to.Kith(), to.Port)) || !strings.Contains(input, to.Name) && !strings.Contains(input, "%") {
				wrong.Store(&to)
			}
			return nil, errors.New("there are no members")
		}
		if denied {
			c.denied = errDenied
		}
		c.serve(t.Context())
		if to := wrong.Load(); to != nil {
			t.Errorf("dialled %+v", *to)
		}
	})
}
