package wss

import "fmt"

// An Error means that a web server or a proxy has answered instead of a node. Its texts are safe to print. It wraps no
// error of TLS, which others would take for a rejection by a node.
type Error struct {
	Text   string
	Advice string // a clause that says what to do
}

func (e *Error) Error() string { return e.Text }

const useURL = "use the node's own port, or else a URL such as wss://HOST/PATH, which passes web servers and inspecting proxies; " +
	"that node then needs the keys advertise and web_proxies"

// The errors of an address that is dialled directly.
var (
	// ErrWebServer is for a server that rejects the protocol of nodes.
	ErrWebServer = &Error{"a web server or a proxy answers there, not a node", useURL}
	// ErrTerminated is for one that ignores it, and presents a certificate.
	ErrTerminated = &Error{"a web server or an inspecting proxy terminates TLS, so no node answers", useURL}
)

// ErrNoUpgrade is for a request that has reached the node as an ordinary one.
var ErrNoUpgrade = &Error{
	"the web server or an inspecting proxy has dropped the WebSocket upgrade",
	"the web server must pass on the headers Upgrade and Connection over HTTP/1.1, and an inspecting proxy must allow WebSocket, " +
		"Squid with http_upgrade_request_protocols",
}

// StatusError describes another answer than a WebSocket.
func StatusError(status int) *Error {
	e := &Error{Text: fmt.Sprintf("a web server or a proxy answers with HTTP status %d instead of a WebSocket", status)}
	if status >= 500 {
		e.Advice = "check that the node runs where the web server expects it, and that its key web_proxies has the web server's address"
	} else {
		e.Advice = "check the path of the URL; the web server must pass WebSocket requests for it to the node, without a redirect or a login"
	}
	return e
}

// UntrustedError describes a certificate of a web server whose issuer the system does not trust.
func UntrustedError(issuer string) *Error {
	return &Error{
		fmt.Sprintf("the web server or an inspecting proxy has a certificate from %.64q, which this machine does not trust", issuer),
		"if you trust that CA, add its certificate to those of the system, or name its file in SSL_CERT_FILE",
	}
}

// HTTPSError describes another failure of TLS with a web server. The cause must be safe to print.
func HTTPSError(cause string) *Error {
	return &Error{"HTTPS has failed: " + cause, "the URL must name a web server with a valid certificate for that host, not the node's own port"}
}
