//go:build !linux

package tunnel

import (
	"runtime"
	"sync"

	"kith/internal/udpflow"
)

var datagramBuffers = sync.Pool{New: func() any { return new([maxDatagram + controlSize]byte) }}

// receive passes the datagrams that arrive to deliver, until reading fails. deliver must neither wait nor keep the data. A
// socket has a buffer only while a datagram is there, because thousands of flows are idle.
func (s *udpSocket) receive(deliver func(from udpPeer, data [][]byte)) (err error) {
	for err == nil {
		if err = awaitDatagram(s.raw); err == nil {
			err = s.receiveOne(deliver)
		}
	}
	return err
}

func (s *udpSocket) receiveOne(deliver func(udpPeer, [][]byte)) error {
	b := datagramBuffers.Get().(*[maxDatagram + controlSize]byte)
	defer datagramBuffers.Put(b)
	control := b[maxDatagram:]
	n, controlUsed, _, from, err := s.ReadMsgUDPAddrPort(b[:maxDatagram], control)
	if err == nil {
		deliver(s.peer(from, control[:controlUsed]), [][]byte{b[:n]})
	}
	return err
}

// send counts each datagram as delivered or dropped. It returns the last error.
func (s *udpSocket) send(to udpPeer, data [][]byte, counter *udpflow.Counter) (last error) {
	for _, b := range data {
		var err error
		switch {
		case !to.addr.IsValid():
			_, err = s.Write(b)
		case to.source == "", len(b) == 0 && runtime.GOOS != "windows": // Go adds a byte to a control message without data
			_, err = s.WriteToUDPAddrPort(b, to.addr)
		default:
			_, _, err = s.WriteMsgUDPAddrPort(b, []byte(to.source), to.addr)
		}
		if err != nil {
			counter.Drop(udpflow.SocketError, 1)
			last = err
		} else {
			counter.Delivered.Add(1)
		}
	}
	return last
}
