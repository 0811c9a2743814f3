package rlpx

import (
	"bytes"
	"context"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"kith/crypto"
)

// written returns the bytes on the wire for the messages.
func written(t *testing.T, c *Conn, messages ...[]byte) []byte {
	t.Helper()
	wire := new(loopback)
	c.conn = wire
	for _, m := range messages {
		if err := c.WriteMsg(firstCode, m); err != nil {
			t.Fatal(err)
		}
	}
	return wire.b
}

// delivers reports whether to can read a message of from.
func delivers(t *testing.T, from, to *Conn) bool {
	t.Helper()
	to.conn = &loopback{b: written(t, from, []byte("foo"))}
	_, data, err := to.ReadMsg()
	return err == nil && string(data) == "foo"
}

// receivePacket reads a handshake packet, and decrypts it.
func receivePacket(t *testing.T, conn io.Reader, key *crypto.PrivateKey) (packet, text []byte) {
	t.Helper()
	packet, err := readPacket(conn)
	if err == nil {
		text, err = openPacket(key, packet)
	}
	if err != nil {
		t.Fatal(err)
	}
	return packet, text
}

func TestSecret_DirectionsShareNoKeystream(t *testing.T) {
	text := []byte("a text that only the peer may read")
	leaks := func(a, b *Conn) bool {
		both := written(t, a, text)
		subtle.XORBytes(both, both, written(t, b, make([]byte, len(text))))
		return bytes.Contains(both, text)
	}
	if !leaks(ctrFrames.fixedConn(t, true, nil), ctrFrames.fixedConn(t, false, nil)) {
		t.Fatal("the test does not notice the shared keystream of devp2p")
	}
	a, b := connPair(t)
	if !a.Secret() || !b.Secret() {
		t.Errorf("Secret() = %v and %v, want true", a.Secret(), b.Secret())
	}
	if leaks(a, b) {
		t.Error("the XOR of both directions has the text")
	}
}

func TestAccept_DiallerWithoutOffer(t *testing.T) {
	authPacket := goodAuth(t)
	wire := &loopback{b: bytes.Clone(authPacket)}
	ours, err := accept(wire, testKey(t, 2))
	if err != nil {
		t.Fatal(err)
	}
	ackPacket, text := receivePacket(t, wire, testKey(t, 1))
	answer, err := parseAck(text)
	if err != nil || answer.offer || ours.Secret() {
		t.Fatalf("parseAck() = offer %v, %v, and Secret() = %v; want neither", answer.offer, err, ours.Secret())
	}
	tr := transcript{true, testAuth(t).nonce, answer.nonce, authPacket, ackPacket}
	theirs := ctrFrames.connOf(t, nil, tr, testKey(t, 3).Agree(answer.ephemeral))
	if !delivers(t, ours, theirs) || !delivers(t, theirs, ours) {
		t.Error("the frames are not those of devp2p")
	}
}

func TestInitiate_PeerIgnoresOffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		var ours *Conn
		var dialErr error
		go func() { ours, dialErr = Initiate(context.Background(), near, testKey(t, 1), testKey(t, 2).Public()) }()
		authPacket, text := receivePacket(t, far, testKey(t, 2))
		a, err := parseAuth(text)
		if err != nil || !a.offer {
			t.Fatalf("parseAuth() = offer %v, %v; want an offer", a.offer, err)
		}
		shared, signerErr := testKey(t, 3).AgreeSigner(authDigest(testKey(t, 2).Agree(a.key), a.nonce), a.sig)
		answer := ack{ephemeral: testKey(t, 3).Public(), nonce: [32]byte{4}}
		ackPacket := sealed(t, a.key, answer.append(nil))
		_, err = far.Write(ackPacket)
		synctest.Wait()
		if err := errors.Join(signerErr, err, dialErr); err != nil {
			t.Fatal(err)
		}
		if ours.Secret() {
			t.Error("Secret() = true")
		}
		theirs := ctrFrames.connOf(t, nil, transcript{false, a.nonce, answer.nonce, authPacket, ackPacket}, shared)
		if !delivers(t, ours, theirs) || !delivers(t, theirs, ours) {
			t.Error("the frames are not those of devp2p")
		}
	})
}

func TestGCM_KeysDependOnWholeHandshake(t *testing.T) {
	for name, change := range map[string]func(tr *transcript, ephemeral *[32]byte){
		"nothing":          func(*transcript, *[32]byte) {},
		"ephemeral secret": func(_ *transcript, ephemeral *[32]byte) { ephemeral[31]++ },
		"auth nonce":       func(tr *transcript, _ *[32]byte) { tr.authNonce[31]++ },
		"ack nonce":        func(tr *transcript, _ *[32]byte) { tr.ackNonce[31]++ },
		"auth packet":      func(tr *transcript, _ *[32]byte) { tr.authPacket[0]++ },
		"ack packet":       func(tr *transcript, _ *[32]byte) { tr.ackPacket[0]++ },
	} {
		tr, ephemeral := transcript{dialler: true, authPacket: []byte("auth"), ackPacket: []byte("ack")}, [32]byte{}
		from := gcmFrames.connOf(t, nil, tr, ephemeral)
		tr.dialler = false
		change(&tr, &ephemeral)
		if got := delivers(t, from, gcmFrames.connOf(t, nil, tr, ephemeral)); got != (name == "nothing") {
			t.Errorf("if the sides differ in %s, a message arrives: %v", name, got)
		}
	}
}

func TestGCM_NextKey(t *testing.T) {
	for left := uint64(0); left <= 5*blockSize; left += blockSize { // before a header, and before data
		var wire bytes.Buffer
		a, b := gcmFrames.fixedConn(t, true, nil), gcmFrames.fixedConn(t, false, &wire)
		out, in := a.out.(*gcm), b.in.cipher.(*gcm)
		old := out.next
		out.used, in.used = maxKeyUse-left, maxKeyUse-left
		wire.Write(written(t, a, []byte("one"), []byte("two"), noise(3*writeChunkSize)))
		if messages, err := readAll(b); len(messages) != 3 || bytes.Equal(old, out.next) {
			t.Errorf("%d bytes before the limit: %d messages, %v; want 3 and a new key", left, len(messages), err)
		}
	}
}

// Each write has its own deadline, so a long frame must not be one write.
func TestGCM_SealKeepsLimit(t *testing.T) {
	b, _ := appendMessage(nil, firstCode, noise(3*writeChunkSize), plain)
	if n := gcmFrames.fixedConn(t, true, nil).out.seal(b, writeChunkSize); n != writeChunkSize {
		t.Errorf("seal() = %d, want %d", n, writeChunkSize)
	}
}

func TestWriteMsg_NothingFollowsAFailedWrite(t *testing.T) {
	for _, size := range []int{0, writeChunkSize, 200 << 10} {
		a, _ := connPair(t)
		near, far := net.Pipe()
		a.conn = near
		near.SetWriteDeadline(time.Unix(1, 0))
		a.WriteMsg(firstCode, noise(size))
		near.SetWriteDeadline(time.Time{})
		sent := make(chan []byte)
		go func() {
			b, _ := io.ReadAll(far)
			sent <- b
		}()
		err := a.WriteMsg(firstCode, []byte("my private text"))
		near.Close()
		if b := <-sent; len(b) > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after a failed write of %d bytes, WriteMsg = %v and sends %q; want the first error and nothing", size, err, b)
		}
	}
}
