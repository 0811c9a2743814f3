package rlpx

import (
	"context"
	"encoding/hex"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"kith/crypto"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testKey returns the same key in every run for the same number.
func testKey(t testing.TB, n byte) *crypto.PrivateKey {
	t.Helper()
	k, err := crypto.ParseKey(append(make([]byte, 31), n))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// noise returns random data, which cannot be compressed.
func noise(size int) []byte {
	r := rand.New(rand.NewPCG(1, uint64(size)))
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func unhex(t testing.TB, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// handshakePair connects two ends; a dials.
func handshakePair(t testing.TB, a, b net.Conn) (*Conn, *Conn) {
	t.Helper()
	type result struct {
		c   *Conn
		err error
	}
	accepted := make(chan result)
	go func() {
		c, err := Accept(context.Background(), b, testKey(t, 2))
		accepted <- result{c, err}
	}()
	c, err := Initiate(context.Background(), a, testKey(t, 1), testKey(t, 2).Public())
	r := <-accepted
	if err != nil || r.err != nil {
		t.Fatalf("Initiate() = %v, Accept() = %v", err, r.err)
	}
	return c, r.c
}

func connPair(t testing.TB) (*Conn, *Conn) {
	t.Helper()
	a, b := net.Pipe()
	t.Cleanup(func() { a.Close(); b.Close() })
	return handshakePair(t, a, b)
}

func tcpPair(t testing.TB) (*Conn, *Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	dialled, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialled.Close(); accepted.Close() })
	return handshakePair(t, dialled, accepted)
}

func acceptAll(Hello) error { return nil }

func helloNamed(name string) Hello {
	return Hello{Name: name, Caps: []Cap{{"foo", 1}}, ListenPort: 30303}
}

func exchangeHellos(t testing.TB, a, b *Session) (theirsA, theirsB Hello) {
	t.Helper()
	done := make(chan error)
	go func() {
		var err error
		theirsB, err = b.Hello(context.Background(), helloNamed("b"), acceptAll)
		done <- err
	}()
	theirsA, err := a.Hello(context.Background(), helloNamed("a"), acceptAll)
	if other := <-done; err != nil || other != nil {
		t.Fatalf("Hello() = %v and %v", err, other)
	}
	return theirsA, theirsB
}

// sessionPair returns two open sessions in memory, with two protocols of 8 messages.
func sessionPair(t testing.TB) (a, b *Session, as, bs []*Channel) {
	t.Helper()
	ca, cb := connPair(t)
	return openTwo(t, ca, cb)
}

func openTwo(t testing.TB, ca, cb *Conn) (a, b *Session, as, bs []*Channel) {
	t.Helper()
	a, b = NewSession(ca), NewSession(cb)
	exchangeHellos(t, a, b)
	var err error
	if as, err = a.Open([]Protocol{{Length: 8}, {Length: 8}}); err != nil {
		t.Fatal(err)
	}
	if bs, err = b.Open([]Protocol{{Length: 8}, {Length: 8}}); err != nil {
		t.Fatal(err)
	}
	return a, b, as, bs
}

func openOne(t testing.TB, ca, cb *Conn) (a, b *Session, as, bs []*Channel) {
	t.Helper()
	a, b = NewSession(ca), NewSession(cb)
	exchangeHellos(t, a, b)
	var err error
	if as, err = a.Open([]Protocol{{Length: 8}}); err != nil {
		t.Fatal(err)
	}
	if bs, err = b.Open([]Protocol{{Length: 8}}); err != nil {
		t.Fatal(err)
	}
	return a, b, as, bs
}

func closeBoth(a, b *Session) {
	a.Close(nil)
	b.Close(nil)
}

// A gated connection blocks in Write while open is empty.
type gated struct {
	net.Conn
	open chan bool
	n    atomic.Int64
}

func (g *gated) Write(b []byte) (int, error) {
	<-g.open
	g.open <- true
	g.n.Add(1)
	return g.Conn.Write(b)
}

// An input is a connection that reads from Reader.
type input struct {
	net.Conn
	io.Reader
}

func (i input) Read(b []byte) (int, error) { return i.Reader.Read(b) }

func (i input) RemoteAddr() net.Addr { return new(net.TCPAddr) }

// chunks returns one element for each Read.
type chunks [][]byte

func (c *chunks) Read(b []byte) (int, error) {
	if len(*c) == 0 {
		return 0, io.EOF
	}
	n := copy(b, (*c)[0])
	if (*c)[0] = (*c)[0][n:]; len((*c)[0]) == 0 {
		*c = (*c)[1:]
	}
	return n, nil
}

// A framing is one of the two frameCiphers.
type framing string

const (
	ctrFrames framing = "ctr"
	gcmFrames framing = "gcm"
)

var framings = []framing{ctrFrames, gcmFrames}

func eachFraming(t *testing.T, test func(*testing.T, framing)) {
	for _, frames := range framings {
		t.Run(string(frames), func(t *testing.T) { test(t, frames) })
	}
}

// connOf returns the connection after a handshake.
func (f framing) connOf(t testing.TB, conn net.Conn, tr transcript, ephemeral [32]byte) *Conn {
	t.Helper()
	out, in, err := tr.ciphers(ephemeral, f == gcmFrames)
	if err != nil {
		t.Fatal(err)
	}
	return newConn(conn, nil, nil, tr.dialler, out, in)
}

// fixedConn returns a connection with constant secrets that reads from in.
func (f framing) fixedConn(t testing.TB, dialled bool, in io.Reader) *Conn {
	t.Helper()
	tr := transcript{dialled, [32]byte{1}, [32]byte{2}, []byte("auth"), []byte("ack")}
	return f.connOf(t, input{Reader: in}, tr, [32]byte{3})
}

// encrypted returns what a fixedConn that dialled sends. The i-th message has the code i.
func (f framing) encrypted(t testing.TB, snappy bool, messages ...[]byte) []byte {
	t.Helper()
	c := f.fixedConn(t, true, nil)
	c.SetSnappy(snappy)
	var b []byte
	for i, m := range messages {
		var err error
		if b, err = appendMessage(b, uint64(i), m, c.encoding); err != nil {
			t.Fatal(err)
		}
	}
	if n := c.out.seal(b, len(b)); n != len(b) {
		t.Fatalf("seal() = %d of %d bytes", n, len(b))
	}
	return b
}

func readAll(c *Conn) (messages [][]byte, err error) {
	for {
		_, data, err := c.ReadMsg()
		if err != nil {
			return messages, err
		}
		messages = append(messages, data)
	}
}
