package mtls

import (
	"context"
	"time"

	"kith/node"
)

// A dial tries further addresses, QUIC and relays when it takes long. But once TCP is connected, the likely
// cause is a busy processor at either end, which more handshakes would slow down further. So the handshakes
// with a node take turns. Only if one stalls, as on a path that loses large packets, a hedged one runs
// beside it.

// maxHedges limits the hedged handshakes of a Transport. With two, one frozen peer does not hold up the
// others.
const maxHedges = 2

// A semaphore has an element for each handshake that is running.
type semaphore chan struct{}

// newTurn returns the semaphore of a dial of id, which Client finds until done is called.
func (t *Transport) newTurn(id node.ID) (turn semaphore, done func()) {
	turn = make(semaphore, 1)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.turns == nil {
		t.turns, t.hedges = make(map[node.ID]semaphore), make(semaphore, maxHedges)
	}
	t.turns[id] = turn
	return turn, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.turns[id] == turn {
			delete(t.turns, id)
		}
	}
}

// awaitTurn adds an element to turn or, after half of TCPWait, to t.hedges, and returns which. It returns nil
// if ctx is cancelled first.
func (t *Transport) awaitTurn(ctx context.Context, cfg *config, turn semaphore) semaphore {
	var hedges semaphore
	stalled := time.After(cfg.tcpWait / 2)
	for {
		select {
		case turn <- struct{}{}:
			return turn
		case hedges <- struct{}{}:
			return hedges
		case <-stalled:
			hedges = t.hedges
		case <-ctx.Done():
			return nil
		}
	}
}

// yield is awaitTurn for a handshake over QUIC or through a relay. It does not keep the turn, because
// nothing shows yet that the peer will answer there. The caller releases the result.
func (t *Transport) yield(ctx context.Context, cfg *config, turn semaphore) (hedge semaphore) {
	if len(turn) == 0 {
		return nil
	}
	hedge = t.awaitTurn(ctx, cfg, turn)
	if hedge == turn {
		turn.release()
		return nil
	}
	return hedge
}

// release does nothing if s is nil.
func (s semaphore) release() {
	if s != nil {
		<-s
	}
}
