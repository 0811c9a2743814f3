package rlpx

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
)

// baseMessages returns the messages of the base protocol, code and payload, by their names in
// testdata/messages.txt.
func baseMessages() map[string][]byte {
	h := Hello{Version: 5, Name: "kith", Caps: []Cap{{"eth", 68}, {"foo", 1}}, ListenPort: 30303}
	for i := range h.Key {
		h.Key[i] = byte(i)
	}
	return map[string][]byte{
		"hello":      h.append([]byte{0x80}),
		"disconnect": appendReason([]byte{codeDisconnect}, TooManyPeers),
		"ping":       append([]byte{codePing}, emptyList...),
		"pong":       append([]byte{codePong}, emptyList...),
	}
}

func readGolden(t *testing.T) map[string]string {
	t.Helper()
	data, err := os.ReadFile("testdata/messages.txt")
	if err != nil {
		t.Fatal(err)
	}
	golden := make(map[string]string)
	for line := range strings.Lines(string(data)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		golden[name] = text
	}
	return golden
}

func TestGolden_BaseMessages(t *testing.T) {
	golden := readGolden(t)
	for name, b := range baseMessages() {
		if got := hex.EncodeToString(b); got != golden[name] {
			t.Errorf("%s is\n%s, want\n%s", name, got, golden[name])
		}
	}
}

// The stream follows the handshake of EIP-8's second vectors: an uncompressed hello, then a
// protocol's message and a ping, compressed.
func TestGolden_Stream(t *testing.T) {
	v := readVectors(t)
	tr := transcript{
		dialler:   false,
		authNonce: v.nonce(t, "Nonce A"), ackNonce: v.nonce(t, "Nonce B"),
		authPacket: unhex(t, v.RLPx.Auth2), ackPacket: unhex(t, v.RLPx.Ack2),
	}
	c := ctrFrames.connOf(t, nil, tr, v.key(t, "Ephemeral Key B").Agree(v.key(t, "Ephemeral Key A").Public()))
	b, _ := appendMessage(nil, codeHello, baseMessages()["hello"][1:], plain)
	b, _ = appendMessage(b, 0x10, []byte("foo foo foo foo foo foo foo"), compressed)
	b, _ = appendMessage(b, codePing, emptyList, compressed)
	c.out.seal(b, len(b))
	if got, want := hex.EncodeToString(b), readGolden(t)["stream"]; got != want {
		t.Errorf("the stream is\n%s, want\n%s", got, want)
	}
}

// The stream has a message under the first key and one under the second. It was computed from the
// description in WIRE.md, with another library.
func TestGolden_GCMStream(t *testing.T) {
	c := gcmFrames.fixedConn(t, true, nil)
	wire := written(t, c, []byte("foo"))
	c.out.(*gcm).used = maxKeyUse
	wire = append(wire, written(t, c, []byte("bar"))...)
	if got, want := hex.EncodeToString(wire), readGolden(t)["gcm"]; got != want {
		t.Errorf("the stream is\n%s, want\n%s", got, want)
	}
}
