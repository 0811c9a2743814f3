package tunnel

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kith/control/internal/sockets"
	"kith/internal/tier"
	"kith/internal/udpflow"
	"kith/p2p/p2ptest"
)

func restrictTo(t *testing.T, ln *Listener, uid int) {
	t.Helper()
	users, err := sockets.ParseUsers([]string{strconv.Itoa(uid)})
	if err == nil {
		err = ln.Restrict(users)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestUDP_DropsTheDatagramsOfOtherAndUnknownUsers(t *testing.T) {
	for cause, remedy := range map[udpflow.Cause]string{udpflow.OtherUser: "list the user", udpflow.UnknownUser: "--users all"} {
		t.Run(cause.String(), func(t *testing.T) {
			r := newUDPRig(t, new(p2ptest.Network), 10)
			ln, reports := r.listen("127.0.0.1")
			c := udpTo(t, ln.Addrs()[0])
			c.Write([]byte("forbidden"))
			if cause == udpflow.OtherUser {
				restrictTo(t, ln, os.Geteuid()+1)
			} else {
				restrictTo(t, ln, os.Geteuid())
				c.Close()
			}
			dial := r.dialer("a", 53)
			r.loops.Go(func() { ln.Forward(t.Context(), "nas", dial) })
			if err := <-reports; !strings.Contains(err.Error(), remedy) {
				t.Errorf("the forward has reported %q, want %q", err, remedy)
			}
			if n, flows := ln.UDP.Dropped[cause].Load(), ln.UDP.Flows.Load(); n != 1 || flows != 0 {
				t.Errorf("%d datagrams are counted, and there are %d flows; want 1 and 0", n, flows)
			}
		})
	}
}

func TestUDPForward_ChecksTheOwnerOfAFlowAgain(t *testing.T) {
	ln, _ := (&udpRig{T: t}).listen("127.0.0.1")
	defer ln.Close()
	restrictTo(t, ln, os.Geteuid())
	f, c, now := newUDPForward(ln), udpTo(t, ln.Addrs()[0]), time.Now()
	client := udpClient{ln.sockets[0].(*udpSocket), udpPeer{addr: c.LocalAddr().(*net.UDPAddr).AddrPort()}}
	number, err := f.admit(client, now)
	if err != nil {
		t.Fatal(err)
	}
	restrictTo(t, ln, os.Geteuid()+1) // has the effect of another user who takes the address
	if _, err := f.clientOf(number, now.Add(ownerLasts)); err == nil {
		t.Error("another user gets a reply")
	}
	if _, err := f.admit(client, now.Add(ownerLasts)); err == nil {
		t.Error("another user can send")
	}
}

// The datagrams of two clients wait in one socket, and are more than a batch.
func TestUDPSocket_SeparatesClientsInABatch(t *testing.T) {
	s := newUDPSocket(udpAt(t, "127.0.0.1:0"))
	clients := []*net.UDPConn{udpTo(t, s.addrPort()), udpTo(t, s.addrPort())}
	const count = 2*batchSize + 1
	for i := range count {
		clients[i/3%2].Write([]byte{byte(i)})
	}
	next := 0
	s.receive(func(from udpPeer, data [][]byte) {
		for _, b := range data {
			if want := clients[next/3%2].LocalAddr().String(); string(b) != string(rune(next)) || from.addr.String() != want {
				t.Errorf("datagram %d is %x from %v, want it from %s", next, b, from.addr, want)
			}
			next++
		}
		if next == count {
			s.SetDeadline(time.Unix(1, 0))
		}
	})
}

func FuzzParseSockaddr(f *testing.F) {
	f.Add(append(binary.NativeEndian.AppendUint16(nil, unix.AF_INET), 0, 53, 127, 0, 0, 1))
	f.Add(append(binary.NativeEndian.AppendUint16(nil, unix.AF_INET6), "\x00\x35flow\xfe\x80-an-address-16\x02\x00\x00\x00"...))
	f.Fuzz(func(t *testing.T, b []byte) {
		var name [unix.SizeofSockaddrInet6]byte
		copy(name[:], b)
		at := parseSockaddr(&name)
		switch again := sockaddr(at).(type) {
		case *unix.SockaddrInet4:
			if netip.AddrPortFrom(netip.AddrFrom4(again.Addr), uint16(again.Port)) != at {
				t.Errorf("sockaddr(%v) = %+v", at, again)
			}
		case *unix.SockaddrInet6:
			if again.Addr != [16]byte(name[8:]) || again.Port != int(at.Port()) || again.ZoneId != binary.NativeEndian.Uint32(name[24:]) {
				t.Errorf("sockaddr(%v) = %+v", at, again)
			}
		default:
			t.Errorf("%x has no address", name)
		}
	})
}

// The default tier has only one address for IPv4.
func TestUDP_ReplyComesFromASecondAddress(t *testing.T) {
	tier.Integration(t)
	askEachAddress(t, "127.0.0.1", "127.0.0.2", "127.0.0.3")
}
