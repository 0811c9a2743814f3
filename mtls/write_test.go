package mtls

import (
	"bytes"
	"io"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"kith/node"
	"kith/p2p"
)

// However much another channel sends, a short message is written in the next round at the latest.
func TestWriter_ChannelsTakeTurns(t *testing.T) {
	w := newWorld(t)
	wire := &slowWire{rounds: make(chan []byte), closed: make(chan struct{})}
	s := newSession(&Transport{}, w.transport("a").mustConfig(t), wire, true, nil, node.ID{1}, netip.AddrPort{}, netip.AddrPort{})
	s.peerMaxMessage = defaultMaxMessage
	rws, err := s.Open(twoChannels)
	if err != nil {
		t.Fatal(err)
	}
	s.receiveCredit(s.channels[0], unlimited)
	var wg sync.WaitGroup
	wg.Go(func() { rws[0].WriteMsg(p2p.Msg{Payload: make([]byte, 8<<20)}) })
	var before []byte
	for len(before) < maxFrame { // a ping may be first
		before = append(before, <-wire.rounds...)
	}
	if err := rws[1].WriteMsg(p2p.Msg{Code: 5}); err != nil {
		t.Fatal(err)
	}
	short := frameOf(kindMessage, 1, 5)
	for range 2 {
		b := <-wire.rounds
		before = append(before, b...)
		if bytes.HasPrefix(b, short) {
			break
		}
	}
	if !bytes.Contains(before, short) {
		t.Error("the short message was not in the second round after it was sent")
	}
	if limit := 3 * (writeRound + maxFrame); len(before) > limit {
		t.Errorf("%d bytes were written before a short message, want at most %d", len(before), limit)
	}
	s.fail(io.EOF)
	wg.Wait()
	<-s.Done()
}

// Small messages are accepted while the link is busy with a round that fill has written.
func TestWriter_PostDuringWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wire := &slowWire{rounds: make(chan []byte), closed: make(chan struct{})}
		s := newSession(&Transport{}, newWorld(t).transport("a").mustConfig(t), wire, true, nil, node.ID{1}, netip.AddrPort{}, netip.AddrPort{})
		if _, err := s.Open(twoChannels); err != nil {
			t.Fatal(err)
		}
		c, filled := s.channels[0], false
		c.Attach(func([]p2p.Msg) {}, func(put func(uint64, []byte, []byte) bool) { filled = put(0, nil, make([]byte, 1000)) })
		c.Wake()
		for synctest.Wait(); !filled; synctest.Wait() {
			<-wire.rounds
		}
		if !c.TryPost(1, nil, []byte("key")) {
			t.Error("TryPost = false while the writer waits for the link")
		}
		s.fail(io.EOF)
		<-s.Done()
	})
}

// A slowWire passes on one round of the writer at a time.
type slowWire struct {
	tape
	rounds chan []byte
	closed chan struct{}
	once   sync.Once
}

func (w *slowWire) Read([]byte) (int, error) { <-w.closed; return 0, io.EOF }

func (w *slowWire) Close() error {
	w.once.Do(func() { close(w.closed) })
	return nil
}

func (w *slowWire) writeBatch(b []byte) error {
	select {
	case w.rounds <- bytes.Clone(b):
		return nil
	case <-w.closed:
		return io.ErrClosedPipe
	}
}

func TestWholeFrames(t *testing.T) {
	var b []byte
	for _, n := range []int{maxPayload, 0, maxPayload, 100, maxPayload - 200, 300, 16000, 370, maxPayload, 5} {
		b = appendFrame(b, kindMessage, make([]byte, n))
	}
	var got []int
	for len(b) > 0 {
		n := wholeFrames(b)
		got = append(got, n)
		b = b[n:]
	}
	want := []int{maxFrame, 6, maxFrame, 106 + 16184, 306 + 16006, 376, maxFrame, 11}
	if !slices.Equal(got, want) {
		t.Errorf("records of %v bytes, want %v", got, want)
	}
}
