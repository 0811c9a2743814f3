package proxy

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"kith/internal/hostname"
)

// An exchange is a request and its response. This file has all that the proxy changes in them.
type exchange struct {
	// Request is for the guards. It has Method, Proto, Host and Header, and the scheme and host of an absolute URL.
	*http.Request
	head   head
	path   string // with the query, as the client has written them
	length int64  // of the body
	to     hostname.Host

	answered chan struct{} // closed when the response is complete, or has switched the protocol
	upgraded bool          // set before that
}

func newExchange() *exchange {
	return &exchange{Request: &http.Request{URL: new(url.URL), Header: http.Header{}}, answered: make(chan struct{})}
}

// parse rejects a request in which the service could find other fields than the guards, or a second request.
func (x *exchange) parse(h head) (err error) {
	x.head = h
	if slices.ContainsFunc(h, hasControl) {
		return syntaxError("the header has a control character")
	}
	if err := cmp.Or(x.parseFields(), x.parseFirstLine()); err != nil {
		return err
	}
	if x.length, err = h.bodyLength(0); err != nil {
		return err
	}
	if x.length == untilEnd || (x.length == chunked && (x.Header["Content-Length"] != nil || x.Proto == "HTTP/1.0")) {
		return syntaxError("the length of the body is ambiguous")
	}
	return nil
}

func (x *exchange) parseFields() error {
	for _, line := range x.head.fields() {
		if lacksName(line) {
			return syntaxError("a line of the header is not NAME: VALUE")
		}
		x.Header.Add(splitField(line))
	}
	if len(x.Header["Host"]) > 1 {
		return syntaxError("it has more than one Host")
	}
	x.Host = x.Header.Get("Host")
	return nil
}

// parseFirstLine does not parse the path, because browsers send some that package url rejects, such as /100%.
func (x *exchange) parseFirstLine() error {
	words := strings.Split(withoutBreak(x.head[0]), " ")
	if len(words) != 3 || (words[2] != "HTTP/1.1" && words[2] != "HTTP/1.0") {
		return syntaxError("the first line is not METHOD TARGET HTTP/1.1")
	}
	x.Method, x.path, x.Proto = words[0], words[1], words[2]
	switch {
	case x.Method == http.MethodConnect:
		x.Host = x.path
	case !strings.HasPrefix(x.path, "/") && x.path != "*":
		origin, rest, ok := splitURL(x.path)
		if !ok || !origin.IsAbs() {
			return syntaxError("the target is neither a path nor a URL")
		}
		x.URL, x.Host = origin, origin.Host
		x.path = "/" + strings.TrimPrefix(rest, "/")
	}
	return nil
}

// splitURL parses the scheme and the host of a URL, and returns the rest unchanged.
func splitURL(text string) (origin *url.URL, rest string, ok bool) {
	_, after, _ := strings.Cut(text, "//")
	if i := strings.IndexAny(after, "/?#"); i >= 0 {
		rest = after[i:]
	}
	origin, err := url.Parse(strings.TrimSuffix(text, rest))
	return origin, rest, err == nil && origin.Host != ""
}

// forService returns the head that the service receives. It keeps the client's Host, so that redirects and checks of
// Origin work. A request that is written for a proxy becomes the one that the client would have sent directly.
func (x *exchange) forService() head {
	forProxy := x.URL.IsAbs()
	h := head{x.head[0]}
	if forProxy {
		h = head{x.Method + " " + x.path + " " + x.Proto + "\r\n", "Host: " + x.Host + "\r\n"}
	}
	for _, line := range x.head[1:] {
		switch name, _ := splitField(line); {
		case name == "forwarded", strings.HasPrefix(name, "x-forwarded-"): // services trust them from loopback
		case forProxy && (name == "host" || name == "proxy-connection" || name == "proxy-authorization"):
		case (name == "if-none-match" || name == "if-modified-since") && mayBeForeignFrame(x.Request):
			// In a 304, the policy that forClient adds would replace the page's own in the cache.
		default:
			h = append(h, line)
		}
	}
	return h
}

// parseResponse returns the status of a response, and the length of its body.
func (x *exchange) parseResponse(h head) (status int, length int64, err error) {
	if words := strings.Fields(h[0]); len(words) > 1 {
		status, _ = strconv.Atoi(words[1]) // the range excludes the results of an error
	}
	switch {
	case status < 100 || status > 999:
		return 0, 0, syntaxError(fmt.Sprintf("it has sent %.40q", h[0]))
	case status == http.StatusSwitchingProtocols:
		return status, untilEnd, nil
	case status < 200, status == http.StatusNoContent, status == http.StatusNotModified, x.Method == http.MethodHead:
		return status, 0, nil
	}
	length, err = h.bodyLength(untilEnd)
	return status, length, err
}

// forClient changes the head of a response to the one that the client receives.
func (x *exchange) forClient(h head, status int) head {
	for i, line := range h {
		if name, value := splitField(line); name == "location" && status/100 == 3 {
			h[i] = strings.Replace(line, value, x.restorePort(value), 1)
		}
	}
	if x.URL.IsAbs() && !x.upgraded && !h.hasClearEnd(status) {
		h = slices.Insert(h, 1, "Connection: close\r\n") // or the client could take the rest for another member's response
	}
	if mayBeForeignFrame(x.Request) {
		return slices.Insert(h, len(h)-1, "Content-Security-Policy: frame-ancestors 'self'\r\n")
	}
	return h
}

// restorePort corrects a redirect in which the service has combined the client's host with its own port. The proxy
// does not know that port, so it leaves a redirect unchanged that may lead to another service on purpose.
func (x *exchange) restorePort(location string) string {
	origin, rest, ok := splitURL(location)
	asked := url.URL{Host: x.Host}
	if !ok || (origin.IsAbs() && origin.Scheme != "http") || !strings.EqualFold(origin.Hostname(), asked.Hostname()) {
		return location
	}
	port := cmp.Or(origin.Port(), "80")
	leavesProxy := x.to.Localhost && (port == "80" || port == strconv.Itoa(int(x.to.Port)))
	addsSlash := withoutQuery(rest) == withoutQuery(x.path)+"/" // as servers do for a directory
	if !leavesProxy && !addsSlash {
		return location
	}
	origin.Host = x.Host
	return origin.String() + rest
}

func withoutQuery(path string) string {
	path, _, _ = strings.Cut(path, "?")
	return path
}
