package dash

import (
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// A guard rejects requests that may come from a foreign page in the operator's browser, and those
// without the token.
type guard struct {
	token string
	hosts []string
	next  http.Handler
}

// A refusal is the answer to a rejected request.
type refusal struct {
	status int
	text   string
}

func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	no := g.check(r)
	if no != nil && isProbe(r.URL.Path) {
		no = nil
		r.URL.RawQuery = "" // so without details
	}
	if no == nil {
		g.next.ServeHTTP(w, r)
		return
	}
	if no.status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	http.Error(w, no.text, no.status)
}

func isProbe(path string) bool { return path == "/livez" || path == "/readyz" }

func (g *guard) check(r *http.Request) *refusal {
	if !g.knows(r) {
		return &refusal{http.StatusMisdirectedRequest, "this name of the server is not allowed; add it to the configuration key dash_hosts"}
	}
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" && r.Header.Get("Sec-Fetch-Mode") != "navigate" {
		return &refusal{http.StatusForbidden, "other sites cannot use this server"}
	}
	if r.URL.Path != "/" && !g.hasToken(r) { // the page has no data and asks for the token
		return &refusal{http.StatusUnauthorized, "the token is missing or wrong; kith dash prints the address of the dashboard with it"}
	}
	return nil
}

func (g *guard) hasToken(r *http.Request) bool {
	if g.token == "" {
		return true
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare([]byte(strings.TrimSpace(token)), []byte(g.token)) == 1
}

// knows reports whether the Host header names this server. The port does not matter, because ssh -L and
// containers change it.
func (g *guard) knows(r *http.Request) bool {
	host := r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if host == "localhost" || slices.ContainsFunc(g.hosts, func(h string) bool { return strings.EqualFold(h, host) }) {
		return true
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ip.IsLoopback() || (local != nil && local.AddrPort().Addr().Unmap() == ip.Unmap())
}

// withHeaders adds the headers that every answer needs.
func withHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", pagePolicy())
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}
