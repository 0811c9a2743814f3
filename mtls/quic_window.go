package mtls

import (
	"sync"

	"github.com/quic-go/quic-go"
)

const (
	// firstQUICWindow is the initial flow-control window of a QUIC connection and of its stream. It
	// allows only 17 Mbit/s with a round trip of 100 ms, so quic-go doubles it while it is the limit.
	firstQUICWindow = 256 << 10
	// maxQUICWindow exceeds the largest congestion window of quic-go, which is 10,000 packets.
	maxQUICWindow = 16 << 20
	// quicWindowBudget limits the sum of what the windows of a Transport have grown by.
	quicWindowBudget = 128 << 20
)

// quicWindows shares quicWindowBudget among the QUIC connections of a Transport. Only the window of
// the connection is counted, because it also limits that of the stream.
type quicWindows struct {
	mu    sync.Mutex            // protects the fields below
	grown map[*quic.Conn]uint64 // bytes, for each open connection whose peer has been verified
	total uint64
}

// add lets the window of conn grow until remove is called.
func (w *quicWindows) add(conn *quic.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.grown == nil {
		w.grown = make(map[*quic.Conn]uint64)
	}
	w.grown[conn] = 0
}

func (w *quicWindows) remove(conn *quic.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.total -= w.grown[conn]
	delete(w.grown, conn)
}

// grow reports whether the window of conn may grow by n bytes, and counts them if so. quic-go never
// shrinks a window, so a connection gets at most a quarter of what the others have left. Otherwise eight
// sessions that were busy once would keep all later ones slow.
func (w *quicWindows) grow(conn *quic.Conn, n uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	has, ok := w.grown[conn]
	if !ok || has+n > (quicWindowBudget-(w.total-has))/4 {
		return false
	}
	w.grown[conn] += n
	w.total += n
	return true
}
