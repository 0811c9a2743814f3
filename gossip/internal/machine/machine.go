// Package machine implements the rules by which the nodes of a cluster agree on its members.
//
// A [Machine] is one node's view of the cluster, without a clock, socket or goroutine. Call Receive
// for each message from a peer, and Tick no later than Next says, both with the current monotonic
// time. Then Take returns the messages to send and the events. A Machine is not safe for concurrent
// use.
//
// Every member sends a heartbeat each second to five others, its observers. When the heartbeats
// stop, the observers ping the member, also through other members, and then vote. Enough votes make
// a verdict, which every member can verify. All news is forwarded from observer to observer.
//
// These are the states of a member, as seen by one node, and everything that changes them:
//
//	                 phi reaches t/2, or its session with this node
//	                 or with its relay has broken, or another
//	                 observer votes against it
//	      +-------+ ---------------------------------------> +---------+ --+ every 0.5 s: ping it, also
//	      | ALIVE |                                          | SUSPECT |   | through 3 others; after two
//	      +-------+ <--------------------------------------- +---------+ <-+ rounds and 0.75 t: vote
//	       ^  ^  |    any message from it, even relayed,       |     |
//	       |  |  |    or no more votes                         |     | no other observer
//	       |  |  |                                             |     | confirms it at 2 t
//	       |  |  | a verdict from      enough votes: all, half |     v
//	       |  |  | another member      if sure, or two for 2 s |   +-----------+
//	       |  |  v                                             |   | DEAD HERE | --> ALIVE: any message
//	       |  | +---------------------------------+            |   +-----------+     from it
//	       |  +-| ACCUSED for 0.8 s: forward the  | <----------+
//	       |    | verdict; witnesses notify it    |
//	  its  |    +---------------------------------+
//	  new  |                 | no message from it
//	record |                 v
//	       |             +------+
//	       +-------------| DEAD | --> forgotten after 24 hours
//	                     +------+
//
//	From DEAD HERE also: DEAD by a verdict. From any state: LEFT by a signed leave or without a valid
//	certificate, and ALIVE by the record of the next generation.
//
// A node that is notified that others consider it dead issues a new record, at most once a second if
// they have valid votes and once a minute if not. Times are for the default profile, with a heartbeat
// each second; t is the threshold of phi, 8 by default.
//
// The files, in reading order:
//
//	machine.go    the entry points
//	table.go      the rows: what is known about each member, and for how long it is kept
//	ring.go       which members observe each other
//	suspect.go    heartbeats, phi and pings: from ALIVE to SUSPECT
//	pace.go       which observers get fewer heartbeats
//	vote.go       how the observers of a suspect reach a verdict: from SUSPECT to ACCUSED
//	verdict.go    how a verdict is verified, and why it waits: from ACCUSED to DEAD
//	lag.go        why a starved node waits longer and dials less
//	self.go       what a node says about itself: updates, refutations, leaving
//	duplicate.go  two processes with one certificate
//	guest.go      what a guest cannot announce
//	ephemeral.go  dead members that are not expected to return
//	namesake.go   dead members that have returned with a new key
//	inplace.go    those of them that have returned at the same addresses
//	bypass.go     old ids of a crash loop, which would observe each other
//	failure.go    members that leave because their program has crashed
//	orphan.go     members whose death no observer can prove
//	news.go       how news is learned and forwarded
//	repair.go     how two members compare their tables to find what the news has missed
//	predecessor.go  whether a higher generation of this node has stopped
//	join.go       how a node joins, and how the parts of a divided cluster find each other
//	certify.go    certificates: without them a node is not a member
//	view.go       what users see: members and events
//	journal.go    which members have changed, so that users need not read all
//	inquire.go    asking the observers of a member for their view of it
//	reach.go      members that others cannot dial: their relays, and requests to be dialled
//
// Terms: a subject is a member that this node observes. A generation is a node from start to exit; the next
// one has a higher number. Within a generation, each record of the node has a higher incarnation, which makes
// all votes on the previous one obsolete. A vote is hard if the observer is sure (phi t), and soft
// otherwise.
//
// Further reading: SWIM (Das, Gupta, Motivala, 2002) on pings through other members and refutable
// suspicions; Rapid (Suresh and others, 2018, arXiv:1803.03620) on several observers of each
// member.
package machine

import (
	"crypto"
	"math"
	"math/rand/v2"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/phi"
	"kith/gossip/internal/wire"
	"kith/node"
)

// A Config has the settings of a Machine. Package gossip sets the default values.
type Config struct {
	// Solitary means that the machine knows only this node, as that of a light member does. Next then leaves out the
	// rounds and collections, which are done by any later Tick.
	Solitary bool

	Rhythm
	Threshold     float64       // phi at which an observer is sure; "t" in the comments
	Grace         time.Duration // how long Members lists dead and left members
	Collect       time.Duration // how often to unlist or forget members
	SyncTimeout   time.Duration // how long one repair may take
	Seeds         []string      // host:port
	SeedAmount    int           // seeds that may get a hello in a round
	NotSeedAmount int           // other members that may get a hello in a round
	MaxTable      int           // limit of the approximate memory of all rows, in bytes
	// Peers returns the nodes with which there is a session. Nil means that this is not known.
	Peers func() []node.ID
	// IsPeer reports whether Peers would list a node. Nil means that the list is searched.
	IsPeer func(node.ID) bool
	// DialBack starts a dial of a node that has requested it, and returns at once. Nil means none.
	DialBack func(rec *wire.Record)
	// Changed is called when the result of Signed may change. It must not call the Machine. Nil means none.
	Changed func(node.ID)
	// Predecessor is called before a starting node gives way to a generation that has stopped. It must not call the
	// Machine. Nil means that the node gives way to any higher generation at once.
	Predecessor func(generation uint64)
}

// Rhythm has the expected interval between heartbeats.
type Rhythm = phi.Rhythm

// A Notary signs for this node, and verifies what others have signed.
type Notary interface {
	Sign(message []byte) ([]byte, error)
	// Open verifies and parses a record. It may return the same Record twice, because the Machine
	// never modifies one.
	Open(raw []byte) (*wire.Record, error)
	Verify(pub crypto.PublicKey, message, signature []byte) bool
	// Chain returns this node's certificates in DER, its own first, or nil without a CA.
	Chain() []byte
	// Certify verifies the certificates of the node id. It returns nil without a CA.
	Certify(id node.ID, der []byte) (*wire.Chain, error)
}

const (
	// repeatAfter limits how often one node gets the same notice or request.
	repeatAfter = time.Second

	// earlyTenths is the part of an interval after which a peer's periodic request counts as due, because delays vary.
	earlyTenths = 9

	never = time.Duration(math.MinInt64 / 2) // a time in the past
	unset = time.Duration(math.MaxInt64)     // not scheduled
)

// A Machine is one node's view of the cluster. Create it with New.
type Machine struct {
	cfg     Config
	notary  Notary
	rng     *rand.Rand
	self    *row
	stopped bool // has left or was replaced by a newer generation: sends nothing more

	table
	longDead       int           // how many have been dead for more than a day
	evictionFailed time.Duration // when makeRoom last found no row to evict

	// ring.go
	eligible  eligibleVoters
	observers []*row     // the members that observe this node
	subjects  []*subject // the members that this node observes

	// suspect.go, vote.go, verdict.go
	suspects []*row // suspected here, or voted on by others
	votes    map[uint64]*voteSet
	accused  []*row                        // those with a pending verdict
	relayed  map[relayedPing]time.Duration // when each was passed on
	// lastDoubted is when this node last received a vote against itself.
	lastDoubted time.Duration
	// localNonce identifies the pings to members that are dead here only. It changes with each of them.
	localNonce uint32

	// failure.go
	withdrawn []withdrawnPort // the latest last

	// self.go
	lastRefutation time.Duration
	lastBelieved   time.Duration // when a notice was last refuted without seeing the votes

	// duplicate.go
	formerAddresses map[uint64]string // of the last generation of members that have restarted
	lastDuplicate   time.Duration     // when two generations of a member were last reported

	// predecessor.go
	rival      *rival        // nil unless the node is suspended
	acceptedAt time.Duration // when a member first listed this generation, or unset
	rejectedAt time.Duration // when a member first rejected it, or unset

	// news.go
	unsent    []*row // rows with news to forward
	lastFlush time.Duration
	wants     wire.Want // rows to request from the sender of the current message
	done      map[action]time.Duration

	// repair.go
	repairs      map[expectation]time.Duration // since when
	lastRepair   time.Duration                 // when this node last started one
	differsSince time.Duration                 // since when another table has differed without a repair

	// orphan.go
	orphans []*orphan

	// join.go
	seeds  []seed
	joined bool

	// certify.go
	offered  offeredChain
	wasted   map[uint64]wastedChecks // by the peer that sent the certificates
	toReview []uint64                // members whose certificates are still to be reviewed, by short id
	removals []pendingRemoval
	expelled []*Member // removed because of their certificates, the latest last

	inquiries []*Inquiry // not answered yet

	dialRequests dialRequests

	lag lag

	rounds   uint64        // the number of rounds so far; a slow observer gets a heartbeat only in every nth
	lastTick time.Duration // the last round; after a gap of more than pauseRounds, all silences start again
	// When each is due.
	tickAt, evalAt, flushAt, joinAt, collectAt, reviewAt, removalAt time.Duration

	out    []wire.Send
	events []event.Event
	stats  Stats
}

// New returns a Machine for the node that self describes, and signs self, which needs an ID, a
// generation and a key.
func New(cfg Config, self wire.Record, pub crypto.PublicKey, notary Notary, rng *rand.Rand, now time.Duration) (*Machine, error) {
	rec, err := self.Seal(pub, notary.Sign)
	if err != nil {
		return nil, err
	}
	chain, err := notary.Certify(rec.ID, notary.Chain())
	if err != nil {
		return nil, err
	}
	m := &Machine{
		cfg: cfg, notary: notary, rng: rng,
		rows: map[uint64]*row{}, changed: now, onChange: cfg.Changed, evictionFailed: never,
		votes: map[uint64]*voteSet{}, relayed: map[relayedPing]time.Duration{}, lastDoubted: never,
		lastRefutation: never, lastBelieved: never, formerAddresses: map[uint64]string{}, lastDuplicate: never,
		acceptedAt: unset, rejectedAt: unset,
		lastFlush: never, done: map[action]time.Duration{},
		repairs: map[expectation]time.Duration{}, lastRepair: never, differsSince: unset,
		joined:   len(cfg.Seeds) == 0,
		wasted:   map[uint64]wastedChecks{},
		lastTick: now,
		// The rounds of different nodes must not coincide.
		tickAt: now + time.Duration(rng.Int64N(int64(cfg.Heartbeat))),
		evalAt: unset, flushAt: unset, joinAt: unset, collectAt: now + cfg.Collect, reviewAt: now + reviewEvery, removalAt: unset,
	}
	for _, host := range cfg.Seeds {
		m.seeds = append(m.seeds, seed{host: host})
	}
	m.self = m.add(rec, chain, now)
	m.set(m.self, rec, rec.Incarnation, wire.Alive, nil, now)
	if !m.joined {
		m.joinAt = now
	}
	return m, nil
}

// Receive handles a message from a peer. The session has authenticated from, with its generation.
// Receive does not keep payload. An error means that the peer violates the protocol.
func (m *Machine) Receive(now time.Duration, from node.Ref, kind wire.Kind, payload []byte) error {
	if m.stopped || from.ID == m.self.rec.ID {
		return nil
	}
	if err := wire.CheckSize(kind, payload); err != nil {
		return err
	}
	if m.rival != nil {
		return m.hearAboutRival(now, from.ID, kind, payload)
	}
	m.checkPause(now)
	r := m.rows[wire.Short(from.ID)]
	if r != nil && r.rec.ID != from.ID {
		// Two ids may begin with the same 8 bytes. The first one known is kept.
		return nil
	}
	if r != nil && from.Generation == r.rec.Generation {
		m.heardFrom(now, r, relief{how: event.Heard})
	}
	err := m.dispatch(now, peer{from.ID, wire.Short(from.ID), from.Generation, r}, kind, payload)
	m.offered = offeredChain{}
	m.sendRequests(from.ID)
	m.finish(now)
	return err
}

// A peer is the sender of a message.
type peer struct {
	id    node.ID
	short uint64
	gen   uint64
	row   *row // nil if it is unknown
}

func (m *Machine) dispatch(now time.Duration, p peer, kind wire.Kind, b []byte) error {
	switch kind {
	case wire.KindHeartbeat, wire.KindHello:
		return m.onBeat(now, p, kind, b)
	case wire.KindPing, wire.KindPingRequest:
		return m.onProbe(now, p, kind, b)
	case wire.KindAck:
		return m.onAck(now, p, b)
	case wire.KindVote:
		return m.onVote(now, p, b)
	case wire.KindNotice:
		return m.onNotice(now, p, b)
	case wire.KindNews:
		return m.onNews(now, p, b)
	case wire.KindWant:
		return m.onWant(now, p, b)
	case wire.KindBuckets:
		return m.onBuckets(now, p, b)
	case wire.KindDigests:
		return m.onDigests(now, p, b)
	case wire.KindDelta:
		return m.onDelta(now, p, b)
	case wire.KindJoin:
		return m.onJoin(now, p, b)
	case wire.KindTable:
		return m.onTable(now, p, b)
	case wire.KindInquiry:
		return m.onInquiry(now, p, b)
	case wire.KindReport:
		return m.onReport(now, p, b)
	case wire.KindDial:
		return m.onDial(now, p, b)
	case wire.KindLost:
		return m.onLost(now, p, b)
	}
	return nil // a message kind of a later version
}

func (m *Machine) send(to node.ID, kind wire.Kind, payload []byte) {
	m.out = append(m.out, wire.Send{To: to, Kind: kind, Payload: payload})
}

// Next returns the time at which Tick must be called at the latest.
func (m *Machine) Next() time.Duration {
	if m.stopped {
		return unset
	}
	if m.rival != nil {
		return m.tickAt
	}
	next := min(m.evalAt, m.flushAt, m.joinAt, m.reviewAt, m.removalAt)
	if !m.cfg.Solitary {
		next = min(next, m.tickAt, m.collectAt)
	}
	for _, r := range m.accused {
		if r.pendingVerdict != nil {
			next = min(next, r.pendingVerdict.notified+r.pendingVerdict.wait/2)
		}
	}
	for _, q := range m.inquiries {
		next = min(next, q.due)
	}
	return next
}

// Tick does everything that is due.
func (m *Machine) Tick(now time.Duration) {
	if m.stopped {
		return
	}
	if m.rival != nil {
		m.settleInquiries(now)
		m.askAboutRival(now)
		return
	}
	if m.cfg.Solitary { // a late round is neither a pause nor lag
		m.tickAt, m.lastTick = max(m.tickAt, now), now
	}
	m.checkPause(now)
	if now >= m.tickAt {
		m.excuseReplaced(now)
		m.ageVacancies(now)
		m.releaseOrphans(now)
		m.round(now)
	}
	if now >= m.evalAt {
		m.evaluate(now)
	}
	if now >= m.joinAt {
		m.join(now)
	}
	if now >= m.collectAt {
		m.collect(now)
	}
	if now >= m.reviewAt {
		m.reviewChains(now)
	}
	m.acceptDueVerdicts(now)
	m.settleInquiries(now)
	m.finish(now)
}

// round sends the heartbeats and a few hellos, once per Config.Heartbeat.
func (m *Machine) round(now time.Duration) {
	m.measureLag(now)
	m.lastTick = now
	if m.tickAt += m.cfg.Heartbeat; m.tickAt <= now {
		m.tickAt = now + m.cfg.Heartbeat
	}
	m.refresh(now)
	b := m.heartbeat()
	for _, o := range m.observers {
		if m.rounds%uint64(m.stride(m.self, o)) == 0 {
			m.send(o.rec.ID, wire.KindHeartbeat, b)
		}
	}
	m.rounds++
	m.sendHellos(now, b)
	m.clearSuspects(now)
	m.evaluate(now)
}

// heartbeat returns just the hash of the table. The session already identifies the sender and its
// generation, which saves 82 bytes a second. A heartbeat may be lost, and needs no answer, so a
// node that receives nothing can still show that it is alive.
func (m *Machine) heartbeat() []byte {
	b := wire.Beat{Root: m.root}
	return b.Append(nil)
}

// pauseRounds is the longest gap between two rounds, in heartbeats, that is not a pause.
const pauseRounds = 2

// checkPause detects that this node did not run for more than pauseRounds, for example in a
// sleeping computer. Because it has missed messages, all silences start again, and earlier votes,
// pending verdicts and closed sessions are forgotten.
func (m *Machine) checkPause(now time.Duration) {
	if now-m.lastTick <= pauseRounds*m.cfg.Heartbeat {
		return
	}
	m.stats.Pauses++
	m.lastTick = now
	m.restartSilences(now)
	clear(m.votes)
	for _, r := range m.accused {
		r.pendingVerdict = nil
	}
	for i := range m.subjects {
		m.subjects[i].closed = false
	}
}

func (m *Machine) restartSilences(now time.Duration) {
	for _, s := range m.subjects {
		s.win.Forgive(now)
		s.rounds = 0
	}
}

// finish is the last step of every call that changes something: it removes members without valid certificates,
// evicts rows if new verdicts have made the table too large, and sends urgent news.
func (m *Machine) finish(now time.Duration) {
	if now >= m.removalAt {
		m.removeLapsed(now)
	}
	m.makeRoom(now, 0, 0)
	if now >= m.flushAt {
		m.flush(now)
	}
}

// keptEvents is the capacity up to which the event slice is reused.
const keptEvents = 64

// Take returns the messages to send and the events since the last call. The slices are valid until
// the next call of any method.
func (m *Machine) Take() ([]wire.Send, []event.Event) {
	out, events := m.out, m.events
	m.out, m.events = m.out[:0], m.events[:0]
	if len(events) > keptEvents { // after joining: there will not be as many again
		m.events = nil
	}
	return out, events
}

// Stats has the counters of a Machine.
type Stats struct {
	Refutations uint64 // refuted verdicts on this node
	Verdicts    uint64 // reached by this node
	Repairs     uint64 // comparisons of tables
	Pauses      uint64 // times that this node woke up late
	Unproved    uint64 // records, claims and votes with an invalid signature
	Uncertified uint64 // invalid certificates
	Unconvinced uint64 // verdicts without enough valid votes
	Foreign     uint64 // records of an incompatible version
	Unasked     uint64 // digests, deltas, tables and reports that were not requested
	Full        uint64 // members rejected because the table is full
}

func (m *Machine) Stats() Stats { return m.stats }
