package port

import (
	"bytes"
	"slices"
	"time"
)

// A node that has just started may not serve other members yet; see membership.Withheld. It then holds their kindOpen
// frames. An opener sends nothing else on a stream until it has the answer, so its calls simply wait.

// maxHeldBody is more than the offer and the name of a correct peer, and bounds the memory of held frames.
const maxHeldBody = 512

// gateRefusal returns why the node does not serve the peer yet, or "".
func (l *link) gateRefusal() string {
	if members := l.mux.members(); members != nil && !l.own {
		return members.Withheld()
	}
	return ""
}

// hold keeps a kindOpen for later, and reports whether it has done so. The caller holds l.reading.
func (l *link) hold(f *frame) bool {
	switch {
	case l.gateRefusal() == "":
		return false
	case f.port == 0:
		return false // a ping measures the time until the refusal
	case l.draining():
		return false // the node will not serve the peer later either
	case len(l.held) >= maxStreams, len(f.body) > maxHeldBody:
		return false
	}
	if l.held == nil && !l.mux.spawn(l.answerHeld) {
		return false
	}
	held := *f
	held.body = bytes.Clone(f.body)
	l.held = append(l.held, held)
	return true
}

// dropHeld forgets a stream that its opener has left. The caller holds l.reading.
func (l *link) dropHeld(id uint32) {
	l.held = slices.DeleteFunc(l.held, func(f frame) bool { return f.id == id })
}

// answerHeld opens or refuses the held streams when the wait has ended.
func (l *link) answerHeld() {
	l.mux.members().AwaitService(l.ctx, l.began)
	l.reading.Lock()
	defer l.reading.Unlock()
	held := l.held
	l.held = nil
	if l.stopped || l.ctx.Err() != nil {
		return
	}
	l.batchTime = time.Time{}
	for i := range held {
		if err := l.answerOpen(&held[i]); err != nil {
			l.reportProtocolError(err)
			return
		}
	}
}
