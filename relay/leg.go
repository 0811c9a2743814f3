package relay

import (
	"io"
	"math"
	"slices"
	"time"

	"kith/node"
)

// A leg is the part of a circuit between this node and a peer:
//
//	     A                        R                        B
//	conn ── leg  <── session ──>  leg ── leg  <── session ──>  leg ── conn
//
// The relay's two legs each send what the other one receives. Relay.mu protects all fields.
type leg struct {
	link *link
	id   uint32 // in the messages of the peer; ours have the other highest bit
	conn *conn  // at the ends of the circuit
	next *leg   // at the relay; it stays set when that leg is removed

	circuit  *circuit // at the relay
	open     bool     // the other node has accepted
	gone     bool     // neither side sends anything more
	waiting  bool     // in link.senders
	controls bool     // in link.control

	in window // for what the peer sends

	out    queue // for the peer; at the relay, the window of next limits it
	held   int   // bytes at the end of out that wait for a rate
	credit int   // what the peer accepts

	due      uint32  // a bit for each kind to send
	node     node.ID // for kindOpen and kindIncoming
	grant    int     // credit to give
	recall   int     // credit to ask back
	giveBack int     // credit that the peer has asked back
	reason   Reason
	text     string
	rejected bool // there is no circuit, only the answer
}

// schedule lets the session send messages of the kind.
func (g *leg) schedule(k kind) {
	g.due |= 1 << k
	g.wake()
}

// wake notifies the session that the leg may have something to send.
func (g *leg) wake() {
	l := g.link
	if g.gone || l.gone {
		return
	}
	if !g.controls && g.hasControl() {
		g.controls = true
		l.control = append(l.control, g)
	}
	if !g.waiting && g.hasData() {
		g.waiting = true
		l.senders.add(g)
	}
	l.wake()
}

const atEnd = 1<<kindFinish | 1<<kindEnd // these follow the data

func (g *leg) hasControl() bool { return g.due&^atEnd != 0 || (g.due != 0 && g.out.size == 0) }

func (g *leg) hasData() bool { return g.out.size > g.held && g.credit > 0 }

// sendControl returns false if there is no room.
func (g *leg) sendControl(put func(code uint64, head, body []byte) bool) bool {
	for k := range kinds {
		if g.due&(1<<k) != 0 && (1<<k&atEnd == 0 || g.out.size == 0) && !g.sendDue(k, put) {
			return false
		}
	}
	return true
}

// sendData sends one message. It returns false if there is no room.
func (g *leg) sendData(put func(code uint64, head, body []byte) bool) bool {
	b := g.out.next(min(g.credit, g.link.maxData, g.out.size-g.held))
	if len(b) == 0 { // the circuit has closed since it was waiting
		return true
	}
	f := frame{id: g.id ^ fromPeer}
	if !put(uint64(kindData), f.appendTo(g.link.head[:0], kindData), b) {
		return false
	}
	n := len(b)
	g.credit -= n
	g.link.inFlight.size += n
	g.out.drop(n)
	g.sent(n)
	return true
}

func (g *leg) sendDue(k kind, put func(code uint64, head, body []byte) bool) bool {
	f := frame{id: g.id ^ fromPeer, node: g.node, reason: g.reason}
	text := ""
	switch k {
	case kindCredit:
		f.n = uint32(g.grant)
	case kindRecall:
		f.n = uint32(g.recall)
	case kindReturn:
		f.n = uint32(g.giveBack)
	case kindEnd:
		text = g.text
	}
	if !put(uint64(k), f.appendTo(g.link.head[:0], k), []byte(text)) {
		return false
	}
	g.due &^= 1 << k
	switch k {
	case kindCredit:
		g.grant = 0
	case kindReturn:
		g.giveBack = 0
	case kindEnd:
		g.forget()
	}
	return true
}

// sent records that n bytes have left the queue.
func (g *leg) sent(n int) {
	if g.conn != nil {
		g.conn.sent()
		return
	}
	g.link.relay.stats.Bytes += uint64(n)
	g.next.passOn(n)
}

// passOn gives the peer credit for n bytes that it has sent.
func (g *leg) passOn(n int) {
	now := time.Now()
	grant, recall := g.in.pass(n, now, g.link.minRTT(now))
	g.askBack(recall)
	g.give(grant)
	if grant > 0 {
		g.link.relay.budget.Reclaim(now)
	}
}

// Recall implements bdp.Holder. The caller holds Relay.mu.
func (g *leg) Recall() {
	if !g.gone {
		g.askBack(g.in.yield(time.Now()))
	}
}

func (g *leg) askBack(credit int) {
	if credit > 0 {
		g.recall = credit
		g.schedule(kindRecall)
	}
}

func (g *leg) give(credit int) {
	if credit > 0 {
		g.grant += credit
		g.schedule(kindCredit)
	}
}

// start is called when the node at the other end has accepted. It gives the peer its first credit,
// which a peer that has opened the circuit has from the beginning.
func (g *leg) start() {
	g.open = true
	if g.id&fromPeer != 0 {
		g.give(g.in.open(time.Now()))
	}
}

// receive handles a message of the peer for an existing leg.
func (g *leg) receive(k kind, f *frame) {
	switch k {
	case kindAccept:
		g.accepted()
	case kindCredit:
		g.credit += int(min(f.n, math.MaxInt32-uint32(g.credit)))
		g.wake()
	case kindRecall:
		back := min(int(min(f.n, math.MaxInt32)), g.credit)
		g.credit -= back
		g.giveBack += back
		g.schedule(kindReturn)
	case kindReturn:
		if !g.in.returned(int(min(f.n, math.MaxInt32))) {
			g.protocolError("more credit returned than recalled")
			return
		}
		g.give(g.in.takeGrant())
	case kindData:
		if !g.in.receive(len(f.data)) {
			g.protocolError("more data than allowed")
			return
		}
		g.deliver(f.data)
	case kindFinish:
		g.finished()
	case kindEnd:
		g.ended(f.reason, f.text())
	}
}

// accepted is called at the node that has opened the circuit, and at the relay.
func (g *leg) accepted() {
	if g.id&fromPeer == 0 || g.open { // the peer has opened it, or accepted before
		return
	}
	g.start()
	if g.conn != nil {
		g.conn.accepted = true
		close(g.conn.opened)
		return
	}
	g.next.schedule(kindAccept)
	g.next.start()
}

func (g *leg) deliver(data []byte) {
	if g.conn != nil {
		g.conn.deliver(data)
		return
	}
	if g.next.due&atEnd == 0 && !g.next.gone {
		g.next.out.write(data)
		g.link.relay.hold(g.next, len(data))
		g.next.wake()
	}
}

func (g *leg) finished() {
	if g.conn != nil {
		g.conn.fail(io.EOF, nil)
		return
	}
	g.next.schedule(kindFinish)
}

// ended is called when the peer has closed the circuit.
func (g *leg) ended(reason Reason, text string) {
	g.forget()
	if g.conn != nil {
		g.conn.ended(reason, text)
		return
	}
	g.next.end(reason, text)
}

// end sends the reason to the peer after the data that waits.
func (g *leg) end(reason Reason, text string) {
	if g.due&(1<<kindEnd) == 0 {
		g.reason, g.text = reason, text
	}
	g.schedule(kindEnd)
}

// cut is like end, but discards the data.
func (g *leg) cut(reason Reason, text string) {
	if g.out.size > 0 {
		g.due &^= atEnd // the peer must not take what it has received for everything
	}
	g.discard()
	g.end(reason, text)
}

// discard drops the data that waits to be sent.
func (g *leg) discard() {
	g.out.clear()
	if g.held > 0 {
		a := g.next.link.address
		a.held = slices.DeleteFunc(a.held, func(other *leg) bool { return other == g })
		g.held = 0
	}
}

// protocolError closes a circuit on which the peer has violated the protocol.
func (g *leg) protocolError(text string) {
	g.link.relay.log().Debug("breach of protocol", "peer", g.link.id.Short(), "err", text)
	g.cut(Breach, text)
	if g.conn != nil {
		g.conn.ended(Breach, text)
		return
	}
	g.next.cut(Breach, text)
}

// quit closes the circuit because this node is shutting down.
func (g *leg) quit() {
	g.cut(Quitting, "")
	if g.conn != nil {
		g.conn.ended(Quitting, "this node is shutting down")
		g.conn.close()
	}
}

// lost is called when the session has closed.
func (g *leg) lost() {
	g.forget()
	if g.conn != nil {
		g.conn.ended(Lost, "our session with the relay has ended")
		return
	}
	g.next.cut(Lost, "the relay's session with the node has ended")
}

// forget removes the leg, after one side has closed it.
func (g *leg) forget() {
	if g.rejected {
		g.link.rejecting--
		return
	}
	if g.gone {
		return
	}
	g.gone, g.due = true, 0
	g.discard()
	g.link.remove(g)
	switch {
	case g.circuit == nil:
	case g.next.gone:
		g.circuit.close()
	default:
		g.circuit.halfClosed = time.Now()
	}
}
