package mtls

import (
	"bytes"
	"encoding/hex"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"

	"kith/p2p"
)

func frameOf(k kind, channel uint8, code uint16, payload ...byte) []byte {
	return append(header{k, channel, code, len(payload)}.append(nil), payload...)
}

var goldenHello = hello{
	Name: "alice", Version: [3]uint16{0, 1, 0}, Caps: []p2p.Cap{{Name: "gossip", Version: 1}, {Name: "port", Version: 1}},
	ListenPort: 38080, Epoch: 1766000000000, You: netip.MustParseAddrPort("[2001:db8::1]:40000"),
	low: 1, high: 1, maxMessage: 16 << 20,
}

// goldenFrames returns a frame of each kind, by its name in testdata/frames.txt. Existing lines of
// that file must not change, because they are the wire format.
func goldenFrames() map[string][]byte {
	eight := []byte{1, 2, 3, 4, 5, 6, 7, 8}
	return map[string][]byte{
		"hello":      appendFrame(nil, kindHello, goldenHello.append(nil)),
		"refused":    appendFrame(nil, kindRefused, []byte("certificate of b signed by unknown authority CN=x")),
		"disconnect": appendFrame(nil, kindDisconnect, disconnectPayload(p2p.DiscTooManyPeers, "7 of 7")),
		"ping":       appendFrame(nil, kindPing, eight),
		"pong":       appendFrame(nil, kindPong, eight),
		"message":    frameOf(kindMessage, 1, 0x0203, []byte("payload")...),
		"first":      frameOf(kindFirst, 1, 0x0203, append([]byte{0, 1, 0, 0}, "begins"...)...),
		"more":       frameOf(kindMore, 1, 0, []byte("goes on")...),
		"credit":     frameOf(kindCredit, 1, 0, 0, 2, 0, 0),
		"ask":        appendFrame(nil, kindAsk),
		"none":       appendFrame(nil, kindNone, []byte("QUIC is off")),
		"attach":     appendFrame(nil, kindAttach, bytes.Repeat([]byte{0xaa}, 16), bytes.Repeat([]byte{0xbb}, 32)),
		"attached":   appendFrame(nil, kindAttached),
		"renewed":    appendFrame(nil, kindRenewed, []byte{0x30, 0x03, 0x02, 0x01, 0x05}),
		"end":        frameOf(kindEnd, 1, 0, []byte("no such block")...),
		"seen":       appendFrame(nil, kindSeen, appendAddr(nil, netip.MustParseAddrPort("203.0.113.9:38080"))),
		"recall":     (&output{recalls: map[recallKey]int64{{kindRecall, 1}: 0x10000}}).appendRecalls(nil),
		"return":     (&output{recalls: map[recallKey]int64{{kindReturn, 1}: 0x8000}}).appendRecalls(nil),
		"rest":       frameOf(kindRest, 0, 1),
	}
}

func TestGoldenFrames(t *testing.T) {
	data, err := os.ReadFile("testdata/frames.txt")
	if err != nil {
		t.Fatal(err)
	}
	golden := make(map[string]string)
	for line := range strings.Lines(string(data)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		golden[name] = text
	}
	frames := goldenFrames()
	for name, b := range frames {
		if got := hex.EncodeToString(b); got != golden[name] {
			t.Errorf("%s is\n%s, want\n%s", name, got, golden[name])
		}
		if h := parseHeader(b); h.check() != nil || h.length != len(b)-headerSize {
			t.Errorf("%s: header %+v: %v", name, h, h.check())
		}
	}
	if len(golden) != len(frames) {
		t.Errorf("testdata has %d frames, want %d", len(golden), len(frames))
	}
	h, err := parseHello(frames["hello"][headerSize:])
	if err != nil || !reflect.DeepEqual(*h, goldenHello) {
		t.Errorf("parseHello() = %+v, %v, want %+v", h, err, goldenHello)
	}
}

func FuzzHeader(f *testing.F) {
	for _, b := range goldenFrames() {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) < headerSize {
			return
		}
		h := parseHeader(b)
		if again := h.append(nil); !bytes.Equal(again, b[:headerSize]) {
			t.Errorf("%x encoded again = %x", b[:headerSize], again)
		}
		if h.check() == nil && h.length > maxPayload {
			t.Errorf("check accepts a payload of %d bytes", h.length)
		}
	})
}
