package proxy

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/tunnel"
	"kith/internal/hostname"
)

func TestRestorePort(t *testing.T) {
	for _, test := range []struct{ host, location, want string }{
		{"a.localhost:9", "http://A.localhost", "http://a.localhost:9"},
		{"a.localhost:9", "//a.localhost:80?100%", "//a.localhost:9?100%"},
		{"3000.a.localhost:9", "http://3000.a.localhost:3000/login", "http://3000.a.localhost:9/login"},
		{"a.localhost:9", "http://a.localhost:8000/docs/?x", "http://a.localhost:9/docs/?x"},
		{"a.localhost:9", "http://a.localhost:8000/other", "http://a.localhost:8000/other"},
		{"a.kith:8000", "http://a.kith/docs/", "http://a.kith:8000/docs/"},
		{"a.kith:8000", "http://a.kith/other", "http://a.kith/other"},
	} {
		r := &http.Request{Host: test.host, URL: &url.URL{Path: "/docs", RawQuery: "x"}}
		to, err := hostname.Parse(strings.Split(test.host, ":")[0])
		must(t, err)
		if got := restorePort(r, to, test.location); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}

func TestHTTP_DropsForwardingHeaders(t *testing.T) {
	r, accept := newRawRig(t)
	r.send(request("GET", "/", "db1.localhost", "forwarded: for=a", "A: 1", "X-Forwarded-For: a", "X-Forwarded-User: b"))
	if got := readRequest(t, accept()).Header; len(got) != 1 || got.Get("A") != "1" {
		t.Errorf("the service has received %v", got)
	}
}

func TestHTTP_AddsNoHeaderToAResponse(t *testing.T) {
	const hints, final = "HTTP/1.1 103 Early Hints\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n<html>"
	for _, responses := range []string{final, hints + final} {
		r, accept := newRawRig(t)
		c := r.send(request("GET", "/", "db1.localhost"))
		service := accept()
		readRequest(t, service)
		write(t, service, responses)
		expect(t, c, responses)
	}
}

func TestHTTP_LeavesCompressionToTheEnds(t *testing.T) {
	const response = "HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 2\r\n\r\n\x1f\x8b"
	r, accept := newRawRig(t)
	c := r.send(request("GET", "/", "db1.localhost"))
	service := accept()
	if got := readRequest(t, service).Header; len(got) > 0 {
		t.Errorf("the service has received %v", got)
	}
	write(t, service, response)
	expect(t, c, response)
}

func TestHTTP_AnswerBeforeTheEndOfAnUploadIsTheLast(t *testing.T) {
	r, accept := newRawRig(t)
	c := r.send(request("POST", "/", "db1.localhost", "Content-Length: 4") + "ab")
	service := accept()
	expect(t, readRequest(t, service).Body, "ab")
	write(t, service, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
	if response, _ := readResponse(t, c); response.StatusCode != 413 || !response.Close {
		t.Errorf("the client has received %s with %v, want 413 as the last response", response.Status, response.Header)
	}
}

func TestHTTP_SwitchThatWasNotRequested(t *testing.T) {
	r, accept := newRawRig(t)
	c := r.send(request("GET", "/", "db1.localhost"))
	service := accept()
	readRequest(t, service)
	write(t, service, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: other\r\n\r\n")
	expect(t, c, "HTTP/1.1 502")
	if got, err := io.ReadAll(service); len(got) > 0 || err != nil {
		t.Errorf("the service reads %q, %v, want the end", got, err)
	}
}

// The server takes a half-close for the end of the client, which must not take half a response for the whole.
func TestHTTP_HalfCloseDuringAResponseIsAnError(t *testing.T) {
	r, accept := newRawRig(t)
	c := r.send("GET / HTTP/1.0\r\nHost: db1.localhost\r\n\r\n")
	service := accept()
	readRequest(t, service)
	write(t, service, "HTTP/1.0 200 OK\r\n\r\nhalf")
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	must(t, err)
	expect(t, response.Body, "half")
	must(t, c.CloseWrite())
	if _, err := io.ReadAll(response.Body); err == nil {
		t.Error("the body ends normally")
	}
}

func TestHTTP_KeepsEscapesBesideUnescapedCharacters(t *testing.T) {
	r, accept := newRawRig(t)
	r.send(request("GET", "/pub/..%2Fadmin/%3B;x|ü", "db1.localhost"))
	if got, want := readRequest(t, accept()).RequestURI, "/pub/..%2Fadmin/%3B;x%7C%C3%BC"; got != want {
		t.Errorf("the service has received %s, want %s", got, want)
	}
}

func TestHTTP_PassesTrailersOfARequest(t *testing.T) {
	r, accept := newRawRig(t)
	r.send(request("POST", "/", "db1.localhost", "Transfer-Encoding: chunked", "Trailer: X-Sum") + "1\r\na\r\n0\r\nX-Sum: 97\r\n\r\n")
	got := readRequest(t, accept())
	if body, err := io.ReadAll(got.Body); string(body) != "a" || err != nil || got.Trailer.Get("X-Sum") != "97" {
		t.Errorf("the service has received %q, %v and the trailer %v", body, err, got.Trailer)
	}
}

func TestHTTP_KeepsBytesThatFollowAnUpgrade(t *testing.T) {
	r, accept := newRawRig(t)
	c := r.send(request("GET", "/", "db1.localhost", "Connection: Upgrade", "Upgrade: tcp") + "early")
	service := accept()
	readRequest(t, service)
	write(t, service, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n")
	expect(t, c, "HTTP/1.1 101")
	write(t, c, ", late")
	expect(t, service, "early, late")
}

func TestHTTP_AnswerOutlastsAFailedUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var serving sync.WaitGroup
		defer serving.Wait()
		c, far := net.Pipe()
		defer c.Close()
		service, member := net.Pipe()
		defer service.Close()
		cl := &client{conn: pipe{far}, report: func(error) {}}
		cl.dialer = func(context.Context, hostname.Host, func(tunnel.Notice)) (Conn, error) { return pipe{member}, nil }
		serving.Go(func() { cl.serve(t.Context()) })
		write(t, c, request("PUT", "/", "db1.localhost", "Transfer-Encoding: chunked"))
		readRequest(t, service)
		member.SetWriteDeadline(time.Unix(1, 0)) // as if the service had closed, while its answer is on the way
		write(t, c, "1\r\na\r\n")
		time.Sleep(time.Second)
		go io.WriteString(service, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
		expect(t, c, "HTTP/1.1 413")
	})
}
