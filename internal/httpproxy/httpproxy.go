// Package httpproxy opens tunnels through an HTTP proxy with CONNECT (RFC 9110, section 9.3.6).
//
// Package net/http opens such tunnels only for its own requests. The errors here quote neither the
// setting nor a text of the proxy, because both can contain the password.
package httpproxy

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
)

// The settings that select the proxy of the environment.
const (
	Env         = "env"
	EnvOrDirect = "env-or-direct" // dials directly if the proxy is unreachable
)

// FromEnv reports whether a setting selects the proxy of the environment.
func FromEnv(setting string) bool { return setting == Env || setting == EnvOrDirect }

// Rule says what a setting must be.
const Rule = `must be "env", "env-or-direct", http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, with special characters of the password as %XX`

// ErrSetting means that a text is not the URL of an HTTP proxy.
var ErrSetting = errors.New(Rule)

// A Proxy is the address of an HTTP proxy, with its credentials.
type Proxy struct {
	Addr string // host:port
	// Optional permits a direct dial if the proxy is unreachable, but not if it rejects a tunnel.
	Optional bool

	credentials string   // in base64, or empty
	exempt      []string // the entries of NO_PROXY
	logins      logins
}

// Variable returns the name of the environment variable that has the proxy, or "".
func Variable() string {
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// Check reports an invalid setting. It does not read the environment, which may differ where the node runs.
func Check(setting string) error {
	if FromEnv(setting) {
		return nil
	}
	_, err := Find(setting)
	return err
}

// Find returns the proxy of a setting. It is nil if the setting is empty, or needs a variable and none is set.
func Find(setting string) (*Proxy, error) {
	name := Variable()
	switch {
	case setting == "", FromEnv(setting) && name == "":
		return nil, nil
	case !FromEnv(setting):
		return parse(setting)
	}
	p, err := parse(os.Getenv(name))
	if err != nil {
		return nil, fmt.Errorf("$%s is not the URL of an HTTP proxy: the setting %w", name, err)
	}
	p.Optional = setting == EnvOrDirect
	list := strings.ToLower(cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy")))
	p.exempt = strings.Fields(strings.ReplaceAll(list, ",", " "))
	return p, nil
}

func parse(text string) (*Proxy, error) {
	text = strings.TrimSpace(text)
	if !strings.Contains(text, "://") && strings.Contains(text, ":") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	// After an unescaped /, ? or #, the beginning of a password would pass for the port.
	if err != nil || u.Scheme != "http" || u.Hostname() == "" || len(u.Path) > 1 || strings.ContainsAny(text, "?#") {
		return nil, ErrSetting
	}
	port := cmp.Or(u.Port(), "80")
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return nil, ErrSetting
	}
	p := &Proxy{Addr: net.JoinHostPort(u.Hostname(), port), logins: logins{turn: make(chan struct{}, 1)}}
	if u.User != nil {
		password, _ := u.User.Password()
		p.credentials = base64.StdEncoding.EncodeToString([]byte(u.User.Username() + ":" + password))
	}
	return p, nil
}

// Exempts reports whether "host:port" is dialled directly: it is local, or listed in NO_PROXY.
//
// Unlike in net/http, ".corp.test" also matches corp.test itself, an entry with a port matches no subdomain, spaces
// separate entries too, and IPv6 addresses and international names match only in the spelling of the entry.
func (p *Proxy) Exempts(address string) bool {
	address = strings.ToLower(address)
	host, _, _ := net.SplitHostPort(address) // the dial reports an invalid address
	ip, _ := netip.ParseAddr(host)           // zero for a name
	if isLoopback(address) || ip.IsUnspecified() || ip.IsLinkLocalUnicast() {
		return true
	}
	return slices.ContainsFunc(p.exempt, func(entry string) bool {
		if network, err := netip.ParsePrefix(entry); err == nil {
			return network.Contains(ip)
		}
		inDomain := !ip.IsValid() && strings.HasSuffix("."+host, "."+strings.TrimLeft(entry, "*."))
		return entry == "*" || entry == host || entry == address || inDomain
	})
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // empty for an invalid address
	ip, _ := netip.ParseAddr(host)           // zero for a name
	return strings.EqualFold(host, "localhost") || ip.IsLoopback()
}

// Login calls connect, which calls Connect for the address, unless a rejected login has paused the proxy. Without
// credentials no account is at risk, except with an adapter on this machine, which has its own.
func (p *Proxy) Login(ctx context.Context, address string, connect func() error) error {
	if p.credentials == "" && !isLoopback(p.Addr) {
		return connect()
	}
	return p.logins.do(ctx, address, connect)
}

// Paused returns the error with which Login would fail at once, or nil.
func (p *Proxy) Paused(address string) error { return p.logins.paused(address) }

// Connect asks the proxy at the other end of conn for a tunnel to "host:port". A rejection is a StatusError.
func (p *Proxy) Connect(conn io.ReadWriter, address string) error {
	if strings.ContainsFunc(address, func(r rune) bool { return r <= ' ' || r > '~' }) { // it may come from a peer
		return errAddress
	}
	request := "CONNECT " + address + " HTTP/1.1\r\nHost: " + address + "\r\nUser-Agent: kith\r\n"
	if p.credentials != "" {
		request += "Proxy-Authorization: Basic " + p.credentials + "\r\n"
	}
	if _, err := io.WriteString(conn, request+"\r\n"); err != nil {
		return err
	}
	return readResponse(io.LimitReader(conn, maxResponse))
}

const maxResponse = 16 << 10

var (
	errAddress    = errors.New("the address has characters that HTTP does not allow")
	errNotHTTP    = errors.New("the answer is not HTTP")
	errIncomplete = errors.New("the answer is incomplete or longer than 16 KiB")
)

// An Error is the failure of a dial through a proxy.
type Error struct {
	Addr        string // of the proxy
	Unreachable bool   // there was no TCP connection to the proxy
	Err         error
}

func (e *Error) Error() string { return "HTTP proxy " + e.Addr + ": " + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// LoginRejected reports whether the proxy demands other credentials.
func (e *Error) LoginRejected() bool {
	status, _ := errors.AsType[StatusError](e.Err)
	return status.rejectsLogin()
}

// A StatusError is the status with which a proxy has rejected a tunnel.
type StatusError int

func (e StatusError) rejectsLogin() bool { return e == 401 || e == 407 }

func (e StatusError) Error() string {
	cause := "it opens no tunnel"
	switch {
	case e.rejectsLogin():
		cause = "the user or password is missing or wrong, or it does not accept Basic authentication"
	case e == 403:
		cause = "it forbids this address; many proxies allow only port 443"
	case e >= 500 && e != 501:
		cause = "it cannot reach this address"
	}
	return fmt.Sprintf("status %d: %s", int(e), cause)
}

func readResponse(r io.Reader) error {
	for {
		line, err := readLine(r)
		if err != nil {
			return err
		}
		var minor, status int
		if _, err := fmt.Sscanf(line, "HTTP/1.%d %d", &minor, &status); err != nil || status < 100 || status > 999 {
			return errNotHTTP
		}
		if status >= 300 {
			return StatusError(status)
		}
		for line != "" && err == nil {
			line, err = readLine(r)
		}
		if err != nil || status >= 200 { // otherwise the response was an interim one
			return err
		}
	}
}

// readLine reads single bytes, because those after the header belong to the tunnel.
func readLine(r io.Reader) (string, error) {
	var line []byte
	var b [1]byte
	for {
		switch _, err := io.ReadFull(r, b[:]); {
		case err == io.EOF:
			return "", errIncomplete
		case err != nil:
			return "", err
		case b[0] == '\n':
			return strings.TrimSuffix(string(line), "\r"), nil
		}
		line = append(line, b[0])
	}
}
