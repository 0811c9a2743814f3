package port

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/udpflow"
	"kith/internal/wiring"
	"kith/p2p/p2ptest"
)

// A datagramEnd is one end of a connection with datagrams.
type datagramEnd struct {
	*Conn
	got chan []byte
}

func useDatagrams(c *Conn) datagramEnd {
	e := datagramEnd{c, make(chan []byte, 10)}
	wiring.Of(c).UseDatagrams(c, func(messages [][]byte) {
		for _, b := range messages {
			e.got <- bytes.Clone(b)
		}
	}, new(atomic.Uint64))
	return e
}

func (e datagramEnd) send(text string) bool {
	return wiring.Of(e.Conn).SendDatagram(e.Conn, 0x30313233, []byte(text))
}

// received returns what has arrived by now.
func (e datagramEnd) received() (all string) {
	time.Sleep(time.Second)
	for len(e.got) > 0 {
		all += fmt.Sprintf("[%s]", <-e.got)
	}
	return all
}

// dialDatagrams opens port 53 of one node of a rig, and a connection to it.
func dialDatagrams(t *testing.T, r *rig, fromA bool) (opener, acceptor datagramEnd) {
	t.Helper()
	from, dialer, to, at := r.a, r.srvA, r.b, r.nodeB
	if !fromA {
		from, dialer, to, at = r.b, r.srvB, r.a, r.net.Transport("a").Node(p2ptest.Port)
	}
	ln, err := to.ListenDeferred(53, "")
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan datagramEnd)
	go func() {
		if c, err := ln.Accept(); err == nil {
			accepted <- useDatagrams(c.(*Conn))
		}
	}()
	c, err := from.Dial(udpflow.Request(t.Context()), dialer, at, 0, 53)
	if err != nil {
		t.Fatal(err)
	}
	opener, acceptor = useDatagrams(c), <-accepted
	time.Sleep(time.Second) // for the carrier
	return opener, acceptor
}

// Both nodes give their first stream the same number.
func TestConnDatagrams_ReachTheirOwnConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		var ends [4]datagramEnd
		ends[0], ends[1] = dialDatagrams(t, r, true)
		ends[2], ends[3] = dialDatagrams(t, r, false)
		for i, e := range ends {
			if !e.send(fmt.Sprint(" from ", i)) {
				t.Errorf("end %d has not sent its message", i)
			}
		}
		for i, e := range ends {
			if got, want := e.received(), fmt.Sprintf("[0123 from %d]", i^1); got != want {
				t.Errorf("end %d has received %q, want %q", i, got, want)
			}
		}
		if st := r.b.Ports()[0].Stats; st.BytesIn != 11 || st.BytesOut != 11 {
			t.Errorf("the port has counted %d and %d bytes, want 11 each", st.BytesIn, st.BytesOut)
		}
	})
}

func TestConnDatagrams_NeedACarrierAndMustFit(t *testing.T) {
	for _, carried := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			opener, _ := dialDatagrams(t, newRig(t, &p2ptest.Network{NoDatagrams: !carried}, new(Mux), new(Mux)), true)
			for size, want := range map[int]bool{MaxUnreliable - 4: carried, MaxUnreliable - 3: false} {
				if got := opener.send(string(make([]byte, size))); got != want {
					t.Errorf("carrier %v: SendDatagram of %d bytes = %v, want %v", carried, size, got, want)
				}
			}
		})
	}
}

// The opener ignores the end of its connection, and sends on the carrier.
func TestConnDatagrams_EndWithTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		opener, acceptor := dialDatagrams(t, r, true)
		acceptor.Reset()
		opener.link().sendDatagram(53, nil, []byte{0, 0, 0, byte(opener.stream.Load().id)}, []byte("late"))
		if got, strays := acceptor.received(), r.b.Stats().Strays; got != "" || strays != 1 {
			t.Errorf("a closed connection has received %q, with %d strays; want nothing and 1", got, strays)
		}
	})
}

func TestConnDatagrams_BothSidesMustWantThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		if _, err := r.b.Listen(80, ""); err != nil {
			t.Fatal(err)
		}
		if _, err := r.a.Dial(udpflow.Request(t.Context()), r.srvA, r.nodeB, 0, 80); !errors.Is(err, ErrWrongMode) {
			t.Errorf("Dial with datagrams of a port for bytes = %v, want ErrWrongMode", err)
		}
		ln, err := r.b.ListenDeferred(53, "")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if c, err := ln.Accept(); err == nil {
				useDatagrams(c.(*Conn))
			}
		}()
		_, err = r.a.Dial(t.Context(), r.srvA, r.nodeB, 0, 53)
		if e, ok := errors.AsType[*ModeError](err); !ok || e.Mode != modeDatagram {
			t.Errorf("Dial of a port for datagrams = %v, want its mode", err)
		}
	})
}

func TestConnDatagrams_DoNotDelayDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		opener, acceptor := dialDatagrams(t, r, true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := r.b.Drain(ctx); err != nil {
			t.Errorf("Drain = %v, want nil", err)
		}
		opener.Close()
		acceptor.Close()
		time.Sleep(time.Second)
		if n := r.b.openConns(); n != 0 {
			t.Errorf("%d connections are counted after Close, want 0", n)
		}
	})
}
