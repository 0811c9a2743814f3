package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"kith/internal/hostname"
)

var (
	errBadRequest  = errors.New("invalid request")
	errUnknownHost = errors.New("unknown host")
	errForeignPage = errors.New("a page of another site has sent this request")
)

// route returns the destination of an HTTP request, or why it is rejected.
func (c *client) route(r *http.Request) (to hostname.Host, err error) {
	if c.denied != nil {
		return to, c.denied
	}
	host, port, err := splitHost(r.Host)
	switch {
	case err != nil:
		return to, err
	case r.Method == http.MethodConnect && port == 0:
		return to, fmt.Errorf("%w: CONNECT %.80q needs a port", errBadRequest, r.Host)
	case r.Method == http.MethodConnect:
		to, err = c.target(host, port)
	case r.URL.Scheme == "http" && r.URL.Host != "": // the client knows that this is a proxy
		to, err = c.target(host, cmp.Or(port, 80))
	case r.URL.IsAbs():
		return to, fmt.Errorf("%w: the URL must begin with http://; other schemes need CONNECT", errBadRequest)
	default:
		to, err = c.directTarget(host)
	}
	if err == nil && isForeign(r) {
		err = fmt.Errorf("%s: %w", host, errForeignPage)
	}
	return to, err
}

// directTarget is target for a client that takes the proxy for the server. Only names in .localhost are safe: a
// DNS server could resolve any other name, even one in .kith, first to a foreign page and then to this machine.
// The port of the URL does not matter, because ssh -L can change it.
func (c *client) directTarget(host string) (hostname.Host, error) {
	to, err := c.target(host, 80)
	if err != nil || !to.Localhost {
		return to, fmt.Errorf("%w %.80q: use http://NAME.localhost:%d for port 80 of a member, or http://PORT.NAME.localhost:%[3]d",
			errUnknownHost, host, c.ownPort)
	}
	return to, nil
}

// splitHost returns the port 0 if there is none.
func splitHost(text string) (host string, port uint16, err error) {
	u := url.URL{Host: text}
	if u.Port() == "" {
		return u.Hostname(), 0, nil
	}
	number, err := strconv.ParseUint(u.Port(), 10, 16)
	if err != nil || number == 0 {
		return "", 0, fmt.Errorf("%w: %.80q: the port must be 1 to 65535", errBadRequest, text)
	}
	return u.Hostname(), uint16(number), nil
}

// isForeign reports whether a page of another origin has caused a request, other than by a link. Another member
// is another origin, and so is another port.
func isForeign(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	for _, origin := range r.Header.Values("Origin") {
		// A page with the policy no-referrer posts its own forms with the origin null.
		if !sameOrigin(origin, r.Host) && (origin != "null" || site != "same-origin") {
			return true
		}
	}
	switch site {
	case "same-origin", "none": // none: the user has entered the address
		return false
	case "":
		// Browsers omit the header for names in .kith. The Referer is a weaker sign, because a page can omit it too.
		isLink := r.Method == http.MethodGet && wantsHTML(r)
		return r.Referer() != "" && !sameOrigin(r.Referer(), r.Host) && !isLink
	}
	return r.Method != http.MethodGet || (r.Header.Get("Sec-Fetch-Dest") != "document" && !mayBeForeignFrame(r))
}

// mayBeForeignFrame reports whether a service worker has passed on a navigation from another origin. The request
// then no longer shows whether it is for a link or a frame, so the response forbids the frame.
func mayBeForeignFrame(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return site != "same-origin" && site != "none" && r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "empty"
}

func sameOrigin(address, host string) bool {
	u, err := url.Parse(address)
	return err == nil && u.Scheme == "http" && strings.EqualFold(strings.TrimSuffix(u.Host, ":80"), strings.TrimSuffix(host, ":80"))
}

func wantsHTML(r *http.Request) bool { return strings.HasPrefix(r.Header.Get("Accept"), "text/html") }
