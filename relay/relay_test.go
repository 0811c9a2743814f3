package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func pattern(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(i>>8) ^ byte(i)
	}
	return b
}

func TestCircuit_ConnectsTwoNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, r, b := star(t, &p2ptest.Network{Delay: 20 * time.Millisecond})
		began := time.Now()
		x, y := openCircuit(t, a, r, b)
		if took := time.Since(began); took != 80*time.Millisecond {
			t.Errorf("Dial took %v, want 80ms: a round trip on each of the two sessions", took)
		}
		for _, c := range []net.Conn{x, y} {
			if got := c.(interface{ Relay() node.ID }).Relay(); got != r.id {
				t.Errorf("Relay() = %v, want %v", got.Short(), r.id.Short())
			}
		}
		if got := y.RemoteAddr().String(); got != a.id.String() {
			t.Errorf("RemoteAddr() = %s, want the id of a", got)
		}
		data := pattern(3 << 20)
		go x.Write(data)
		if !bytes.Equal(readAll(t, y, len(data)), data) {
			t.Error("other data has arrived")
		}
		st := r.Stats()
		if st != (Stats{Forwarded: 1, Total: 1, Bytes: uint64(len(data))}) {
			t.Errorf("Stats() of the relay = %+v", st)
		}
		if a.Stats().Own != 1 || b.Stats().Own != 1 {
			t.Errorf("Stats() of the ends = %+v, %+v", a.Stats(), b.Stats())
		}
		x.Close()
		y.Close()
		time.Sleep(time.Second)
		if r.Stats().Forwarded != 0 || a.Stats().Own != 0 || r.budget.Used() != 0 || r.budget.Holders() != 0 {
			t.Errorf("after Close: %+v, %+v, budget %+v", r.Stats(), a.Stats(), r.budget.Used())
		}
	})
}

func TestDial_SaysWhyItFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, a, r, b := star(t, new(p2ptest.Network))
		off := w.start("off", &Relay{NoRelay: true})
		w.start("alone", new(Relay))
		w.connect("off", "a", "b")
		for _, tt := range []struct {
			through, to node.ID
			want        Reason
		}{
			{b.id, r.id, Unconnected},
			{r.id, p2ptest.ID("alone"), NoSession},
			{r.id, r.id, NoSession},
			{r.id, a.id, NoSession},
			{off.id, b.id, NotRelaying},
		} {
			_, err := a.Dial(t.Context(), tt.through, tt.to)
			e, ok := errors.AsType[*Error](err)
			if !ok || !errors.Is(err, tt.want) || e.Relay != tt.through || e.Node != tt.to {
				t.Errorf("Dial = %v, want %v", err, tt.want)
			}
		}
		if off.Stats().Rejected != 1 || r.Stats().Rejected != 3 || a.Stats().Own != 0 {
			t.Errorf("Stats() = %+v, %+v, %+v", off.Stats(), r.Stats(), a.Stats())
		}
	})
}

// A Dial that is cancelled leaves nothing behind, although the other node never accepts.
func TestDial_Cancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, r, b := star(t, &p2ptest.Network{Delay: 10 * time.Millisecond})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.Dial(ctx, r.id, b.id); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Dial = %v, want a timeout", err)
		}
		time.Sleep(time.Second)
		if a.Stats().Own+b.Stats().Own+r.Stats().Forwarded != 0 || len(b.backlog) != 0 {
			t.Errorf("left behind: %+v, %+v, %+v", a.Stats(), b.Stats(), r.Stats())
		}
	})
}

func TestLimits_AreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, a, r, b := star(t, new(p2ptest.Network))
		w.start("c", new(Relay))
		w.connect("r", "c")
		fail := func(n *member, to *member, want string) {
			t.Helper()
			_, err := n.Dial(t.Context(), r.id, to.id)
			if !errors.Is(err, Busy) || !strings.Contains(err.Error(), want) {
				t.Errorf("Dial = %v, want %q", err, want)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		for range maxBacklog {
			go a.Dial(ctx, r.id, b.id)
		}
		synctest.Wait()
		fail(a, b, "busy: 128 circuits wait to be accepted")
		cancel()
		synctest.Wait()
		for range minOpened {
			openCircuit(t, a, r, b)
		}
		fail(a, b, "busy: this node has opened 256 circuits through the relay")
		openCircuit(t, w.nodes["c"], r, b) // others still can
		r.lock()
		for i := range defaultCircuits - len(r.circuits) {
			r.circuits[&circuit{a: &leg{id: uint32(i)}}] = struct{}{}
		}
		r.mu.Unlock()
		fail(w.nodes["c"], b, "busy: the relay has 2048 circuits")
		r.lock()
		r.MaxCircuits = 4096
		r.mu.Unlock()
		openCircuit(t, a, r, b) // both limits have risen
	})
}

// When a session closes, so does the circuit, on both sides at once. What has arrived can still be read.
func TestCircuit_EndsWithEitherSession(t *testing.T) {
	for _, lost := range []string{"a", "b"} {
		t.Run(lost, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, a, r, b := star(t, &p2ptest.Network{Delay: 10 * time.Millisecond})
				x, y := openCircuit(t, a, r, b)
				x.Write([]byte("hello"))
				time.Sleep(time.Second)
				began := time.Now()
				r.server.Peer(w.nodes[lost].id).Disconnect(nil)
				for _, c := range []net.Conn{x, y} {
					got, err := io.ReadAll(c)
					e, ok := errors.AsType[*Error](err)
					if !ok || e.Reason != Lost || e.Relay != r.id {
						t.Errorf("Read = %v, want %v", err, Lost)
					}
					if c == y && string(got) != "hello" {
						t.Errorf("Read returns %q before the end", got)
					}
					if _, err := c.Write([]byte("x")); !errors.Is(err, Lost) {
						t.Errorf("Write = %v, want %v", err, Lost)
					}
				}
				if took := time.Since(began); took > 20*time.Millisecond {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

func TestConn_CloseWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, r, b := star(t, &p2ptest.Network{Delay: 10 * time.Millisecond})
		x, y := openCircuit(t, a, r, b)
		question, answer := pattern(1<<20), pattern(2<<20)
		go func() {
			x.Write(question)
			if err := x.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
				t.Errorf("CloseWrite = %v", err)
			}
			if _, err := x.Write([]byte("more")); !errors.Is(err, syscall.EPIPE) {
				t.Errorf("Write after CloseWrite = %v", err)
			}
		}()
		if got, err := io.ReadAll(y); err != nil || !bytes.Equal(got, question) {
			t.Errorf("read %d bytes, %v", len(got), err)
		}
		go func() {
			y.Write(answer)
			y.Close()
		}()
		if got, err := io.ReadAll(x); err != nil || !bytes.Equal(got, answer) {
			t.Errorf("read %d bytes, %v", len(got), err)
		}
	})
}

// A node that does not read blocks neither other circuits of the same sessions nor their other
// protocols, and the memory for it is limited.
func TestCircuit_SlowReaderBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, r, b := star(t, &p2ptest.Network{Delay: 5 * time.Millisecond, Bandwidth: 10e6})
		var stuck []net.Conn
		for range 10 {
			x, _ := openCircuit(t, a, r, b)
			x.SetWriteDeadline(time.Now().Add(10 * time.Second))
			go x.Write(make([]byte, 10<<20))
			stuck = append(stuck, x)
		}
		time.Sleep(5 * time.Second)
		r.lock()
		unread := maps.Clone(r.circuits)
		r.mu.Unlock()
		x, y := openCircuit(t, a, r, b)
		began, data := time.Now(), pattern(5<<20)
		go x.Write(data)
		if !bytes.Equal(readAll(t, y, len(data)), data) {
			t.Error("other data has arrived")
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("5 MiB took %v, want about 0.5 s at 10 MB/s", took)
		}
		r.lock()
		for c := range unread {
			if size := c.a.in.size; size > 4*minWindow {
				t.Errorf("a circuit on which nobody reads has a window of %d", size)
			}
		}
		r.mu.Unlock()
		time.Sleep(10 * time.Second) // the deadlines pass
		for _, c := range stuck {
			c.Close()
		}
	})
}

// A node does not get more of a session by opening more circuits.
func TestCircuit_NodesShareASession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, a, r, b := star(t, &p2ptest.Network{Delay: 5 * time.Millisecond, Bandwidth: 10e6})
		c := w.start("c", new(Relay))
		w.connect("r", "c")
		received := make([]atomic.Int64, 9) // the first 8 from a
		for i := range received {
			from := a
			if i == 8 {
				from = c
			}
			x, y := openCircuit(t, from, r, b)
			go io.Copy(x, zeros{})
			go io.Copy(writerFunc(func(b []byte) { received[i].Add(int64(len(b))) }), y)
		}
		time.Sleep(2 * time.Second)
		many, one := int64(0), received[8].Load()
		for i := range 8 {
			many += received[i].Load()
		}
		if one == 0 || many > 2*one {
			t.Errorf("8 circuits of one node carried %d bytes, one of another node %d", many, one)
		}
	})
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }

type writerFunc func(b []byte)

func (f writerFunc) Write(b []byte) (int, error) {
	f(b)
	return len(b), nil
}

func TestClose_EndsEverything(t *testing.T) {
	for _, who := range []string{"a", "r", "b"} {
		t.Run(who, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, a, r, b := star(t, new(p2ptest.Network))
				x, y := openCircuit(t, a, r, b)
				errs := make(chan error, 3)
				go func() { _, err := io.Copy(io.Discard, x); errs <- err }()
				go func() { _, err := x.Write(make([]byte, 1<<24)); errs <- err }()
				synctest.Wait()
				for range 2 {
					if err := w.nodes[who].Close(); err != nil {
						t.Errorf("Close = %v", err)
					}
				}
				go func() { _, err := io.Copy(io.Discard, y); errs <- err }()
				for range 3 {
					if err := <-errs; !errors.Is(err, Quitting) && !errors.Is(err, net.ErrClosed) {
						t.Errorf("after Close: %v", err)
					}
				}
				if _, err := a.Dial(t.Context(), r.id, b.id); !errors.Is(err, Quitting) && !errors.Is(err, net.ErrClosed) {
					t.Errorf("Dial = %v", err)
				}
				if _, err := w.nodes[who].Accept(); !errors.Is(err, net.ErrClosed) {
					t.Errorf("Accept = %v", err)
				}
				if a.server.Peer(r.id) == nil || b.server.Peer(r.id) == nil {
					t.Error("a session has ended")
				}
			})
		})
	}
}

// A peer that violates the protocol harms only itself.
func TestBreach(t *testing.T) {
	over := make([]byte, maxFrame-headSize)
	for _, tt := range []struct {
		name    string
		session bool // the whole session closes
		send    func(send func(k kind, f frame), to node.ID)
	}{
		{"short message", true, func(send func(kind, frame), _ node.ID) { send(kindData, frame{id: 1}) }},
		{"number in use", true, func(send func(kind, frame), to node.ID) {
			send(kindOpen, frame{id: 1, node: to})
			send(kindOpen, frame{id: 1, node: to})
		}},
		{"number of the receiver", true, func(send func(kind, frame), to node.ID) {
			send(kindOpen, frame{id: 1 | fromPeer, node: to})
		}},
		{"more acknowledged than sent", true, func(send func(kind, frame), to node.ID) { send(kindAck, frame{n: 1}) }},
		{"too much data before the other node has accepted", false, func(send func(kind, frame), to node.ID) {
			send(kindOpen, frame{id: 1, node: to})
			for range 16 { // the relay may give credit for the first two
				send(kindData, frame{id: 1, data: over})
			}
		}},
		{"more than the credit", false, func(send func(kind, frame), to node.ID) {
			send(kindOpen, frame{id: 1, node: to})
			time.Sleep(time.Second)
			for range 3 {
				send(kindData, frame{id: 1, data: over})
			}
		}},
		{"credit returned that was not recalled", false, func(send func(kind, frame), to node.ID) {
			send(kindOpen, frame{id: 1, node: to})
			time.Sleep(time.Second)
			send(kindReturn, frame{id: 1, n: 1})
		}},
		{"unknown circuits and kinds", false, func(send func(kind, frame), to node.ID) {
			for k := kindAccept; k < codes; k++ {
				if k != kindAck {
					send(k, frame{id: 99, n: 1 << 31, data: []byte("12345678")})
				}
			}
			send(kindOpen, frame{id: 1, node: to})
			send(kindEnd, frame{id: 1, reason: 77, data: []byte("\x1b[2J")})
		}},
	} {
		t.Run(strings.ReplaceAll(tt.name, " ", "_"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, a, r, b := star(t, new(p2ptest.Network))
				x, y := openCircuit(t, a, r, b)
				go func() {
					for c, err := b.Accept(); err == nil; c, err = b.Accept() {
						t.Cleanup(func() { c.Close() })
					}
				}()
				bad := w.start("bad", nil, p2p.Protocol{Name: "relay", Version: 1, Length: codes, Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
					time.Sleep(time.Second)
					tt.send(func(k kind, f frame) { rw.WriteMsg(p2p.Msg{Code: uint64(k), Payload: f.bytes(k)}) }, b.id)
					return discard(rw)
				}})
				w.connect("r", "bad")
				time.Sleep(10 * time.Second)
				if ended := r.server.Peer(bad.id) == nil; ended != tt.session {
					t.Errorf("the session has ended: %v, want %v", ended, tt.session)
				}
				if n := r.Stats().Forwarded; n != 1 {
					t.Errorf("the relay has %d circuits, want the one of the others", n)
				}
				go x.Write([]byte("hello"))
				if got := readAll(t, y, 5); string(got) != "hello" {
					t.Errorf("the others received %q", got)
				}
			})
		})
	}
}

// With a round trip of 100 ms on each session, a fixed window of 256 KiB would carry 2.6 MB/s. The
// network of the test carries 256 KiB in the time of one direction, twice as much.
func TestCircuit_UsesLongLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, r, b := star(t, &p2ptest.Network{Delay: 50 * time.Millisecond})
		x, y := openCircuit(t, a, r, b)
		data := make([]byte, 20<<20)
		began := time.Now()
		go x.Write(data)
		readAll(t, y, len(data))
		rate := float64(len(data)) / time.Since(began).Seconds() / 1e6
		t.Logf("%.1f MB/s", rate)
		if rate < 3.5 {
			t.Errorf("%.1f MB/s, want at least 3.5", rate)
		}
	})
}

func ExampleError() {
	err := error(&Error{Relay: node.ID{1}, Node: node.ID{2}, Reason: Busy, Text: "the relay has 2048 circuits"})
	if errors.Is(err, Busy) { // another relay may have room
		fmt.Println(err)
	}
	// Output: relay: circuit to 8opHzTAn through 4uQeVj5t: busy: the relay has 2048 circuits
}
