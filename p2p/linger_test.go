package p2p_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/wiring"
	"kith/node"
	"kith/p2p"
	"kith/rlpx"
)

// dialScripted starts a server, and connects it to an RLPx peer in memory that reads only when the test does.
func dialScripted(t *testing.T, protocols ...p2p.Protocol) (*p2p.Server, *p2p.Peer, rawPeer) {
	t.Helper()
	near, far := net.Pipe()
	t.Cleanup(func() { far.Close() })
	key := rlpxKey(t, 2)
	remote := &node.Node{ID: node.V4ID(key.Public()), Scheme: node.V4, Key: key.Public(), Hosts: []string{"127.0.0.1:1"}}
	s := startRLPx(t, 1, func(s *p2p.Server) {
		s.ListenAddr = ""
		s.Protocols = protocols
		s.StaticNodes = []*node.Node{remote}
		s.DialConn = func(context.Context, *node.Node, string) (net.Conn, error) { return near, nil }
	})
	conn, err := rlpx.Accept(t.Context(), far, key)
	if err != nil {
		t.Fatal(err)
	}
	raw := rawPeer{conn, t}
	raw.expect(0)
	raw.sendHello(2, p2p.Cap{Name: "file", Version: 1}, p2p.Cap{Name: "other", Version: 1})
	raw.SetSnappy(true)
	synctest.Wait()
	return s, s.Peer(remote.ID), raw
}

// sendsAndReturns queues its messages behind the first ping, which the scripted peer has not read.
func sendsAndReturns(messages int, result error) p2p.Protocol {
	return named("file", func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		time.Sleep(2 * time.Second)
		for i := range uint(messages) {
			if err := p2p.Send(rw, 0, i); err != nil {
				return err
			}
		}
		return result
	})
}

func TestRun_ReturningDeliversMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writesLater := named("other", func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
			time.Sleep(5 * time.Second)
			return fmt.Errorf("heartbeat: %w", rw.WriteMsg(p2p.Msg{}))
		})
		_, peer, raw := dialScripted(t, sendsAndReturns(100, nil), writesLater)
		time.Sleep(3 * time.Second)
		for range 100 {
			time.Sleep(150 * time.Millisecond)
			raw.expect(0x10)
			raw.send(0x10, []byte("ack"))
		}
		raw.expect(1)
		raw.Close()
		synctest.Wait()
		if err := peer.Err(); !errors.Is(err, p2p.DiscQuitting) || errors.Is(err, p2p.ErrUnconfirmed) {
			t.Errorf("Err() = %v when the peer has closed, want %v", err, p2p.DiscQuitting)
		}
	})
}

func TestRun_LimitsOfTheWait(t *testing.T) {
	failure := errors.New("bad magic")
	for _, tt := range []struct {
		name        string
		messages    int
		result      error
		then        func(s *p2p.Server, p *p2p.Peer, other chan<- error) // 3 s after Run has returned
		seconds     int
		unconfirmed bool
	}{
		{"peer never reads", 5, nil, nil, 20, true},
		{"nothing sent", 0, nil, nil, 1, false},
		{"error", 5, failure, nil, 1, false},
		{"Disconnect", 5, nil, func(_ *p2p.Server, p *p2p.Peer, _ chan<- error) { p.Disconnect(nil) }, 3, true},
		{"RemovePeer", 5, nil, func(s *p2p.Server, p *p2p.Peer, _ chan<- error) { s.RemovePeer(p.ID()) }, 3, true},
		{"Session.Close", 5, nil, func(_ *p2p.Server, p *p2p.Peer, _ chan<- error) { p.Session().Close(nil) }, 3, true},
		{"other Run fails", 5, nil, func(_ *p2p.Server, _ *p2p.Peer, other chan<- error) { other <- failure }, 3, true},
		{"other Run returns", 5, nil, func(_ *p2p.Server, _ *p2p.Peer, other chan<- error) { other <- nil }, 20, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				other := make(chan error)
				s, peer, _ := dialScripted(t, sendsAndReturns(tt.messages, tt.result), named("other", func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
					select {
					case err := <-other:
						return err
					case <-p.Done():
						return nil
					}
				}))
				time.Sleep(2 * time.Second)
				returned := time.Now()
				if tt.then != nil {
					time.Sleep(3 * time.Second)
					tt.then(s, peer, other)
				}
				<-peer.Done()
				if took := time.Since(returned); took != time.Duration(tt.seconds)*time.Second {
					t.Errorf("the peer was disconnected after %v, want %d s", took, tt.seconds)
				}
				if err := peer.Err(); errors.Is(err, p2p.ErrUnconfirmed) != tt.unconfirmed {
					t.Errorf("Err() = %v, want ErrUnconfirmed: %v", err, tt.unconfirmed)
				}
			})
		})
	}
}

func TestClose_DeliversOrFails(t *testing.T) {
	staysAfter := func(messages int) p2p.Protocol {
		return named("file", func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
			sendsAndReturns(messages, nil).Run(p, rw)
			_, err := rw.ReadMsg()
			return err
		})
	}
	for _, tt := range []struct {
		name     string
		protocol p2p.Protocol
		reads    int
		builtin  func(p2p.Cap) bool
		within   time.Duration
		want     error
	}{
		{"a slow peer after Run", sendsAndReturns(100, nil), 100, nil, 16 * time.Second, nil},
		{"a silent peer after Run", sendsAndReturns(100, nil), 0, nil, 20 * time.Second, p2p.ErrUnconfirmed},
		{"a silent peer during Run", staysAfter(100), 0, nil, time.Second, p2p.ErrUnconfirmed},
		{"a silent peer without messages", staysAfter(0), 0, nil, time.Second, nil},
		{"an owner with its own limit", sendsAndReturns(100, nil), 0, func(p2p.Cap) bool { return false }, time.Second, p2p.ErrUnconfirmed},
		{"a protocol of that owner", sendsAndReturns(100, nil), 0, func(p2p.Cap) bool { return true }, time.Second, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _, raw := dialScripted(t, tt.protocol)
				wiring.Of(s).Builtin = tt.builtin
				time.Sleep(3 * time.Second)
				began, closed := time.Now(), make(chan error, 1)
				go func() { closed <- s.Close() }()
				for range tt.reads {
					time.Sleep(150 * time.Millisecond)
					raw.expect(0x10)
				}
				if tt.reads > 0 {
					raw.expect(1)
					raw.Close()
				}
				if err := <-closed; err != tt.want || time.Since(began) > tt.within {
					t.Errorf("Close() = %v after %v, want %v within %v", err, time.Since(began), tt.want, tt.within)
				}
			})
		})
	}
}

// A stalledConn closes the connection, but returns from Close only when resume is closed.
type stalledConn struct {
	net.Conn
	closed func()
	resume <-chan struct{}
}

func (c stalledConn) Close() error {
	err := c.Conn.Close()
	c.closed()
	<-c.resume
	return err
}

func TestDial_AsSoonAsThePeerHasClosedItsSocket(t *testing.T) {
	socket, closed := context.WithCancel(t.Context())
	defer closed()
	stalled := startRLPx(t, 1, func(s *p2p.Server) {
		s.DialConn = func(_ context.Context, _ *node.Node, addr string) (net.Conn, error) {
			conn, err := net.Dial("tcp", addr)
			return stalledConn{conn, closed, t.Context().Done()}, err
		}
	})
	peers := make(chan *p2p.Peer, 2)
	other := startRLPx(t, 2, func(s *p2p.Server) {
		s.Protocols[0].Run = func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
			peers <- p
			return wait().Run(p, rw)
		}
	})
	if _, err := stalled.Dial(t.Context(), other.Self()); err != nil {
		t.Fatal(err)
	}
	(<-peers).Disconnect(p2p.DiscQuitting)
	<-socket.Done()
	if _, err := other.Dial(t.Context(), stalled.Self()); err != nil {
		t.Errorf("Dial() = %v after both sides have closed the connection", err)
	}
}
