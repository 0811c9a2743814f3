package doctor

import (
	"fmt"
	"runtime"

	"kith/control/internal/admin"
)

const (
	// minFiles is enough for a node with some hundred connections.
	minFiles = 1024
	// minBuffer is what quic-go requests for a UDP socket. Smaller ones lose packets during bursts.
	minBuffer = 7 << 20
)

func openFiles() admin.Check {
	const name = "open files"
	switch limit, err := fileLimit(); {
	case err != nil:
		return failed(name, "cannot read the limit: "+err.Error(), "")
	case limit < minFiles:
		return failed(name, fmt.Sprintf("the limit is %d; each connection needs one, so more are rejected", limit),
			"raise it to 1024 or more: ulimit -n, or LimitNOFILE= in the systemd unit")
	case limit > 1<<30:
		return ok(name, "no limit")
	default:
		return ok(name, fmt.Sprintf("the limit is %d", limit))
	}
}

func udpBuffers() admin.Check {
	const name = "udp buffers"
	size, err := receiveBuffer(minBuffer)
	switch {
	case err != nil:
		return failed(name, "cannot open a UDP socket: "+err.Error(), "")
	case size < minBuffer && runtime.GOOS == "darwin": // sysctl cannot raise the default (sysctl_sb_max in XNU)
		return ok(name, fmt.Sprintf("%d KiB, the maximum of this system", size>>10))
	case size < minBuffer:
		return failed(name, fmt.Sprintf("a socket gets %d KiB instead of %d, and loses packets when many arrive at once", size>>10, minBuffer>>10),
			bufferHint)
	}
	return ok(name, fmt.Sprintf("%d KiB", size>>10))
}
