//go:build !unix

package mtls

import "net"

func newDialer() net.Dialer { return net.Dialer{} }

// limitUnsent does nothing: this system has no TCP_NOTSENT_LOWAT.
func limitUnsent(net.Conn) {}

// newTryWrite returns nil: on this system, only the session's writer writes.
func newTryWrite(net.Conn) func(b []byte) int { return nil }
