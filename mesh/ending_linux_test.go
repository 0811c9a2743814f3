//go:build !nosecp256k1

package mesh

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kith/internal/linger"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
)

// A watchedNetwork remembers the first TCP connection that it has dialled.
type watchedNetwork struct {
	net.ListenConfig
	first atomic.Pointer[net.TCPConn]
}

func (n *watchedNetwork) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if tcp, ok := conn.(*net.TCPConn); ok {
		n.first.CompareAndSwap(nil, tcp)
	}
	return conn, err
}

// ListenPacket fails, so that QUIC cannot win on a busy machine.
func (*watchedNetwork) ListenPacket(context.Context, string, string) (net.PacketConn, error) {
	return nil, errors.ErrUnsupported
}

// dropPackets lets no further packet reach a socket, as if a router had forgotten the connection.
func dropPackets(conn *net.TCPConn) (filterErr error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	none := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	err = raw.Control(func(fd uintptr) {
		filterErr = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &none)
	})
	return errors.Join(err, filterErr)
}

// startWatched starts a server that dials other through network.
func startWatched(t *testing.T, network *watchedNetwork, other *p2p.Server, run func(*p2p.Peer, p2p.MsgReadWriter) error) *p2p.Server {
	t.Helper()
	s := &p2p.Server{PrivateKey: testKey(t, "dialler"), Logger: slog.New(slog.DiscardHandler)}
	s.Protocols = []p2p.Protocol{{Name: "file", Length: 1, Run: run}}
	if other.Mesh != nil {
		s.Mesh = &Network{Net: network}
	} else {
		s.DialConn = func(ctx context.Context, _ *node.Node, addr string) (net.Conn, error) {
			return network.DialContext(ctx, "tcp", addr)
		}
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	return s
}

// redial calls send in the Run of a first session, dials again while that session is closing, and returns its Peer.Err.
func redial(t *testing.T, receiver *p2p.Server, send func(*net.TCPConn, p2p.MsgReadWriter) error) error {
	t.Helper()
	network := new(watchedNetwork)
	var runs atomic.Int32
	sender := startWatched(t, network, receiver, func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
		if runs.Add(1) == 1 {
			return send(network.first.Load(), rw)
		}
		<-p.Session().Done()
		return nil
	})
	defer sender.Close()
	ctx, cancel := context.WithTimeout(t.Context(), linger.Limit-linger.Step)
	defer cancel()
	var first *p2p.Peer
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		lease, err := sender.Dial(ctx, receiver.Self())
		switch {
		case err != nil:
			t.Fatal(err)
		case first == nil:
			first = lease.Peer()
		case first != lease.Peer():
			<-first.Done()
			return first.Err()
		}
	}
}

func countMessages(rw p2p.MsgReadWriter) (n int) {
	for _, err := rw.ReadMsg(); err == nil; _, err = rw.ReadMsg() {
		n++
	}
	return n
}

func TestDial_EndsAStalledSession(t *testing.T) {
	tier.Integration(t)
	for _, transport := range []string{"RLPx", "TLS"} {
		t.Run(transport, func(t *testing.T) {
			receiver, _ := startOver(t, transport, "receiver", p2p.Protocol{Name: "file", Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
				countMessages(rw)
				return nil
			}})
			err := redial(t, receiver, func(conn *net.TCPConn, rw p2p.MsgReadWriter) error {
				return errors.Join(dropPackets(conn), sendTen(nil, rw))
			})
			if !errors.Is(err, p2p.ErrUnconfirmed) {
				t.Errorf("Err() of the first session = %v, want ErrUnconfirmed", err)
			}
		})
	}
}

// The receiver gets no packets, and resets the connection while the sender waits for its last messages.
func TestRun_ReportsMessagesThatTCPHasLost(t *testing.T) {
	tier.Integration(t)
	for _, transport := range []string{"RLPx", "TLS"} {
		t.Run(transport, func(t *testing.T) {
			network, deaf := new(watchedNetwork), make(chan struct{})
			senders, ends := make(chan *p2p.Peer, 1), make(chan p2p.MsgReadWriter, 1)
			sender, _ := startOver(t, transport, "sender", p2p.Protocol{Name: "file", Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
				senders <- p
				ends <- rw
				<-deaf
				return sendTen(nil, rw)
			}})
			receiver := startWatched(t, network, sender, func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
				countMessages(rw)
				return nil
			})
			defer receiver.Close()
			must(receiver.Dial(t.Context(), sender.Self()))
			peer, rw := <-senders, <-ends
			conn := network.first.Load()
			must(0, errors.Join(dropPackets(conn), conn.SetLinger(0))) // a FIN would wait behind an unacknowledged ping
			close(deaf)
			for rw.WriteMsg(p2p.Msg{}) == nil {
				time.Sleep(10 * time.Millisecond)
			}
			time.Sleep(linger.Step)
			conn.Close() // fails if the receiver has given up before
			<-peer.Done()
			if !errors.Is(peer.Err(), p2p.ErrUnconfirmed) {
				t.Errorf("Err() = %v, want ErrUnconfirmed", peer.Err())
			}
		})
	}
}

// The window of TCP stays closed for longer than a dead connection would last.
func TestDial_WaitsForASlowReader(t *testing.T) {
	tier.Integration(t)
	resume, received := make(chan struct{}), make(chan int, 2)
	receiver, _ := startOver(t, "RLPx", "receiver", p2p.Protocol{Name: "file", Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		select {
		case <-resume:
		case <-t.Context().Done():
		}
		received <- countMessages(rw)
		return nil
	}})
	sent := 0
	err := redial(t, receiver, func(conn *net.TCPConn, rw p2p.MsgReadWriter) (err error) {
		for tick := time.Tick(time.Millisecond); err == nil && !isWindowClosed(t, conn); <-tick {
			payload := make([]byte, 4<<10)
			rand.Read(payload) // prevents compression
			err = rw.WriteMsg(p2p.Msg{Payload: payload})
			sent++
		}
		time.AfterFunc(6*time.Second, func() { close(resume) })
		return err
	})
	if got := max(<-received, <-received); got != sent || errors.Is(err, p2p.ErrUnconfirmed) {
		t.Errorf("%d of %d messages have arrived, and Err() = %v", got, sent, err)
	}
}

func isWindowClosed(t *testing.T, conn *net.TCPConn) (closed bool) {
	raw, err := conn.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			closed = err == nil && info.Unacked == 0 && info.Notsent_bytes > 0
		})
	}
	if err != nil {
		t.Error(err)
	}
	return closed
}
