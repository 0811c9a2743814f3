package port

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/port/internal/flow"
)

func TestLink_ProtocolErrorEndsSession(t *testing.T) {
	large := make([]byte, 10_000)
	for name, test := range map[string]struct {
		frames func(requests, sends uint32) []frame
		want   string
	}{
		"head too short": {func(r, s uint32) []frame { return []frame{{kind: 200, body: []byte("x")}} }, ""},
		"stream id in use": {func(r, s uint32) []frame {
			return []frame{{kind: kindOpen, id: r, port: 1}}
		}, "already open"},
		"request id in use": {func(r, s uint32) []frame {
			return []frame{{kind: kindRequest, id: 7, stream: r}, {kind: kindRequest, id: 7, stream: r}}
		}, "has the slot of another"},
		"slot out of range": {func(r, s uint32) []frame {
			return []frame{{kind: kindRequest, id: maxCalls, stream: r}}
		}, "more than 65536 requests"},
		"messages without credit": {func(r, s uint32) []frame {
			return repeat(27, func(int) frame { return frame{kind: kindSend, id: s, body: large} })
		}, "exceeds the credit"},
		"small messages without credit": {func(r, s uint32) []frame {
			return repeat(5000, func(int) frame { return frame{kind: kindSend, id: s} })
		}, "exceeds the credit"},
		"request without credit": {func(r, s uint32) []frame {
			return []frame{{kind: kindRequest, id: 7, stream: r, body: make([]byte, flow.FirstWindow+1)}}
		}, "a request exceeds the credit"},
		"fragmented message in one frame": {func(r, s uint32) []frame {
			return []frame{{kind: kindSendFirst, id: s, total: 3, body: []byte("xyz")}}
		}, "contains the whole message"},
		"fragmented request in one frame": {func(r, s uint32) []frame {
			return []frame{{kind: kindRequestFirst, id: 7, stream: r, total: 2, body: []byte("xyz")}}
		}, "contains the whole request"},
		"request longer than announced": {func(r, s uint32) []frame {
			return []frame{{kind: kindRequestFirst, id: 7, stream: r, total: 4, body: []byte("xyz")}, {kind: kindRequestMore, id: 7, stream: r, body: []byte("xyz")}}
		}, "request is longer than announced"},
		"rejected request longer than announced": {func(r, s uint32) []frame {
			return []frame{{kind: kindRequestFirst, id: 7, stream: 99, total: 4, body: []byte("xyz")}, {kind: kindRequestMore, id: 7, stream: 99, body: []byte("xyz")}}
		}, "request is longer than announced"},
		"message longer than announced": {func(r, s uint32) []frame {
			return []frame{{kind: kindSendFirst, id: s, total: 4, body: []byte("xyz")}, {kind: kindSendMore, id: s, body: []byte("xyz")}}
		}, "message is longer than announced"},
		"message inside another": {func(r, s uint32) []frame {
			return []frame{{kind: kindSendFirst, id: s, total: 4, body: []byte("xyz")}, {kind: kindSend, id: s}}
		}, "before the last one is complete"},
		"large message inside another": {func(r, s uint32) []frame {
			return []frame{{kind: kindSendFirst, id: s, total: 4, body: []byte("xyz")}, {kind: kindSendFirst, id: s, total: 4}}
		}, "before the last one is complete"},
		"fragment without a message": {func(r, s uint32) []frame {
			return []frame{{kind: kindSendMore, id: s, body: []byte("xyz")}}
		}, "has not begun"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := new(Mux)
				handle(t, m, 1, Request, blockUntil(t.Context().Done()))
				handle(t, m, 2, Send, blockUntil(t.Context().Done()))
				p := newPair(t, new(Mux), m, 0, 0)
				requests := p.connect(t, 1).current.Load().id
				sends := p.connect(t, 2).current.Load().id
				frames := test.frames(requests, sends)
				if test.want == "" { // a frame of an unknown kind is skipped, an incomplete head is an error
					p.pipeA.TryPost(uint64(kinds), nil, []byte("a later version"))
					p.pipeA.TryPost(uint64(kindCredit), nil, []byte("xyz"))
					test.want = "want at least 8"
				} else {
					p.raw(t, frames...)
				}
				p.wantProtocolError(t, test.want)
			})
		})
	}
}

func TestLink_InvalidReplyEndsSession(t *testing.T) {
	const maxMessage = 1 << 20
	part := []byte("xyz")
	for want, frames := range map[string][]frame{
		"exceeds the credit":    {{kind: kindReply, body: make([]byte, flow.FirstWindow+1)}},
		"longer than allowed":   {{kind: kindReplyFirst, total: maxMessage + 1, body: part}},
		"has not begun":         {{kind: kindReplyMore, body: part}},
		"longer than announced": {{kind: kindReplyFirst, total: 4, body: part}, {kind: kindReplyMore, body: part}},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := new(Mux)
				handle(t, m, 1, Request, blockUntil(t.Context().Done()))
				p := newPair(t, &Mux{MaxMessage: maxMessage}, m, 0, 0)
				c := p.connect(t, 1)
				stream := c.current.Load().id
				time.AfterFunc(time.Second, func() {
					for _, f := range frames {
						f.id, f.stream = 1<<slotBits, stream // of the first request
						p.pipeB.TryPost(uint64(f.kind), f.appendHead(nil), f.body)
					}
				})
				_, err := c.Request(withTimeout(t), nil)
				violation, ok := errors.AsType[*protocolError](p.a.endErr())
				if err == nil || !ok || !strings.Contains(violation.Error(), want) {
					t.Errorf("Request = %v, and the session has %v, want %q", err, p.a.endErr(), want)
				}
			})
		})
	}
}

func repeat(n int, one func(i int) frame) (frames []frame) {
	for i := range n {
		frames = append(frames, one(i))
	}
	return frames
}

// The peer is disconnected before its answers use much memory.
func TestLink_PeerNeverReads(t *testing.T) {
	m := &Mux{Queue: 1}
	release := make(chan struct{})
	handle(t, m, 1, Request, blockUntil(release))
	defer close(release)
	s := &fakeSession{done: make(chan struct{})}
	ended := make(chan error, 1)
	m.setUp()
	go func() { ended <- s.serve(m, refA, fullDirect{}) }()
	l := onlyLink(m)
	send := func(f frame) {
		l.deliver([]p2p.Msg{{Code: uint64(f.kind), Payload: append(f.appendHead(nil), f.body...)}})
	}
	send(frame{kind: kindOpen, id: 1, port: 1, window: 1 << 20, max: 1 << 20})
	for i := range uint32(1 << 20) {
		send(frame{kind: kindOpen, id: 2 + i, port: 9})
		select {
		case err := <-ended:
			if err == nil || !strings.Contains(err.Error(), "does not read") {
				t.Errorf("serve = %v, want an error about unread answers", err)
			}
			m.pool.close()
			if i < 10_000 {
				t.Errorf("disconnected after only %d frames", i)
			}
			return
		default:
		}
	}
	t.Error("the session is still open after a million frames")
	s.end(nil)
}

// A fullDirect accepts no messages.
type fullDirect struct{ p2p.MsgReadWriter }

func (fullDirect) Attach(func([]p2p.Msg), func(func(uint64, []byte, []byte) bool)) {}

func (fullDirect) Post(uint64, []byte, []byte) error { return ErrBusy }

func (fullDirect) TryPost(uint64, []byte, []byte) bool { return false }

func (fullDirect) Wake() {}

func (fullDirect) MaxPost() int { return maxFragment }

// The limit spares the session from assembling large messages.
func TestLink_FrameTooLong(t *testing.T) {
	net := &p2ptest.Network{NoDirect: true, NoDatagrams: true}
	r := newRig(t, net, new(Mux), new(Mux))
	ended := make(chan error, 1)
	p := r.a.Protocol()
	p.MaxMessage = 0
	p.Run = func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		for _, n := range []int{maxFrame, maxFrame + 1} { // of a kind that only later versions know
			if err := rw.WriteMsg(p2p.Msg{Code: codes - 1, Payload: make([]byte, n)}); err != nil {
				t.Errorf("WriteMsg() of %d bytes = %v", n, err)
			}
		}
		_, err := rw.ReadMsg()
		for err == nil {
			_, err = rw.ReadMsg()
		}
		ended <- err
		return err
	}
	s := net.Server("c", p)
	s.Logger = slog.New(slog.DiscardHandler)
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Dial(withTimeout(t), r.nodeB); err != nil && !errors.Is(err, p2p.DiscProtocolError) { // the session may be closed
		t.Fatal(err)
	}
	if err := <-ended; !errors.Is(err, p2p.DiscProtocolError) || !strings.Contains(err.Error(), "message of 65537 bytes, at most 65536") {
		t.Errorf("ReadMsg = %v, want DiscProtocolError", err)
	}
}

func TestLink_ReleasesMemory(t *testing.T) {
	m := new(Mux)
	handle(t, m, 1, Request, echo)
	handle(t, m, 2, Send, echo)
	p := newPair(t, new(Mux), m, 0, 0)
	requests, sends := p.connect(t, 1), p.connect(t, 2)
	p.raw(t, frame{kind: kindRequestFirst, id: 70, stream: requests.current.Load().id, total: 1 << 20, body: []byte("x")},
		frame{kind: kindSendFirst, id: sends.current.Load().id, total: 1 << 20, body: []byte("x")})
	p.settle(t)
	if held := m.Stats().Held; held != 2<<20 {
		t.Errorf("%d bytes held, want 2 MiB", held)
	}
	p.raw(t, frame{kind: kindCancel, id: 70})
	p.settle(t)
	if held := m.Stats().Held; held != 1<<20 {
		t.Errorf("%d bytes held after a cancel, want 1 MiB", held)
	}
	p.close(t) // checks that no memory is held
}
