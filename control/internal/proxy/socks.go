package proxy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
)

// The constants of SOCKS5, from RFC 1928.
const (
	socksVersion = 5

	methodNone       = 0 // no authentication
	methodNoneFits   = 0xff
	commandConnect   = 1
	addressIPv4      = 1
	addressName      = 3
	addressIPv6      = 4
	replySucceeded   = 0
	replyFailed      = 1
	replyNotAllowed  = 2
	replyUnreachable = 4
	replyRefused     = 5
	replyCommand     = 7 // is not supported
	replyAddressType = 8 // is not supported
)

var (
	errMethod      = errors.New("the SOCKS client insists on authentication, which the proxy does not use")
	errCommand     = errors.New("the SOCKS client asks for UDP or a listening port; the proxy only opens connections")
	errAddressType = errors.New("the SOCKS request has an unknown type of address")
)

// serveSOCKS serves a connection whose first byte, the version, has been read. It reads without a buffer, so that
// data which the client sends early remains in the socket.
func (c *client) serveSOCKS(ctx context.Context) {
	if err := negotiate(c.conn); err != nil {
		c.fail(ctx, err)
		return
	}
	var member Conn
	host, port, err := readSOCKSRequest(c.conn)
	if err == nil {
		member, err = c.dial(ctx, host, port, c.notify)
	}
	if err != nil {
		c.fail(ctx, err)
		_, _ = c.conn.Write(socksReply(classify(err).socks)) // fails only if the client has disconnected
		return
	}
	c.join(ctx, member, socksReply(replySucceeded), nil)
}

// negotiate reads the methods of authentication that the client offers, and chooses none.
func negotiate(conn io.ReadWriter) error {
	methods, err := readCounted(conn)
	if err != nil {
		return fmt.Errorf("read the SOCKS greeting: %w", err)
	}
	if !bytes.Contains(methods, []byte{methodNone}) {
		_, _ = conn.Write([]byte{socksVersion, methodNoneFits}) // fails only if the client has disconnected
		return errMethod
	}
	_, err = conn.Write([]byte{socksVersion, methodNone})
	return err
}

// readSOCKSRequest reads a request, and returns an address in it as text:
//
//	1 byte   version
//	1 byte   command
//	1 byte   reserved
//	1 byte   type of the address
//	         the address: 4 or 16 bytes, or a name after its length in 1 byte
//	2 bytes  port
func readSOCKSRequest(r io.Reader) (host string, port uint16, err error) {
	var address, number []byte
	head, err := readBytes(r, 4)
	switch {
	case err != nil:
	case head[0] != socksVersion:
		return "", 0, errProtocol
	case head[3] == addressName:
		address, err = readCounted(r)
	case head[3] == addressIPv4:
		address, err = readBytes(r, net.IPv4len)
	case head[3] == addressIPv6:
		address, err = readBytes(r, net.IPv6len)
	default:
		return "", 0, errAddressType
	}
	if err == nil {
		number, err = readBytes(r, 2)
	}
	switch {
	case err != nil:
		return "", 0, fmt.Errorf("read the SOCKS request: %w", err)
	case head[1] != commandConnect:
		return "", 0, errCommand
	case head[3] != addressName:
		return net.IP(address).String(), binary.BigEndian.Uint16(number), nil
	}
	return string(address), binary.BigEndian.Uint16(number), nil
}

func readBytes(r io.Reader, n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

// readCounted reads a length of one byte, and that many bytes.
func readCounted(r io.Reader) ([]byte, error) {
	length, err := readBytes(r, 1)
	if err != nil {
		return nil, err
	}
	return readBytes(r, int(length[0]))
}

// socksReply has the address 0.0.0.0:0, because a connection to a member has no IP address.
func socksReply(code byte) []byte {
	return []byte{socksVersion, code, 0, addressIPv4, 0, 0, 0, 0, 0, 0}
}
