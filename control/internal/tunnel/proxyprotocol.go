package tunnel

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
)

// proxySignature begins a header of the PROXY protocol, version 2.
const proxySignature = "\r\n\r\n\x00\r\nQUIT\n"

// proxyHeader returns the header for a TCP connection, as in section 2.2 of HAProxy's doc/proxy-protocol.txt:
//
//	12 bytes       proxySignature
//	1 byte         0x21: version 2, and the command PROXY
//	1 byte         0x11 for TCP over IPv4, 0x21 for TCP over IPv6
//	2 bytes        the length of the rest
//	2 × 4 or 16    the addresses of the client and of the listener
//	2 × 2 bytes    their ports
func proxyHeader(client, listener netip.AddrPort) []byte {
	// A socket for both families shows a client of IPv4 as ::ffff:a.b.c.d, which the service's rules would not match.
	from, to, family := client.Addr().As16(), listener.Addr().As16(), byte(0x21)
	skip := 0
	if client.Addr().Unmap().Is4() {
		family, skip = 0x11, 12
	}
	b := append([]byte(proxySignature), 0x21, family)
	b = binary.BigEndian.AppendUint16(b, uint16(2*len(from[skip:])+4))
	b = append(b, from[skip:]...)
	b = append(b, to[skip:]...)
	b = binary.BigEndian.AppendUint16(b, client.Port())
	return binary.BigEndian.AppendUint16(b, listener.Port())
}

// sendProxyHeader does not wait for data from the client, because some services send first. It resets remote if it fails.
func sendProxyHeader(ctx context.Context, remote Conn, client net.Conn) error {
	defer context.AfterFunc(ctx, func() { Reset(remote, errStopped) })() // the peer can withhold its credit
	from, _ := client.RemoteAddr().(*net.TCPAddr)                        // nil gives the unspecified address
	to, _ := client.LocalAddr().(*net.TCPAddr)
	_, err := remote.Write(proxyHeader(from.AddrPort(), to.AddrPort())) // one write, because services may reject a partial header
	if err != nil {
		Reset(remote, err)
	}
	return err
}
