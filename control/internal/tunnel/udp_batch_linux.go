package tunnel

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"kith/internal/udpflow"
)

// The batches of package x/net would hold their buffers while they wait, which thousands of idle flows cannot afford, and
// allocate for each datagram.

// batchSize is the number of datagrams that one system call can receive.
const batchSize = 32

// A batch has the arguments of recvmmsg(2). The system provides memory only for the pages that are used.
type batch struct {
	headers [batchSize]struct {
		unix.Msghdr
		size uint32
	}
	vectors  [batchSize]unix.Iovec
	names    [batchSize][unix.SizeofSockaddrInet6]byte
	controls [batchSize][controlSize]byte
	run      [batchSize][]byte
	data     [batchSize][maxDatagram]byte
}

var (
	batches = sync.Pool{New: func() any { return new(batch) }}
	// batchTurns bounds their memory if many flows wait for a lock. No holder waits for the network.
	batchTurns = make(chan struct{}, 8)
)

// receive passes the datagrams that arrive to deliver, those of one peer together, until reading fails. deliver must
// neither wait nor keep the data.
func (s *udpSocket) receive(deliver func(from udpPeer, data [][]byte)) (err error) {
	read := func(fd uintptr) (done bool) {
		var n int
		n, err = s.receiveBatch(fd, deliver)
		// A short batch has emptied the socket, so waiting needs no further call that finds nothing.
		return n == batchSize || err != nil
	}
	for err == nil {
		if closed := s.raw.Read(read); closed != nil {
			return closed
		}
	}
	return err
}

func (s *udpSocket) receiveBatch(fd uintptr, deliver func(udpPeer, [][]byte)) (int, error) {
	batchTurns <- struct{}{}
	defer func() { <-batchTurns }()
	b := batches.Get().(*batch)
	defer batches.Put(b)
	n, err := b.read(fd)
	var from udpPeer
	run := b.run[:0]
	for i := range n {
		h := &b.headers[i]
		next := s.peer(parseSockaddr(&b.names[i]), b.controls[i][:h.Controllen])
		if i > 0 && next != from {
			deliver(from, run)
			run = run[:0]
		}
		from, run = next, append(run, b.data[i][:h.size])
	}
	if n > 0 {
		deliver(from, run)
	}
	return n, err
}

// read does not wait.
func (b *batch) read(fd uintptr) (int, error) {
	for i := range b.headers {
		b.vectors[i] = unix.Iovec{Base: &b.data[i][0], Len: maxDatagram}
		b.headers[i].Msghdr = unix.Msghdr{
			Name: &b.names[i][0], Namelen: unix.SizeofSockaddrInet6, Iov: &b.vectors[i], Iovlen: 1,
			Control: &b.controls[i][0], Controllen: controlSize,
		}
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&b.headers)), batchSize, unix.MSG_DONTWAIT, 0, 0)
	switch errno {
	case 0:
		return int(n), nil
	case unix.EAGAIN:
		return 0, nil
	}
	return 0, os.NewSyscallError("recvmmsg", errno)
}

// parseSockaddr reads a sockaddr_in or a sockaddr_in6. The zone is the number of the interface.
func parseSockaddr(b *[unix.SizeofSockaddrInet6]byte) netip.AddrPort {
	port := binary.BigEndian.Uint16(b[2:])
	if binary.NativeEndian.Uint16(b[:]) == unix.AF_INET {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(b[4:])), port)
	}
	addr := netip.AddrFrom16([16]byte(b[8:]))
	if zone := binary.NativeEndian.Uint32(b[24:]); zone != 0 {
		addr = addr.WithZone(strconv.FormatUint(uint64(zone), 10))
	}
	return netip.AddrPortFrom(addr, port)
}

// sockaddr reverses parseSockaddr, and returns nil for the zero value.
func sockaddr(at netip.AddrPort) unix.Sockaddr {
	switch addr := at.Addr(); {
	case addr.Is4():
		return &unix.SockaddrInet4{Port: int(at.Port()), Addr: addr.As4()}
	case addr.Is6():
		zone, _ := strconv.ParseUint(cmp.Or(addr.Zone(), "0"), 10, 32) // parseSockaddr has written it
		return &unix.SockaddrInet6{Port: int(at.Port()), Addr: addr.As16(), ZoneId: uint32(zone)}
	}
	return nil
}

// send never waits, and counts each datagram as delivered or dropped. It returns the last error.
func (s *udpSocket) send(to udpPeer, data [][]byte, counter *udpflow.Counter) (last error) {
	for len(data) > 0 {
		n := 1
		if !s.single.Load() && canSegment() {
			n = segments(data)
		}
		switch err := s.sendSegments(to, data[:n]); {
		case err == nil:
			counter.Delivered.Add(uint64(n))
		case n > 1 && (err == unix.EINVAL || err == unix.EMSGSIZE || err == unix.EIO): // above the MTU, or no checksum offload
			s.single.Store(true)
			continue
		default:
			counter.Drop(udpflow.SocketError, n)
			last = err
		}
		data = data[n:]
	}
	return last
}

// canSegment reports whether the kernel knows UDP_SEGMENT. Others would ignore it, and join the datagrams.
var canSegment = sync.OnceValue(func() bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	_, err = unix.GetsockoptInt(fd, unix.SOL_UDP, unix.UDP_SEGMENT)
	return err == nil
})

// segments returns how many of the first datagrams UDP_SEGMENT can send together. They then pass the network stack as one
// packet, whereas sendmmsg would save only the system calls. All but the last must have the same size, and none be empty.
func segments(data [][]byte) int {
	const maxSegments, maxTotal = 64, 65507
	n, size := 1, len(data[0])
	for n < min(len(data), maxSegments) && len(data[n-1]) == size && len(data[n]) > 0 && len(data[n]) <= size && (n+1)*size <= maxTotal {
		n++
	}
	return n
}

func (s *udpSocket) sendSegments(to udpPeer, data [][]byte) (err error) {
	control := []byte(to.source)
	if len(data) > 1 {
		option := struct {
			unix.Cmsghdr
			size uint16
		}{unix.Cmsghdr{Level: unix.SOL_UDP, Type: unix.UDP_SEGMENT}, uint16(len(data[0]))}
		option.SetLen(unix.CmsgLen(2))
		control = append(control, unsafe.Slice((*byte)(unsafe.Pointer(&option)), unsafe.Sizeof(option))...)
	}
	closed := s.raw.Control(func(fd uintptr) {
		_, err = unix.SendmsgBuffers(int(fd), data, control, sockaddr(to.addr), unix.MSG_DONTWAIT)
	})
	return cmp.Or(closed, err)
}
