package port

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
)

var resumeSeeds = flag.Uint64("resume.seeds", 30, "seeds of TestResume_RandomCuts")

// A cutEnd is an end of a session that receives a number of bytes. The frame with the next byte is lost, and so
// is everything after it.
type cutEnd struct {
	*flakyEnd
	left int
	cut  func(lost kind)
}

func (e *cutEnd) Attach(deliver func([]p2p.Msg), fill func(func(uint64, []byte, []byte) bool)) {
	e.flakyEnd.Attach(func(batch []p2p.Msg) {
		for i := 0; i < len(batch) && e.left >= 0; i++ {
			if e.left -= len(batch[i].Payload); e.left < 0 {
				e.cut(kind(batch[i].Code))
			} else {
				deliver(batch[i : i+1])
			}
		}
	}, fill)
}

// A cutter connects two Muxes by one session after the other, and cuts each at a random byte.
type cutter struct {
	near, far *Mux
	rand      *rand.Rand
	stop      chan struct{}
	loops     sync.WaitGroup

	mu   sync.Mutex
	lost map[kind]int // the first lost frames
}

// run returns when stop is closed.
func (x *cutter) run() {
	for x.session() {
		time.Sleep(time.Duration(x.rand.IntN(3)) * 200 * time.Millisecond)
	}
}

// session returns when one side has noticed the cut. The other one may notice it after the next session has begun.
func (x *cutter) session() (again bool) {
	a, b := newPipe()
	cut, over := make(chan struct{}, 2), make(chan struct{})
	var sides sync.WaitGroup
	for i, side := range []struct {
		m   *Mux
		end *pipeEnd
	}{{x.near, a}, {x.far, b}} {
		// A third of the sessions are cut among the first frames, which resume the connections.
		limit := x.rand.IntN([]int{300, 50_000, 600_000}[x.rand.IntN(3)])
		flaky := &flakyEnd{pipeEnd: side.end, rand: rand.New(rand.NewPCG(x.rand.Uint64(), 0)), share: x.rand.Float64() / 2}
		end := &cutEnd{flaky, limit, func(lost kind) {
			x.mu.Lock()
			x.lost[lost]++
			x.mu.Unlock()
			cut <- struct{}{}
		}}
		s, late := &fakeSession{done: make(chan struct{})}, time.Duration(x.rand.IntN(2))*300*time.Millisecond
		x.loops.Go(side.end.run)
		x.loops.Go(func() { s.serve(side.m, []node.Ref{refB, refA}[i], end) })
		sides.Go(func() {
			<-over
			time.Sleep(late)
			s.end(p2p.DiscReadTimeout)
		})
	}
	select {
	case <-cut:
		again = true
	case <-x.stop:
	}
	close(over)
	x.loops.Go(func() {
		sides.Wait()
		a.close()
		b.close()
	})
	return again
}

// dial repeats the dials that a cut interrupts.
func (x *cutter) dial(t *testing.T, number uint16) *Conn {
	for {
		l, added := x.near.linkWith(refB.ID)
		if l == nil {
			<-added
			continue
		}
		c, err := l.dial(t.Context(), number, 0, &offer{token: rand.Uint64(), timeout: 600_000})
		if err == nil {
			return c
		} else if !errors.Is(err, ErrClosed) {
			t.Errorf("dial = %v", err)
			return nil
		}
	}
}

// Sessions are cut at random bytes in both directions, also while connections are resumed. Each byte and each
// kind of end must arrive once and in order, and nothing may remain afterwards.
func TestResume_RandomCuts(t *testing.T) {
	tier.Slow(t)
	lost := make(map[kind]int)
	for n := range *resumeSeeds {
		seed := seeded.Seed(t, n)
		synctest.Test(t, func(t *testing.T) {
			x := &cutter{near: new(Mux), far: new(Mux), rand: rand.New(rand.NewPCG(seed, 0)), stop: make(chan struct{}), lost: lost}
			x.near.setUp()
			var dials, accepts sync.WaitGroup
			for i, end := range cutEndings {
				s := cutScript{t: t, name: fmt.Sprintf("seed %d, %s", seed, end), end: end, seed: seed<<8 | uint64(i)}
				ln := listen(t, x.far, uint16(i+1))
				accepts.Go(func() {
					for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
						accepts.Go(func() { s.accept(c.(*Conn)) })
					}
				})
				dials.Go(func() { s.open(x.dial(t, uint16(i+1))) })
			}
			x.loops.Go(x.run)
			dials.Wait()
			time.Sleep(time.Minute) // much less than the timeout
			wantNothingKept(t, x.near)
			wantNothingKept(t, x.far)
			close(x.stop)
			x.loops.Wait()
			x.near.Close()
			x.far.Close()
			accepts.Wait()
		})
	}
	for _, k := range []kind{kindBytes, kindReplyBytes, kindResume, kindReplyResume} {
		if lost[k] == 0 {
			t.Errorf("no session was cut in a frame of kind %d", k)
		}
	}
	t.Log("first lost frames by kind:", lost)
}

// wantNothingKept checks that all connections are finished and have returned their memory.
func wantNothingKept(t *testing.T, m *Mux) {
	t.Helper()
	r, open := m.resumer(), m.openConns()
	r.mu.Lock()
	peers, searching := len(r.peers), r.waiting
	r.mu.Unlock()
	if waiting, kept := m.Stats().WaitingConns, r.unconfirmed.Load(); peers+searching+waiting+open != 0 || kept != 0 {
		t.Errorf("left over: %d peers, %d and %d waiting and %d open connections, %d bytes", peers, searching, waiting, open, kept)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, q := range m.quotas {
		if used := q.windows.Used(); used != 0 {
			t.Errorf("windows still have %d bytes of the budget", used)
		}
	}
}

var cutEndings = []string{"half-close", "close", "reset", "reset by the acceptor", "unread data"}

// A cutScript is what both sides of one connection do.
type cutScript struct {
	t    *testing.T
	name string
	end  string
	seed uint64
}

// data returns what a side sends.
func (s cutScript) data(opener bool) (b []byte, r *rand.Rand) {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(s.seed, opener))
	source := rand.NewChaCha8(seed)
	r = rand.New(source)
	b = make([]byte, 2+r.IntN([]int{100, 400_000}[min(r.IntN(4), 1)]))
	source.Read(b)
	return b, r
}

// write uses deadlines, some of which pass while the connection waits.
func (s cutScript) write(c *Conn) {
	for b, r := s.data(c.opener); len(b) > 0; {
		c.SetWriteDeadline(time.Now().Add(time.Duration(1+r.IntN(500)) * time.Millisecond))
		piece := b[:min(len(b), 1+r.IntN([]int{10, 20_000, 400_000}[r.IntN(3)]))]
		if len(piece)%2 == 0 && c.TryWrite(piece) {
			b = b[len(piece):]
			continue
		}
		n, err := c.Write(piece)
		if b = b[n:]; err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			s.t.Errorf("%s: Write = %v", s.name, err)
			return
		}
	}
}

// read reads what the peer sends from the given position on, but not the end.
func (s cutScript) read(c *Conn, from int) {
	want, _ := s.data(!c.opener)
	got := make([]byte, len(want)-from)
	for part := range slices.Chunk(got, 100_000) {
		c.stream.Load().Recall() // which must be harmless at any time
		if _, err := io.ReadFull(c, part); err != nil {
			s.t.Errorf("%s: Read = %v", s.name, err)
		}
	}
	checkBytes(s.t, s.name, got, want[from:])
}

func (s cutScript) wantEnd(c *Conn, want error, text string) {
	if n, err := c.Read(make([]byte, 1)); n > 0 || !errors.Is(err, want) || !strings.HasSuffix(err.Error(), text) {
		s.t.Errorf("%s: Read at the end = %d, %v; want %v: %s", s.name, n, err, want, text)
	}
}

func (s cutScript) open(c *Conn) {
	if c == nil {
		return
	}
	defer c.Close()
	switch s.end {
	case "half-close":
		var writer sync.WaitGroup
		writer.Go(func() { s.write(c); c.CloseWrite() })
		s.read(c, 0)
		s.wantEnd(c, io.EOF, "")
		writer.Wait()
		if err := c.Wait(s.t.Context()); err != nil {
			s.t.Errorf("%s: Wait = %v", s.name, err)
		}
	case "close":
		s.write(c)
	case "reset":
		s.write(c)
		c.Reset()
	case "reset by the acceptor":
		s.write(c)
		s.read(c, 0)
		s.wantEnd(c, syscall.ECONNRESET, "the reason")
	case "unread data":
		c.Write([]byte("abc"))
		c.CloseWrite()
		s.read(c, 0)
		s.wantEnd(c, io.EOF, "")
		if err := c.Wait(s.t.Context()); !errors.Is(err, syscall.EPIPE) || !strings.Contains(err.Error(), "1 of 3 bytes") {
			s.t.Errorf("%s: Wait = %v, want EPIPE", s.name, err)
		}
	}
}

func (s cutScript) accept(c *Conn) {
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); err != nil {
		if !errors.Is(err, syscall.ECONNRESET) || c.arrived > 0 { // else its dial has failed
			s.t.Errorf("%s: the first Read = %v", s.name, err)
		}
		return
	}
	switch s.end {
	case "half-close":
		var writer sync.WaitGroup
		writer.Go(func() { s.write(c); c.CloseWrite() })
		s.read(c, 1)
		s.wantEnd(c, io.EOF, "")
		writer.Wait()
	case "close":
		s.read(c, 1)
		s.wantEnd(c, io.EOF, "")
	case "reset":
		s.read(c, 1)
		s.wantEnd(c, syscall.ECONNRESET, "connection reset")
	case "reset by the acceptor":
		s.read(c, 1)
		s.write(c)
		c.ResetFor("the reason")
	case "unread data":
		s.write(c)
	}
}
