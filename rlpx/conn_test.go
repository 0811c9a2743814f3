package rlpx

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"kith/internal/seeded"
)

func TestConn_MessagesArriveUnchanged(t *testing.T) {
	for _, compress := range []bool{false, true} {
		for _, size := range []int{0, 1, 14, 15, 16, 17, 1000, 70_000, 300_000} {
			t.Run(fmt.Sprint(compress, size), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					a, b := connPair(t)
					a.SetSnappy(compress)
					b.SetSnappy(compress)
					want := bytes.Repeat([]byte("kith "), size/5+1)[:size]
					for code, from := range []*Conn{a, b, a} {
						to := b
						if from == b {
							to = a
						}
						var all sync.WaitGroup
						all.Go(func() {
							for i := range 3 {
								if err := from.WriteMsg(uint64(1000*code+i), want); err != nil {
									t.Errorf("WriteMsg() = %v", err)
								}
							}
						})
						for i := range 3 {
							got, data, err := to.ReadMsg()
							if err != nil || got != uint64(1000*code+i) || !bytes.Equal(data, want) {
								t.Fatalf("ReadMsg() = %d, %d bytes, %v; want %d, %d bytes", got, len(data), err, 1000*code+i, len(want))
							}
						}
						all.Wait()
					}
				})
			})
		}
	}
}

var threeMessages = [][]byte{[]byte("first"), bytes.Repeat([]byte("second "), 20), []byte("third")}

// After a changed byte, ReadMsg returns only the complete messages before it.
func TestConn_ChangedByteEndsConnection(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		good := frames.encrypted(t, false, threeMessages...)
		ends := []int{}
		for i := range threeMessages {
			ends = append(ends, len(frames.encrypted(t, false, threeMessages[:i+1]...)))
		}
		for at := range good {
			b := bytes.Clone(good)
			b[at] ^= 1 << (at % 8)
			got, err := readAll(frames.fixedConn(t, false, bytes.NewReader(b)))
			whole := 0
			for whole < len(ends) && ends[whole] <= at {
				whole++
			}
			if len(got) != whole {
				t.Errorf("byte %d changed: %d messages, want %d", at, len(got), whole)
			}
			for i := range got {
				if !bytes.Equal(got[i], threeMessages[i]) {
					t.Errorf("byte %d changed: message %d is %q", at, i, got[i])
				}
			}
			if !errors.Is(err, ProtocolError) {
				t.Errorf("byte %d changed: %v, want %v", at, err, ProtocolError)
			}
		}
	})
}

func TestConn_TruncatedAndReplayedStreams(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		good := frames.encrypted(t, true, threeMessages...)
		for n := range good {
			got, err := readAll(frames.fixedConn(t, false, bytes.NewReader(good[:n])))
			if len(got) == len(threeMessages) || !errors.Is(err, io.EOF) {
				t.Errorf("truncated at %d: %d messages, %v", n, len(got), err)
			}
		}
		one := len(frames.encrypted(t, true, threeMessages[0]))
		for name, b := range map[string][]byte{
			"the first twice":    append(bytes.Clone(good[:one]), good[:one]...),
			"all of it twice":    append(bytes.Clone(good), good...),
			"the first missing":  good[one:],
			"our own, reflected": nil,
			"a frame missing":    append(bytes.Clone(good[:one]), frames.encrypted(t, true, threeMessages...)[one+48:]...),
		} {
			c := frames.fixedConn(t, false, bytes.NewReader(b))
			if b == nil {
				c = frames.fixedConn(t, true, bytes.NewReader(good))
			}
			c.SetSnappy(true)
			got, err := readAll(c)
			if len(got) > len(threeMessages) || !errors.Is(err, ProtocolError) {
				t.Errorf("%s: %d messages, %v; want %v", name, len(got), err, ProtocolError)
			}
		}
	})
}

func TestConn_FramesSplitIntoPieces(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		r := seeded.Rand(t, 1)
		var messages [][]byte
		for range 40 {
			m := noise(r.IntN(3000))
			if r.IntN(8) == 0 {
				m = noise(r.IntN(200_000))
			}
			messages = append(messages, m)
		}
		for _, compress := range []bool{false, true} {
			b := frames.encrypted(t, compress, messages...)
			for name, in := range map[string]io.Reader{
				"at once": bytes.NewReader(b), "half of each read": iotest.HalfReader(bytes.NewReader(b)),
				"with the error": iotest.DataErrReader(bytes.NewReader(b)), "at random": &pieces{bytes.NewReader(b), r},
			} {
				c := frames.fixedConn(t, false, in)
				c.SetSnappy(compress)
				got, err := readAll(c)
				if !errors.Is(err, io.EOF) || len(got) != len(messages) {
					t.Fatalf("%s: %d messages, %v; want %d", name, len(got), err, len(messages))
				}
				for i := range got {
					if !bytes.Equal(got[i], messages[i]) {
						t.Errorf("%s: message %d is different", name, i)
					}
				}
			}
		}
	})
}

// pieces reads a random number of bytes at a time.
type pieces struct {
	in io.Reader
	r  *rand.Rand
}

func (p *pieces) Read(b []byte) (int, error) {
	return p.in.Read(b[:min(len(b), 1+p.r.IntN(2000))])
}

func TestConn_InvalidFramesAreRejected(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		b := make([]byte, frameStart+macSize)
		copy(b, []byte{0, 0, 0, 0xc2, 0x80, 0x80})
		frames.fixedConn(t, true, nil).out.seal(b, len(b))
		if _, _, err := frames.fixedConn(t, false, bytes.NewReader(b)).ReadMsg(); !errors.Is(err, ProtocolError) {
			t.Errorf("ReadMsg() = %v, want %v", err, ProtocolError)
		}
		for _, code := range []string{"\xc0", "\x00", "\x81\x05", "\x89123456789", "\xb8", "\x83ab"} {
			b, _ := appendMessage(nil, 1, []byte(code[1:]), plain)
			b[frameStart] = code[0]
			frames.fixedConn(t, true, nil).out.seal(b, len(b))
			if _, _, err := frames.fixedConn(t, false, bytes.NewReader(b)).ReadMsg(); !errors.Is(err, ProtocolError) {
				t.Errorf("ReadMsg() of a message with the code %x = %v, want %v", code, err, ProtocolError)
			}
		}
	})
}

func TestConn_AllocatesOnlyPayload(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		for _, size := range []int{100, 5000, 60_000} {
			x, y := loopbackPair(t, frames)
			x.SetSnappy(true)
			y.SetSnappy(true)
			data := noise(size)
			send := func() {
				if err := x.WriteMsg(16, data); err != nil {
					t.Fatal(err)
				}
				if _, _, err := y.ReadMsg(); err != nil {
					t.Fatal(err)
				}
			}
			for range 10 {
				send()
			}
			if n := testing.AllocsPerRun(100, send); n > 1 {
				t.Errorf("%v allocations for a message of %d bytes, want 1, for its payload", n, size)
			}
		}
	})
}
