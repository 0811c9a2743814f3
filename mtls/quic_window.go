package mtls

import (
	"sync"

	"github.com/quic-go/quic-go"

	"kith/internal/bdp"
)

const (
	// firstQUICWindow is the initial flow-control window of a QUIC connection and of its stream. It
	// allows only 17 Mbit/s with a round trip of 100 ms, so quic-go doubles it while it is the limit.
	firstQUICWindow = 256 << 10
	// maxQUICWindow exceeds the largest congestion window of quic-go, which is 10,000 packets.
	maxQUICWindow = 16 << 20
)

// quicWindows shares a budget among the QUIC connections of a Transport. Only the window of
// the connection is counted, because it also limits that of the stream.
type quicWindows struct {
	mu     sync.Mutex                // protects the fields below
	grown  map[*quic.Conn]*bdp.Share // for each open connection whose peer has been verified
	budget bdp.Budget
}

// add lets the window of conn grow until remove is called.
func (w *quicWindows) add(conn *quic.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.grown == nil {
		w.grown = make(map[*quic.Conn]*bdp.Share)
	}
	w.grown[conn] = new(w.budget.NewShare(nil)) // QUIC cannot take credit back
}

func (w *quicWindows) remove(conn *quic.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if share := w.grown[conn]; share != nil {
		share.Set(0)
	}
	delete(w.grown, conn)
}

// grow reports whether the window of conn may grow by n bytes, and counts them if so.
func (w *quicWindows) grow(conn *quic.Conn, n uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	share, ok := w.grown[conn]
	if !ok {
		return false
	}
	has := share.Size()
	want := has + int(n)
	share.Approach(want)
	if share.Size() < want { // quic-go cannot use a part
		share.Set(has)
		return false
	}
	return true
}
