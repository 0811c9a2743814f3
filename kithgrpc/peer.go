package kithgrpc

import (
	"context"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"kith/port"
)

// Caller returns the name in the certificate of the member that has made a call, given the context of a handler or
// of a server's interceptor. It is empty if the call has not come through Kith. The Addr of peer.FromContext is a
// [port.Addr], which also has the id.
func Caller(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	addr, _ := p.Addr.(port.Addr)
	return addr.Name
}

// scheme names the resolver, the balancer and the security protocol.
const scheme = "kith"

// sessionCredentials report to grpc-go that a connection is already encrypted and authenticated. With package
// insecure, it would not send tokens.
type sessionCredentials struct {
	server net.Addr // nil at a client
}

// A serverAddr is the local address of a Server on both paths. otelgrpc makes that a label of its metrics, which
// would otherwise have a series for each id and port.
type serverAddr string

func (serverAddr) Network() string  { return scheme }
func (a serverAddr) String() string { return string(a) }

type serverConn struct {
	net.Conn
	local net.Addr
}

func (c serverConn) LocalAddr() net.Addr { return c.local }

type authInfo struct{ credentials.CommonAuthInfo }

func (authInfo) AuthType() string { return scheme }

var sessionInfo credentials.AuthInfo = authInfo{credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}

func (sessionCredentials) ClientHandshake(_ context.Context, _ string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, sessionInfo, nil
}

func (c sessionCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return serverConn{conn, c.server}, sessionInfo, nil
}

func (sessionCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: scheme}
}

func (c sessionCredentials) Clone() credentials.TransportCredentials { return c }
func (sessionCredentials) OverrideServerName(string) error           { return nil }
