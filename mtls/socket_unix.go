//go:build unix

package mtls

import (
	"context"
	"net"
	"runtime"
	"syscall"

	"kith/internal/dialrace"
)

// newDialer returns a dialer whose connections do not keep another node on this machine from listening.
// Linux takes their ports from a range that includes 38080, and lets a listener share a port only if
// both sockets have SO_REUSEADDR.
func newDialer() net.Dialer {
	return net.Dialer{ControlContext: func(ctx context.Context, _, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) // the dial works without it
			if dialrace.OptionsOf(ctx).SmallSegments {
				// Linux announces the size, so it limits both directions. macOS rejects it before connect.
				_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, dialrace.SmallSegment)
			}
		})
	}}
}

// maxUnsent limits the data that waits in a TCP socket, apart from that in flight. Linux would accept
// up to 4 MB, and the session could not let small messages overtake them.
const maxUnsent = 16 << 10

// limitUnsent sets TCP_NOTSENT_LOWAT, which package syscall lacks, if conn is a plain TCP connection and
// the system has that option.
func limitUnsent(conn net.Conn) {
	var option int
	switch runtime.GOOS {
	case "linux", "android":
		option = 0x19
	case "darwin", "ios":
		option = 0x201
	default:
		return
	}
	if raw := rawTCP(conn); raw != nil {
		raw.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, option, maxUnsent) // the session works without it
		})
	}
}

// newTryWrite returns a function that writes as much of b as the system accepts without waiting, or nil
// if conn is not a plain TCP connection, because its Write may do more. An error counts as nothing
// written: the next ordinary Write returns it.
func newTryWrite(conn net.Conn) func(b []byte) int {
	raw := rawTCP(conn)
	if raw == nil {
		return nil
	}
	var data []byte
	var n int
	write := func(fd uintptr) bool {
		n, _ = syscall.Write(int(fd), data)
		return true
	}
	return func(b []byte) int {
		data, n = b, 0
		raw.Write(write)
		data = nil
		return max(n, 0)
	}
}
