package proxy

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"

	"kith/internal/hostname"
)

// An exchange is a request and its response. This file has all that the proxy changes in them, beyond what
// httputil.ReverseProxy does.
type exchange struct {
	w  http.ResponseWriter
	r  *http.Request
	to hostname.Host

	delivery     delivery
	uploading    atomic.Bool   // the body of the request has not been read to its end
	response     io.ReadCloser // its body; nil until the service has answered
	isLast       bool          // of the connection
	switchAnswer []byte        // the header for the client, if forClient has returned errSwitched
}

func (x *exchange) address() string {
	return net.JoinHostPort(x.to.Kith(), strconv.Itoa(int(x.to.Port)))
}

// unescaped matches what net/url does not accept in a RawPath. It would then decode the whole path, and turn %2F into /.
var unescaped = regexp.MustCompile(`[^\w!$&'()*+,;=:@\[\]%/.~-]`)

// forService keeps the client's Host, so that redirects and checks of Origin work.
func (x *exchange) forService(p *httputil.ProxyRequest) {
	p.Out.URL.Scheme, p.Out.URL.Host = "http", x.address()
	p.Out.URL.RawQuery = x.r.URL.RawQuery
	p.Out.URL.RawPath = unescaped.ReplaceAllStringFunc(x.r.URL.RawPath, url.PathEscape)
	p.Out.Trailer = x.r.Trailer // not a copy, because the end of the body fills it
	for name := range p.Out.Header {
		if strings.HasPrefix(name, "X-Forwarded-") { // services trust them from loopback
			p.Out.Header.Del(name)
		}
	}
	if mayBeForeignFrame(x.r) { // in a 304, the policy that forClient adds would replace the page's own in the cache
		p.Out.Header.Del("If-None-Match")
		p.Out.Header.Del("If-Modified-Since")
	}
}

// request returns the client's request with a body that is safe to close.
func (x *exchange) request() *http.Request {
	r := x.r.WithContext(x.delivery.trace(x.r.Context()))
	r.Body = &upload{body: x.r.Body, unfinished: &x.uploading}
	x.uploading.Store(r.ContentLength != 0)
	return r
}

// An upload is a body that clears a flag at its end.
type upload struct {
	body       io.Reader
	unfinished *atomic.Bool
	closed     atomic.Bool
}

func (u *upload) Read(b []byte) (int, error) {
	if u.closed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := u.body.Read(b)
	if err == io.EOF {
		u.unfinished.Store(false)
	}
	return n, err
}

// Close leaves the client's body to the server. Closing that one waits for its rest, which would hold back an answer
// that refuses the upload.
func (u *upload) Close() error {
	u.closed.Store(true)
	return nil
}

func (x *exchange) forClient(response *http.Response) error {
	x.response = response.Body
	if isRequestedSwitch(response) {
		answer := bytes.NewBufferString("HTTP/1.1 101 Switching Protocols\r\n")
		_ = response.Header.Write(answer) // a Buffer never fails
		x.switchAnswer = append(answer.Bytes(), "\r\n"...)
		response.Body = http.NoBody // ReverseProxy closes it
		return errSwitched
	}
	own := x.w.Header()
	own["Content-Type"], own["Date"] = nil, nil // or the server adds them
	x.isLast = x.uploading.Load()
	if x.isLast {
		own.Set("Connection", "close") // the server cannot read a next request after it has interrupted the read of a body
	}
	if location := response.Header.Get("Location"); location != "" && response.StatusCode/100 == 3 {
		response.Header.Set("Location", restorePort(x.r, x.to, location))
	}
	if mayBeForeignFrame(x.r) {
		response.Header.Add("Content-Security-Policy", "frame-ancestors 'self'")
	}
	return nil
}

// errSwitched keeps ReverseProxy from carrying another protocol. It would turn a reset into a normal end, and drop the
// bytes that follow the request.
var errSwitched = errors.New("the service has switched protocols")

// isRequestedSwitch leaves every other 101 response to ReverseProxy, which rejects it.
func isRequestedSwitch(response *http.Response) bool {
	_, isSwitch := response.Body.(io.Writer) // only for a 101 response with both headers
	return isSwitch && strings.EqualFold(response.Header.Get("Upgrade"), response.Request.Header.Get("Upgrade"))
}

// close is needed after a switch to another protocol than the client has asked for: ReverseProxy leaves that
// connection open.
func (x *exchange) close() {
	if x.response != nil {
		x.response.Close()
	}
}

// explain names the service in an error of a Transport, which may be as short as "EOF".
func (x *exchange) explain(err error) error {
	if e, ok := errors.AsType[dialError](err); ok {
		return e.error
	}
	if x.r.Context().Err() != nil {
		return errors.New("the client has closed its side of the connection before the response")
	}
	return fmt.Errorf("%s has not answered with HTTP: %w", x.address(), err)
}

// restorePort corrects a redirect in which the service has combined the client's host with its own port. The proxy
// does not know that port, so it leaves a redirect unchanged that may lead to another service on purpose.
func restorePort(r *http.Request, to hostname.Host, location string) string {
	u, err := url.Parse(location)
	asked := url.URL{Host: r.Host}
	if err != nil || (u.IsAbs() && u.Scheme != "http") || !strings.EqualFold(u.Hostname(), asked.Hostname()) {
		return location
	}
	port := cmp.Or(u.Port(), "80")
	leavesProxy := to.Localhost && (port == "80" || port == strconv.Itoa(int(to.Port)))
	addsSlash := u.Path == r.URL.Path+"/" // as servers do for a directory
	if !leavesProxy && !addsSlash {
		return location
	}
	u.Host = r.Host
	return u.String()
}
