package tunnel

import (
	"cmp"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// reportDestinations makes the system say to which of its addresses each datagram was sent.
func reportDestinations(c *net.UDPConn, is4 bool) (err error) {
	level, option := windows.IPPROTO_IPV6, windows.IPV6_PKTINFO
	if is4 {
		level, option = windows.IPPROTO_IP, windows.IP_PKTINFO
	}
	closed := newUDPSocket(c).raw.Control(func(fd uintptr) { err = windows.SetsockoptInt(windows.Handle(fd), level, option, 1) })
	return cmp.Or(closed, err)
}

// replySource returns such a control message unchanged, because WSASendMsg takes its address for the source.
func replySource(control []byte) []byte { return control }

// reportRefusals turns on what package net has turned off. Without it, a service that is down only loses datagrams.
func reportRefusals(c *net.UDPConn) {
	_ = newUDPSocket(c).raw.Control(func(fd uintptr) {
		on, returned := uint32(1), uint32(0)
		_ = windows.WSAIoctl(windows.Handle(fd), windows.SIO_UDP_CONNRESET, (*byte)(unsafe.Pointer(&on)), 4, nil, 0, &returned, nil, 0)
	})
}

// awaitDatagram returns when reading will not wait. If the function returns false, package net peeks until a datagram is there.
func awaitDatagram(raw syscall.RawConn) error {
	calls := 0
	return raw.Read(func(uintptr) bool {
		calls++
		return calls > 1
	})
}

// maxOpenFiles returns a number that is far below the limit of handles.
func maxOpenFiles() int { return 1 << 20 }
