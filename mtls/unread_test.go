package mtls

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/deadline"
	"kith/node"
	"kith/p2p"
)

// writers are the ways in which a protocol can wait for its peer.
var writers = map[string]func(*channel) error{
	"short": func(c *channel) error { return c.WriteMsg(p2p.Msg{Payload: make([]byte, 1000)}) },
	"long":  func(c *channel) error { return c.WriteMsg(p2p.Msg{Payload: make([]byte, 200_000)}) },
	"Post":  func(c *channel) error { return c.Post(0, nil, make([]byte, 1000)) },
}

// keepWriting returns the error with which write fails.
func keepWriting(c *channel, write func(*channel) error) <-chan error {
	failed := make(chan error, 1)
	go func() {
		for {
			if err := write(c); err != nil {
				failed <- err
				return
			}
		}
	}()
	return failed
}

func wantStillWriting(t *testing.T, failed <-chan error) {
	t.Helper()
	select {
	case err := <-failed:
		t.Fatalf("the write has failed with %v", err)
	default:
	}
}

func wantUnreadAfter(t *testing.T, failed <-chan error, want time.Duration) {
	t.Helper()
	time.Sleep(want - time.Second)
	wantStillWriting(t, failed)
	select {
	case err := <-failed:
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the write has failed with %v, want a timeout", err)
		}
	case <-time.After(2 * time.Second):
		t.Fatalf("the write has not failed after %v", want)
	}
}

func TestLimitWrites_EndsOnlyTheUnreadProtocol(t *testing.T) {
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, _, as, bs := openPipe(t)
				a.channels[0].LimitWrites()
				wantUnreadAfter(t, keepWriting(a.channels[0], write), deadline.WriteLimit)
				_, readErr := as[0].ReadMsg()
				if again := write(a.channels[0]); !errors.Is(readErr, deadline.ErrUnread) || !errors.Is(again, deadline.ErrUnread) {
					t.Errorf("ReadMsg() = %v and another write = %v, want %v", readErr, again, deadline.ErrUnread)
				}
				var err error
				for err == nil {
					_, err = bs[0].ReadMsg()
				}
				if err != io.EOF {
					t.Errorf("the peer's ReadMsg() = %v, want EOF", err)
				}
				if err := as[1].WriteMsg(p2p.Msg{Payload: make([]byte, 3)}); err != nil {
					t.Fatal(err)
				}
				expectMsg(t, bs[1], 3)
			})
		})
	}
}

func TestLimitWrites_SlowReaderIsNoFailure(t *testing.T) {
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, _, _, bs := openPipe(t)
				a.channels[0].LimitWrites()
				failed := keepWriting(a.channels[0], write)
				for range 5 {
					time.Sleep(deadline.WriteLimit - 2*progressEvery)
					if _, err := bs[0].ReadMsg(); err != nil {
						t.Fatal(err)
					}
				}
				wantUnreadAfter(t, failed, deadline.WriteLimit)
			})
		})
	}
}

// A slowEnd receives 40 kbit/s, so half a window takes 26 s.
type slowEnd struct{ net.Conn }

func (e slowEnd) Read(b []byte) (int, error) {
	n, err := e.Conn.Read(b[:min(len(b), 500)])
	time.Sleep(time.Duration(n) * time.Second / 5000)
	return n, err
}

func TestLimitWrites_SlowLinkIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		_, ca, cb := newWire()
		a, b := handshake(t, patient(w.transport("a")), patient(w.transport("b")), ca, slowEnd{cb})
		_, bs := openBoth(t, a, b, twoChannels)
		defer closeBoth(a, b)
		a.channels[0].LimitWrites()
		go func() {
			for err := error(nil); err == nil; {
				_, err = bs[0].ReadMsg()
			}
		}()
		failed := keepWriting(a.channels[0], writers["short"])
		time.Sleep(2 * deadline.WriteLimit)
		wantStillWriting(t, failed)
	})
}

// The peer gives credit and keeps the session alive, but does not read from the connection.
func TestLimitWrites_UnreadConnection(t *testing.T) {
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				wire := &slowWire{rounds: make(chan []byte), closed: make(chan struct{})}
				s := newSession(&Transport{}, patient(newWorld(t).transport("a")).mustConfig(t), wire, true, nil, node.ID{1}, netip.AddrPort{}, netip.AddrPort{})
				s.peerMaxMessage = defaultMaxMessage
				if _, err := s.Open(twoChannels); err != nil {
					t.Fatal(err)
				}
				defer func() { s.fail(io.EOF); <-s.Done() }()
				s.alive.timer.Stop()
				c := s.channels[0]
				c.LimitWrites()
				s.receiveCredit(c, unlimited)
				failed := keepWriting(c, write)
				synctest.Wait()
				<-wire.rounds // the next round has a part of the long message
				wantUnreadAfter(t, failed, deadline.WriteLimit)
			})
		})
	}
}

func TestWriteMsg_WaitsWithoutLimitWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, _, _ := openPipe(t)
		failed := keepWriting(a.channels[0], writers["long"])
		time.Sleep(3 * deadline.WriteLimit)
		wantStillWriting(t, failed)
	})
}
