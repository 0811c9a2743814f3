package port

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/access"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/port/internal/flow"
)

// An outageRig has a connection from a to b, with a timeout of a minute.
type outageRig struct {
	*rig
	ln        net.Listener
	near, far *Conn
	events    chan ResumeEvent
}

func withOutageRig(t *testing.T, f func(t *testing.T, r *outageRig)) {
	t.Helper()
	for _, plain := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			net := &p2ptest.Network{Delay: 10 * time.Millisecond, NoDirect: plain}
			r := &outageRig{rig: newRig(t, net, &Mux{ResumeTimeout: time.Minute}, new(Mux)), events: make(chan ResumeEvent, 10)}
			r.ln = listen(t, r.b, 80)
			r.near, r.far = r.open(t, WithResumeEvents(t.Context(), func(e ResumeEvent) { r.events <- e }), r.ln)
			f(t, r)
		})
	}
}

func (r *rig) open(t testing.TB, ctx context.Context, ln net.Listener) (near, far *Conn) {
	t.Helper()
	near, err := r.a.Dial(ctx, r.srvA, r.nodeB, 0, 80)
	if err != nil {
		t.Fatal(err)
	}
	c, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return near, c.(*Conn)
}

// cut returns when the session is closed.
func (r *outageRig) cut() {
	r.net.Cut("a", "b")
	time.Sleep(8 * time.Second)
}

func wantReadErr(t *testing.T, c *Conn, targets ...error) {
	t.Helper()
	limit := time.AfterFunc(time.Hour, func() { c.SetReadDeadline(time.Now()) }) // otherwise pings let time pass forever
	defer limit.Stop()
	_, err := c.Read(make([]byte, 1))
	for _, target := range targets {
		if !errors.Is(err, target) || errors.Is(err, net.ErrClosed) || NotRun(err) {
			t.Errorf("Read = %v, want %v", err, target)
		}
	}
}

func TestResume_AgreedTimeout(t *testing.T) {
	const unset = -2
	for _, test := range []struct{ mux, dial, most, want time.Duration }{
		{0, unset, 0, 0},
		{time.Minute, unset, 0, time.Minute},
		{time.Minute, 0, 0, 0},
		{0, time.Microsecond, 0, time.Millisecond},
		{time.Hour, unset, 0, defaultMaxResumeTimeout},
		{time.Minute, unset, time.Second, time.Second},
		{time.Minute, unset, -1, 0},
		{math.MaxInt64, unset, math.MaxInt64, maxTimeout * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, new(p2ptest.Network), &Mux{ResumeTimeout: test.mux}, &Mux{MaxResumeTimeout: test.most})
			ctx := t.Context()
			if test.dial != unset {
				ctx = WithResumeTimeout(ctx, test.dial)
			}
			near, far := r.open(t, ctx, listen(t, r.b, 80))
			if a, b := near.ResumeTimeout(), far.ResumeTimeout(); a != test.want || b != test.want {
				t.Errorf("%+v: the timeouts are %v and %v", test, a, b)
			}
			if test.want > time.Minute {
				return
			}
			r.net.Cut("a", "b")
			r.srvA.Peer(r.nodeB.ID).Disconnect(nil)
			began := time.Now()
			if wantReadErr(t, near, syscall.ECONNRESET); test.want > 0 {
				wantReadErr(t, near, ErrResumeTimeout)
				wantReadErr(t, far, syscall.ECONNRESET, ErrResumeTimeout)
			}
			if took := time.Since(began); took > test.want+8*time.Second || took < test.want-time.Second {
				t.Errorf("%+v: reset after %v", test, took)
			}
		})
	}
}

func TestResume_Events(t *testing.T) {
	withOutageRig(t, func(t *testing.T, r *outageRig) {
		r.cut()
		if e := <-r.events; !e.Waiting || e.Conn != r.near || e.Timeout != time.Minute || !errors.Is(e.Cause, p2p.DiscReadTimeout) {
			t.Errorf("the first event is %+v", e)
		}
		if a, b := r.a.Stats(), r.b.Stats(); a.WaitingConns != 1 || b.WaitingConns != 1 || a.ResumedConns+b.ResumedConns != 0 {
			t.Errorf("stats in the outage: %+v and %+v", a, b)
		}
		time.Sleep(20 * time.Second)
		r.net.Heal()
		if e := <-r.events; e.Waiting || e.Waited < 20*time.Second || e.Waited > 30*time.Second {
			t.Errorf("the second event is %+v", e)
		}
		exchange(t, r.near, r.far, 10, 10)
		if a, b := r.a.Stats(), r.b.Stats(); a.WaitingConns+b.WaitingConns != 0 || a.ResumedConns != 1 || b.ResumedConns != 1 {
			t.Errorf("stats after the outage: %+v and %+v", a, b)
		}
		r.cut()
		wantReadErr(t, r.near, ErrResumeTimeout)
		if e := <-r.events; !e.Waiting || len(r.events) > 0 {
			t.Errorf("a connection that has given up reports %+v and %d more events", e, len(r.events))
		}
	})
}

func TestResume_Deadlines(t *testing.T) {
	withOutageRig(t, func(t *testing.T, r *outageRig) {
		r.cut()
		for _, c := range []*Conn{r.near, r.far} {
			c.SetDeadline(time.Now().Add(time.Second))
			if n, err := c.Write([]byte("lost")); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("Write = %d, %v", n, err)
			}
			wantReadErr(t, c, os.ErrDeadlineExceeded)
			c.SetDeadline(time.Time{})
		}
		r.net.Heal()
		exchange(t, r.near, r.far, 10, 10)
		exchange(t, r.far, r.near, 10, 10)
	})
}

// Wait must not take an outage for a peer that keeps the connection open.
func TestResume_Wait(t *testing.T) {
	withOutageRig(t, func(t *testing.T, r *outageRig) {
		r.net.Cut("a", "b")
		r.near.Write([]byte("lost"))
		r.near.CloseWrite()
		if err := r.near.Wait(t.Context()); !errors.Is(err, ErrResumeTimeout) || !strings.Contains(err.Error(), "resume_timeout") {
			t.Errorf("Wait = %v, want ErrResumeTimeout that names resume_timeout", err)
		}
	})
}

// Both sides close in an outage, with more data in flight than a new window has, and neither reads.
func TestResume_ClosedWhileWaiting(t *testing.T) {
	withOutageRig(t, func(t *testing.T, r *outageRig) {
		exchange(t, r.near, r.far, 2<<20, 32<<10)
		exchange(t, r.far, r.near, 2<<20, 32<<10)
		time.Sleep(time.Second)
		r.net.Cut("a", "b")
		for _, c := range []*Conn{r.near, r.far} {
			c.SetDeadline(time.Now().Add(5 * time.Second))
			if n, _ := c.Write(make([]byte, 2<<20)); n <= flow.FirstWindow {
				t.Errorf("only %d bytes are in flight", n)
			}
		}
		r.near.Close()
		r.far.Close()
		r.net.Heal()
		time.Sleep(10 * time.Second)
		wantNothingKept(t, r.a)
		wantNothingKept(t, r.b)
	})
}

// A firewall can send the same refusals as the machine of a killed peer.
func TestResume_WaitsDespiteRefusals(t *testing.T) {
	withOutageRig(t, func(t *testing.T, r *outageRig) {
		r.net.Kill("b")
		began := time.Now()
		r.near.SetReadDeadline(began.Add(2 * time.Minute))
		wantReadErr(t, r.near, syscall.ECONNRESET)
		if took := time.Since(began); took < time.Minute {
			t.Errorf("reset after %v, want it to wait for a minute", took)
		}
	})
}

func TestResume_PeerStops(t *testing.T) {
	for name, test := range map[string]struct {
		stop  func(r *outageRig)
		want  error
		limit time.Duration
	}{
		"closed":          {func(r *outageRig) { r.srvB.Close() }, p2p.DiscQuitting, time.Second},
		"lost access":     {func(r *outageRig) { r.cut(); r.b.SetAllow(80, nil); r.net.Heal() }, ErrNotAllowed, 8 * time.Second},
		"same generation": {func(r *outageRig) { r.restartB(0) }, errForgotten, 8 * time.Second},
		"next generation": {func(r *outageRig) { r.restartB(1) }, errRestarted, 8 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withOutageRig(t, func(t *testing.T, r *outageRig) {
				test.stop(r)
				began := time.Now()
				r.near.SetReadDeadline(began.Add(2 * test.limit))
				if wantReadErr(t, r.near, syscall.ECONNRESET, test.want); time.Since(began) > test.limit {
					t.Errorf("reset after %v, want at most %v", time.Since(began), test.limit)
				}
			})
		})
	}
}

// restartB starts a node without ports. Over RLPx, its generation is always the same.
func (r *outageRig) restartB(later uint64) {
	epoch := r.srvA.Peer(r.nodeB.ID).Ref().Generation
	r.net.Crash("b")
	r.srvB.Close()
	r.b.Close()
	time.Sleep(10 * time.Second)
	r.b = new(Mux)
	r.srvB = r.net.Server("b", r.b.Protocol())
	r.srvB.Epoch = epoch + later
	if err := r.srvB.Start(); err != nil {
		panic(err)
	}
}

func TestResume_MuxCloses(t *testing.T) {
	withOutageRig(t, func(t *testing.T, r *outageRig) {
		r.cut()
		began := time.Now()
		if err := errors.Join(r.a.Close(), r.b.Close()); err != nil || time.Since(began) > 0 {
			t.Errorf("Close = %v after %v", err, time.Since(began))
		}
		for _, c := range []*Conn{r.near, r.far} {
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, ErrClosed) {
				t.Errorf("Read = %v, want ErrClosed", err)
			}
		}
	})
}

func TestResume_MovesToDirectSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		direct := &p2ptest.Network{Delay: 5 * time.Millisecond}
		relay := &p2ptest.Network{Delay: 50 * time.Millisecond, Bandwidth: 1 << 20, Relay: p2ptest.ID("relay")}
		defer direct.Close()
		defer relay.Close()
		direct.Cut("a", "b")
		a, b := &movingNode{t: t}, &movingNode{t: t}
		for name, n := range map[string]*movingNode{"a": a, "b": b} {
			n.start(name, direct, relay.Transport(name))
			defer n.mux.Close()
			defer n.server.Close()
		}
		r := &rig{a: &a.mux, srvA: a.server, nodeB: direct.Transport("b").Node(p2ptest.Port)}
		ctx := WithResumeEvents(WithResumeTimeout(t.Context(), time.Minute), func(e ResumeEvent) { t.Errorf("the move causes the event %+v", e) })
		near, far := r.open(t, ctx, listen(t, &b.mux, 80))
		var transfers sync.WaitGroup
		transfers.Go(func() { exchange(t, near, far, 5<<20, 32<<10) })
		transfers.Go(func() { exchange(t, far, near, 5<<20, 32<<10) })
		time.Sleep(500 * time.Millisecond)
		direct.Heal()
		began := time.Now()
		if transfers.Wait(); time.Since(began) > 2*time.Second {
			t.Errorf("the transfers took %v, so they use the relay", time.Since(began))
		}
		time.Sleep(time.Minute)
		for _, n := range []*movingNode{a, b} {
			if st := n.mux.Stats(); st.Sessions != 1 || st.ResumedConns != 0 {
				t.Errorf("%d sessions and %d resumed connections, want only the direct session", st.Sessions, st.ResumedConns)
			}
		}
	})
}

// A scriptedPeer sends frames to a Mux, and records the answers. It never confirms anything by itself.
type scriptedPeer struct {
	end     *pipeEnd
	session *fakeSession

	mu  sync.Mutex
	got []frame
}

// newScriptedPeer is for tests on virtual time.
func newScriptedPeer(t *testing.T, m *Mux, as node.Ref) *scriptedPeer {
	ours, theirs := newPipe()
	p := &scriptedPeer{end: ours, session: &fakeSession{done: make(chan struct{})}}
	ours.Attach(func(batch []p2p.Msg) {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, msg := range batch {
			var f frame
			f.parse(kind(msg.Code), slices.Clone(msg.Payload))
			p.got = append(p.got, f)
		}
	}, nil)
	go ours.run()
	go theirs.run()
	go p.session.serve(m, as, &flakyEnd{pipeEnd: theirs})
	t.Cleanup(func() {
		m.Close()
		ours.close()
		theirs.close()
	})
	synctest.Wait()
	return p
}

// send returns the frames that have arrived since its last call, without pings.
func (p *scriptedPeer) send(frames ...*frame) (got []frame) {
	for _, f := range frames {
		p.end.TryPost(uint64(f.kind), f.appendHead(nil), f.body)
	}
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	got, p.got = p.got, nil
	return slices.DeleteFunc(got, func(f frame) bool { return f.kind == kindPing })
}

func (p *scriptedPeer) hangUp() {
	p.session.end(p2p.DiscReadTimeout)
	synctest.Wait()
}

// open opens a connection whose token is the number of its stream.
func (p *scriptedPeer) open(t *testing.T, ln net.Listener, id, window uint32) *Conn {
	p.send(&frame{kind: kindOpen, id: id, port: 80, window: window, body: (&offer{token: uint64(id), timeout: 60_000}).encode()})
	c, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return c.(*Conn)
}

// resume returns the last answer of kindReplyResume that is no question, with step 255 if there is none.
func (p *scriptedPeer) resume(f resumeFrame) (answer resumeFrame) {
	f.step, f.port, answer.step = stepResume, 80, 255
	for _, got := range p.send(f.encode(true)) {
		if r, err := parseResume(&got); got.kind == kindReplyResume && err == nil && r.step != stepAsk && r.step != stepRecall {
			answer = r
		}
	}
	return answer
}

func TestResume_OnlyTheSamePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := new(Mux)
		ln := listen(t, m, 80)
		first := newScriptedPeer(t, m, refA)
		c := first.open(t, ln, 7, 100)
		for _, other := range []node.Ref{{ID: refB.ID, Generation: refA.Generation}, {ID: refA.ID, Generation: refA.Generation + 1}} {
			p := newScriptedPeer(t, m, other)
			if got := p.resume(resumeFrame{stream: 1, token: 7, attempt: 1}); got.step != stepUnknown || got.token != 7 {
				t.Errorf("%v gets the answer %+v", other, got)
			}
			p.send(resumeFrame{step: stepUnknown, token: 7}.encode(true))
			p.hangUp()
		}
		same := newScriptedPeer(t, m, refA)
		if got := same.resume(resumeFrame{stream: 1, token: 7, attempt: 2}); got.step != stepResumed {
			t.Errorf("the peer itself gets the answer %+v", got)
		}
		if got := first.resume(resumeFrame{stream: 8, token: 7, attempt: 1}); got.step != 255 {
			t.Errorf("an attempt that was overtaken gets the answer %+v", got)
		}
		first.send(&frame{kind: kindBytes, id: 7, body: []byte("old")}, &frame{kind: kindLeave, id: 7})
		same.send(&frame{kind: kindBytes, id: 1, body: []byte("new")}, &frame{kind: kindEnd, id: 1})
		if got, err := io.ReadAll(c); string(got) != "new" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
		if same.open(t, ln, 7, 100).ResumeTimeout() != 0 {
			t.Error("a second connection with the same token has resumption")
		}
	})
}

func TestResume_ImpossiblePosition(t *testing.T) {
	for _, position := range []uint64{3, 11, math.MaxUint64} {
		synctest.Test(t, func(t *testing.T) {
			m := new(Mux)
			ln := listen(t, m, 80)
			p := newScriptedPeer(t, m, refA)
			c := p.open(t, ln, 7, 100)
			c.Write(make([]byte, 10))
			p.send(resumeFrame{step: stepConfirm, stream: 7, arrived: 4}.encode(true))
			if got := p.resume(resumeFrame{stream: 8, token: 7, attempt: 1, arrived: position}); got.step != stepUnknown {
				t.Errorf("the answer is %+v", got)
			}
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) || !strings.Contains(err.Error(), fmt.Sprint(position, ", want 4 to 10")) {
				t.Errorf("Read = %v", err)
			}
		})
	}
}

// While the application does not read, resuming earns the peer no credit.
func TestResume_NoMoreCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := new(Mux)
		ln := listen(t, m, 80)
		p := newScriptedPeer(t, m, refA)
		p.open(t, ln, 0, 0)
		for i := range uint32(4) {
			p.send(&frame{kind: kindBytes, id: i, body: make([]byte, flow.FirstWindow/4)})
			got := p.resume(resumeFrame{stream: i + 1, attempt: i + 1})
			if arrived := (i + 1) * flow.FirstWindow / 4; got.arrived != uint64(arrived) || got.credit != flow.FirstWindow-arrived {
				t.Errorf("after %d bytes, the answer is %+v", arrived, got)
			}
		}
	})
}

// The peer grants unlimited credit, but confirms late.
func TestResume_UnconfirmedLimits(t *testing.T) {
	const left = 2 * askEvery
	for _, limit := range []string{"peer", "node"} {
		synctest.Test(t, func(t *testing.T) {
			m := new(Mux)
			ln := listen(t, m, 80)
			p := newScriptedPeer(t, m, refA)
			first, second := p.open(t, ln, 1, 1<<30), p.open(t, ln, 2, 1<<30)
			if limit == "peer" {
				first.resume.peer.unconfirmed.Store(peerUnconfirmed - left)
			} else {
				m.resumer().unconfirmed.Store(nodeUnconfirmed - left)
			}
			write := func(c *Conn, want int) {
				t.Helper()
				c.SetWriteDeadline(time.Now().Add(time.Second))
				if n, err := c.Write(make([]byte, 2*left)); n != want || !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("limit of the %s: Write = %d, %v; want %d", limit, n, err, want)
				}
			}
			write(first, left)
			write(second, minUnconfirmed)
			p.send(resumeFrame{step: stepConfirm, stream: 2, arrived: math.MaxUint64}.encode(true))
			write(second, minUnconfirmed)
		})
	}
}

func TestResume_WaitingLimits(t *testing.T) {
	for _, limit := range []string{"peer", "node"} {
		synctest.Test(t, func(t *testing.T) {
			m := new(Mux)
			ln := listen(t, m, 80)
			var conns []*Conn
			for i := range uint32(3) {
				p := newScriptedPeer(t, m, refA)
				conns = append(conns, p.open(t, ln, i, 0))
				if p.hangUp(); i > 0 {
					continue
				}
				r := m.resumer()
				r.mu.Lock()
				if limit == "peer" {
					r.peers[refA].search.conns = peerWaiting - 1
					defer r.peers[refA].search.stop()
				} else {
					r.waiting = nodeWaiting - 1
				}
				r.mu.Unlock()
			}
			if wantReadErr(t, conns[2], syscall.ECONNRESET, errTooManyWaiting); m.Stats().WaitingConns != 2 {
				t.Errorf("limit of the %s: %d connections wait, want 2", limit, m.Stats().WaitingConns)
			}
		})
	}
}

// An acceptor whose answer to open was lost learns on the next session that the opener has given up.
func TestResume_Recall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := new(Mux)
		ln := listen(t, m, 80)
		p := newScriptedPeer(t, m, refA)
		c := p.open(t, ln, 7, 0)
		p.hangUp()
		p = newScriptedPeer(t, m, refA)
		if got := p.send(); len(got) != 1 || !sameFrame(got[0], *resumeFrame{step: stepRecall, token: 7}.encode(false)) {
			t.Errorf("the acceptor sends %+v", got)
		}
		p.send(resumeFrame{step: stepUnknown, token: 7}.encode(true))
		wantReadErr(t, c, syscall.ECONNRESET, errForgotten)
	})
}

// The acceptor's recall on a new session can overtake its answer to the dial. It forgets the connection when it
// learns that the opener does not have it, so the dial must not succeed afterwards.
func TestResume_RecallOvertakesOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := new(Mux)
		m.setUp()
		old := newScriptedPeer(t, m, refB)
		l, _ := m.linkWith(refB.ID)
		dialled := make(chan error, 1)
		go func() {
			_, err := l.dial(t.Context(), 80, 0, &offer{token: 7, timeout: 60_000})
			dialled <- err
		}()
		id := old.send()[0].id
		got := newScriptedPeer(t, m, refB).send(resumeFrame{step: stepRecall, token: 7}.encode(false))
		if len(got) != 1 || !sameFrame(got[0], *resumeFrame{step: stepUnknown, token: 7}.encode(true)) {
			t.Errorf("the opener answers %+v, want unknown", got)
		}
		old.send(&frame{kind: kindOpened, id: id, mode: Stream, max: 60_000 << timeoutShift})
		if err := <-dialled; !errors.Is(err, ErrClosed) {
			t.Errorf("dial = %v, want ErrClosed, after which Dial tries the new session", err)
		}
	})
}

// Both ends are in this process. They have sent data, so that they have had buffers.
func TestResume_IdleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heap := func() int {
			var st runtime.MemStats
			runtime.GC()
			runtime.GC() // empties the pools
			runtime.ReadMemStats(&st)
			return int(st.HeapAlloc + st.StackInuse)
		}
		r := newRig(t, new(p2ptest.Network), &Mux{ResumeTimeout: time.Minute}, new(Mux))
		ln := listen(t, r.b, 80)
		ends := make([]*Conn, 2000)
		r.open(t, t.Context(), ln)
		before := heap()
		for i := 0; i < len(ends); i += 2 {
			ends[i], ends[i+1] = r.open(t, t.Context(), ln)
			exchange(t, ends[i], ends[i+1], 3000, 3000)
			exchange(t, ends[i+1], ends[i], 3000, 3000)
			time.Sleep(askDelay / 10)
		}
		time.Sleep(time.Second)
		each := (heap() - before) / len(ends)
		if t.Log(each, "bytes for each end"); each > 2000 {
			t.Errorf("an idle connection uses %d bytes, want at most 2000", each)
		}
		runtime.KeepAlive(ends)
	})
}

func FuzzParseResume(f *testing.F) {
	f.Add(resumeFrame{1, stepResume, 2, 3, 4, 5, 6}.encode(true).body)
	f.Add((&offer{token: 1, timeout: 2}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := parseResume(&frame{kind: kindResume, body: b}); err == nil && !slices.Equal(r.encode(true).body, b[:resumeBody]) {
			t.Errorf("encoding the parsed frame %x = %x", b, r.encode(true).body)
		}
		if o := parseOffer(b); len(b) >= offerSize && !slices.Equal(o.encode(), b[:offerSize]) {
			t.Errorf("encoding the parsed offer %x = %x", b, o.encode())
		}
	})
}

// fuzzedFrame makes a frame about one of four connections from four bytes, or nil.
func fuzzedFrame(b []byte) *frame {
	id, n := uint32(b[1]%4), uint32(b[2])
	kinds := []kind{kindBytes, kindEnd, kindLeave, kindReplyCredit, kindOpened, kindReplyBytes, kindReplyEnd, kindClose, kindCredit}
	switch op := b[0] % 32; {
	case op < 16:
		return resumeFrame{id, code(op / 2), uint64(b[1] / 4 % 4), uint64(n), uint32(b[3]) << 8, uint32(b[3]), 80}.encode(op%2 == 0)
	case op == 16:
		return &frame{kind: kindOpen, id: id, port: 80, window: n, body: (&offer{token: uint64(id), timeout: uint32(b[3]) * 100}).encode()}
	case op < 26:
		return &frame{kind: kinds[op-17], id: id, mode: Stream, code: codeClosed, window: n, max: uint32(b[3]) << 8, body: make([]byte, n)}
	case op == 26:
		return &frame{kind: kindResume, id: id, code: code(n), body: make([]byte, b[3]%32)}
	}
	return nil
}

// Any frames for resuming, on any sessions, cause no panic, and leave nothing behind after the timeouts.
func FuzzResume_Frames(f *testing.F) {
	f.Add([]byte{16, 0, 200, 99, 17, 0, 50, 0, 31, 0, 0, 0, 2, 1, 20, 1, 10, 1, 50, 0, 18, 1, 0, 0, 19, 1, 0, 0})
	f.Add([]byte{21, 0, 200, 99, 22, 0, 50, 0, 31, 0, 0, 0, 7, 0, 3, 1, 11, 0, 9, 0, 5, 0, 0, 0, 24, 0, 0, 0})
	f.Add([]byte{16, 1, 9, 9, 2, 6, 0, 2, 2, 7, 0, 1, 0, 4, 0, 0, 30, 0, 0, 0, 26, 0, 1, 5})
	f.Add([]byte{16, 1, 200, 0, 12, 1, 0, 0, 2, 6, 5, 1, 12, 2, 0, 0, 21, 0, 200, 9, 13, 0, 0, 0, 7, 1, 5, 1, 0})
	f.Fuzz(func(t *testing.T, script []byte) {
		synctest.Test(t, func(t *testing.T) {
			m := new(Mux)
			ln := listen(t, m, 80)
			p := newScriptedPeer(t, m, refA)
			use := func(c net.Conn) {
				c.Write([]byte("hello"))
				io.Copy(c, c)
				c.Close()
			}
			go func() {
				for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
					go use(c)
				}
			}()
			l := onlyLink(m)
			o := &offer{timeout: 60_000}
			if len(script)%4 == 1 { // with connections that only move
				l.relayed = true
				o = &offer{token: 1}
			}
			go func() { // so that the frames of an acceptor meet a connection
				if c, err := l.dial(t.Context(), 80, 0, o); err == nil {
					use(c)
				}
			}()
			for p.send(); len(script) >= 4; script = script[4:] {
				if fr := fuzzedFrame(script); fr != nil {
					p.send(fr)
				} else if time.Sleep(askDelay); script[0]%2 == 1 {
					p.hangUp()
					p = newScriptedPeer(t, m, refA)
				}
			}
			p.hangUp()
			time.Sleep(2 * time.Minute)
			wantNothingKept(t, m)
		})
	})
}

// A link that has failed drops the end of the data if that is queued. The close must not arrive without it.
func TestResume_NothingPassesAFailedLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := new(Mux)
		ln := listen(t, m, 80)
		p := newScriptedPeer(t, m, refA)
		cs := p.open(t, ln, 7, 0).stream.Load()
		p.hangUp() // but the session still carries frames
		cs.sendEnding(ending{kind: kindClose})
		if got := p.send(); len(got) > 0 {
			t.Errorf("the peer receives %+v", got)
		}
	})
}

func TestResume_ProviderHasAnotherName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var name atomic.Value
		name.Store("web-1")
		a := withNames(&Mux{ResumeTimeout: time.Minute}, func(*p2p.Peer) string { return name.Load().(string) })
		r := &outageRig{rig: newRig(t, &p2ptest.Network{Delay: 10 * time.Millisecond}, a, new(Mux))}
		near, _ := r.open(t, WithName(t.Context(), "web"), listen(t, r.b, 80))
		if err := a.rules.Reload(access.Rules{Providers: map[string][]string{"web": {"web-*"}}}); err != nil {
			t.Fatal(err)
		}
		r.cut()
		name.Store("laptop")
		r.net.Heal()
		wantReadErr(t, near, syscall.ECONNRESET)
	})
}
