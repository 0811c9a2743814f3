package rlpx

import (
	"net"
	"sync"
	"testing"
	"time"
)

// The peer reads too little for the system to wake the writer, but the write gets more time.
func TestWriteMsg_SlowReaderExtendsDeadline(t *testing.T) {
	ca, cb := tcpPair(t)
	a, b := NewSession(ca), NewSession(cb)
	exchangeHellos(t, a, b)
	channels, err := a.Open([]Protocol{{Length: 1}})
	if err != nil {
		t.Fatal(err)
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	defer a.fail(net.ErrClosed)
	writer.Go(func() {
		for data := noise(50_000); channels[0].WriteMsg(Msg{0, data}) == nil; {
		}
	})
	state := func() (written uint64, deadlineSet time.Duration) {
		a.mu.Lock()
		defer a.mu.Unlock()
		return ca.bytesOut.Load(), a.out.deadline
	}
	buf := make([]byte, 8<<10)
	for began := time.Now(); time.Since(began) < time.Minute; {
		written, set := state()
		if _, err := cb.conn.Read(buf); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond) // the socket is the subject, so time is real
		if nowWritten, nowSet := state(); nowWritten == written && set > 0 && nowSet > set {
			return
		}
	}
	t.Error("the deadline of a waiting write was not extended while the peer was reading")
}
