package mtls

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
	"kith/p2p"
)

// The test writes frames to the open session s through raw.
func halfOpen(t *testing.T) (raw *session, s *session, rws []p2p.MsgReadWriter) {
	t.Helper()
	w := newWorld(t)
	raw, s = pipe(t, w.transport("a"), w.transport("b"))
	greetBoth(t, raw, s)
	rws, err := s.Open(twoChannels)
	if err != nil {
		t.Fatal(err)
	}
	return raw, s, rws
}

// A message that claims to have 4 GiB is discarded, and the session continues.
func TestReceive_DiscardsTooLargeMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw, s, rws := halfOpen(t)
		raw.conn.Write(frameOf(kindFirst, 0, 1, 0xff, 0xff, 0xff, 0xff, 'x'))
		for range 100 {
			raw.conn.Write(frameOf(kindMore, 0, 0, make([]byte, maxPayload)...))
		}
		raw.conn.Write(frameOf(kindMessage, 1, 2, 'h', 'i'))
		m, err := rws[1].ReadMsg()
		if err != nil || m.Code != 2 || string(m.Payload) != "hi" {
			t.Errorf("ReadMsg() = %v, %v after a message of 4 GiB, want the next message", m, err)
		}
		c := s.channels[0]
		if c.partial != nil || c.head != len(c.queue) {
			t.Errorf("a part of the discarded message was kept")
		}
		s.Close(nil)
		raw.Close(nil)
	})
}

func TestReceive_AllocatesOnlyForReceivedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw, s, _ := halfOpen(t)
		claim := binary.BigEndian.AppendUint32(nil, defaultMaxMessage)
		raw.conn.Write(frameOf(kindFirst, 0, 1, append(claim, make([]byte, 1000)...)...))
		synctest.Wait()
		if c := len(s.channels[0].partial.parts) * len(chunk{}); c > 16<<10 {
			t.Errorf("%d bytes were allocated for 1000 received", c)
		}
		s.Close(nil)
		raw.Close(nil)
	})
}

// A peer chooses the size of its fragments, and the next message uses the same chunks.
func TestPartialMsg_PacksFragments(t *testing.T) {
	want := bytes.Repeat([]byte("0123456"), 10_000)
	var got [][]byte
	for i, size := range []int{1, maxPayload, len(chunk{}), len(want)} {
		var p partialMsg
		for fragment := range slices.Chunk(want[i:], size) {
			p.add(fragment)
		}
		if len(p.parts) != 5 {
			t.Errorf("fragments of %d bytes take %d chunks, want 5", size, len(p.parts))
		}
		got = append(got, p.join())
	}
	for i := range got {
		if !bytes.Equal(got[i], want[i:]) {
			t.Errorf("message %d has changed", i)
		}
	}
}

// The session closes, and the peer receives the reason.
func TestParse_ProtocolErrors(t *testing.T) {
	claim := func(total uint32, n int) []byte {
		return append(binary.BigEndian.AppendUint32(nil, total), make([]byte, n)...)
	}
	discarded := append(frameOf(kindFirst, 0, 0, claim(defaultMaxMessage+1, 4)...),
		bytes.Repeat(frameOf(kindMore, 0, 0, make([]byte, maxPayload)...), defaultMaxMessage/maxPayload+1)...)
	overflow := bytes.Repeat(frameOf(kindMessage, 0, 0, make([]byte, 1000)...), firstWindow/(1000+overhead)+1)
	for _, tt := range []struct {
		name, text string
		frames     []byte
	}{
		{"unknown kind", "frame of unknown kind 99", frameOf(99, 0, 0)},
		{"too long", "with 16379 bytes, want 0 to 16378", header{kindMessage, 0, 0, maxPayload + 1}.append(nil)},
		{"long ping", "frame of kind 4 with 9 bytes, want 8 to 8", frameOf(kindPing, 0, 0, make([]byte, 9)...)},
		{"unknown channel", "frame for protocol 2 of 2", frameOf(kindMessage, 2, 0)},
		{"unknown code", "message code 16 on one/1, which has 16 codes", frameOf(kindMessage, 0, 16)},
		{"credit for an unknown channel", "frame for protocol 7 of 2", frameOf(kindCredit, 7, 0, 0, 0, 0, 1)},
		{"end of an unknown channel", "frame for protocol 7 of 2", frameOf(kindEnd, 7, 0)},
		{"continuation only", "continuation on one/1 without a message", frameOf(kindMore, 0, 0, 'x')},
		{"longer than announced", "message on one/1 is longer than announced", append(frameOf(kindFirst, 0, 0, claim(10, 4)...), frameOf(kindMore, 0, 0, make([]byte, 7)...)...)},
		{"discarded and longer than announced", "message on one/1 is longer than announced", discarded},
		{"first frame is complete", "long message of 4 bytes on one/1 begins with 4 bytes", frameOf(kindFirst, 0, 0, claim(4, 4)...)},
		{"message within another", "new message on one/1 before the last one was complete", append(frameOf(kindFirst, 0, 0, claim(10, 4)...), frameOf(kindMessage, 0, 0)...)},
		{"second hello", "frame of kind 1 after hello", frameOf(kindHello, 0, 0)},
		{"window", "more sent on one/1 than its window allows", overflow},
		{"long message to p2p.Direct", "long message on two/1, which accepts only messages of one frame", frameOf(kindFirst, 1, 0, claim(1<<20, 4)...)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				raw, s, rws := halfOpen(t)
				rws[1].(p2p.Direct).Attach(func([]p2p.Msg) {}, nil)
				raw.conn.Write(tt.frames)
				var h header
				var payload []byte
				for h.kind != kindDisconnect { // skip pings and credits
					var err error
					if h, payload, err = raw.reader.in.readFrame(raw.conn); err != nil {
						t.Fatal(err)
					}
				}
				err := parseDisconnect(payload)
				if !errors.Is(err, p2p.DiscProtocolError) || !strings.Contains(err.Error(), tt.text) {
					t.Errorf("the peer received %v, want %q", err, tt.text)
				}
				raw.fail(errors.New("over"))
				<-s.Done()
				if !errors.Is(s.Err(), p2p.DiscProtocolError) || !strings.Contains(s.Err().Error(), tt.text) {
					t.Errorf("Err() = %v, want %q", s.Err(), tt.text)
				}
			})
		})
	}
}

// Frames of unknown kinds from 128 on are skipped, so that new kinds can be added.
func TestParse_SkipsUnknownOptionalFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw, s, rws := halfOpen(t)
		raw.conn.Write(append(frameOf(0xfe, 200, 7, 'x', 'y'), frameOf(kindMessage, 0, 3)...))
		if m, err := rws[0].ReadMsg(); err != nil || m.Code != 3 {
			t.Errorf("ReadMsg() = %v, %v, want the message behind the unknown frame", m, err)
		}
		s.Close(nil)
		raw.Close(nil)
	})
}

// After any input, the reader returns without a panic and holds no more than the window allows.
func FuzzSession(f *testing.F) {
	var all []byte
	for _, name := range []string{"ping", "pong", "message", "first", "more", "credit", "ask", "none", "end"} {
		all = append(all, goldenFrames()[name]...)
		f.Add(goldenFrames()[name], uint16(3))
	}
	f.Add(all, uint16(100))
	w := newWorld(f)
	cfg := w.transport("a").mustConfig(f)
	f.Fuzz(func(t *testing.T, b []byte, step uint16) {
		s := newSession(&Transport{}, cfg, &tape{b, int(step) + 1}, false, nil, node.ID{1}, netip.AddrPort{}, netip.AddrPort{})
		rws, err := s.Open(twoChannels)
		if err != nil {
			t.Fatal(err)
		}
		rws[1].(p2p.Direct).Attach(func(batch []p2p.Msg) {
			for _, m := range batch {
				if m.Code >= 16 {
					t.Errorf("a message with code %d was delivered", m.Code)
				}
			}
		}, func(func(uint64, []byte, []byte) bool) {})
		if step%4 == 3 {
			s.EndChannel(0, nil)
		}
		<-s.Done()
		held := 0
		for _, a := range s.channels[0].queue {
			held += len(a.msg.Payload)
		}
		if held > firstWindow {
			t.Errorf("%d bytes are held, more than the window", held)
		}
		s.Close(nil)
	})
}

// A tape is a carrier that returns step bytes of b at a time and discards what is written.
type tape struct {
	b    []byte
	step int
}

func (t *tape) Read(b []byte) (int, error) {
	if len(t.b) == 0 {
		return 0, io.EOF
	}
	n := copy(b, t.b[:min(len(t.b), t.step)])
	t.b = t.b[n:]
	return n, nil
}

func (t *tape) Write(b []byte) (int, error) { return len(b), nil }

func (t *tape) Close() error { return nil }

func (t *tape) CloseWrite() error { return nil }

func (t *tape) SetDeadline(time.Time) error { return nil }

func (t *tape) writeBatch([]byte) error { return nil }

func (t *tape) counts() (in, out uint64) { return 0, 0 }

func (t *tape) kind() (string, node.ID) { return "tape", node.ID{} }
