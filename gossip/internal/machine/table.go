package machine

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/node"
)

// A table has the rows of all known members, and a hash of the living ones for comparing tables.
type table struct {
	rows    map[uint64]*row
	bytes   int    // sum of row.weight
	living  []*row // unordered, as are dead and left
	dead    []*row
	faded   []*row // dead ephemeral or replaced members that get no more hellos; they are not in dead
	left    []*row
	rings   rings
	buckets wire.Buckets         // one hash for each 64th of the living rows
	counts  [wire.NumBuckets]int // living rows in each bucket
	root    uint64               // hash of all living rows
	changed time.Duration        // when a row last changed
	version uint64               // increases with each change visible to users
	dirty   bool                 // the living members have changed since refresh last ran

	journal   journal
	onChange  func(node.ID) // is called when the record, certificates or status of a row may have changed
	vacancies []*vacancy    // the latest last
	placed    bool          // a row has changed its status since excuseReplaced last ran
}

// A row has what is known about one member. Its size matters: there may be 65,536.
type row struct {
	rec            *wire.Record
	chain          *wire.Chain
	proof          *wire.Entry     // the claim or verdict at inc; nil if rec is newest
	at             time.Duration   // when it entered this state
	added          time.Duration   // when this node learned of it
	joined         time.Duration   // when this node saw the generation of rec join
	heard          time.Duration   // when this node last received a message from it
	from           uint64          // the node that sent the news that is waiting to be forwarded
	pendingVerdict *pendingVerdict // a verdict that is not accepted yet; nil if there is none
	subject        *subject        // nil if this node does not observe the member
	evidence       *event.Evidence // why the member is dead; nil once it is unlisted
	inc            uint32          // incarnation of rec, or of a newer claim or verdict
	place          uint16          // index in living, dead, faded or left, which have at most MaxRows entries
	status         wire.Status
	pending        uint8 // what to forward: a set of the forward… flags
	suspect        bool
	local          bool // dead in the view of this node only, because no other observer can confirm it
	lapsed         bool // chain is no longer valid
	unlisted       bool // no longer among Members
	excused, faded bool // only while an ephemeral or replaced member is dead
	hasExcused     bool // it has replaced a dead namesake
	sharesPlace    bool // namesakes with its addresses have run at the same time
	bypassed       bool // alive, but probably an earlier process of a namesake: see bypass.go
}

// A state is the state of a member in the diagram of the package comment.
type state uint8

const (
	alive state = iota
	suspect
	accused
	deadHere
	dead
	left
)

func (r *row) state() state {
	switch {
	case r.status == wire.Left:
		return left
	case r.local:
		return deadHere
	case r.status == wire.Dead:
		return dead
	case r.pendingVerdict != nil:
		return accused
	case r.suspect:
		return suspect
	}
	return alive
}

// Flags of row.pending: the parts of a row still to be forwarded.
const (
	forwardRecord  = 1 << iota
	forwardProof   // the claim or verdict
	forwardChain   // the certificates
	forwardRenewal // the record in short form, for nodes with the previous one
	forwardBack    // to the subjects as well, which a refutation may not otherwise reach in a one-way partition
)

// short returns the first 8 bytes of the id, by which messages name a member.
func (r *row) short() uint64 { return wire.Short(r.rec.ID) }

func (r *row) is(gen uint64, inc uint32) bool { return r.rec.Generation == gen && r.inc == inc }

// before reports whether r is older than a statement with these values. The higher generation wins,
// then the higher incarnation, then the status: alive, dead, left. So a verdict replaces its
// record, a refutation the verdict, and a new generation everything.
func (r *row) before(gen uint64, inc uint32, status wire.Status) bool {
	switch {
	case gen != r.rec.Generation:
		return gen > r.rec.Generation
	case inc != r.inc:
		return inc > r.inc
	case r.local:
		return true
	}
	return status > r.status
}

// entries returns the record of r and any claim or verdict on it, except a local verdict, which is
// never sent.
func (r *row) entries(now time.Duration) []wire.Entry {
	list := []wire.Entry{{Kind: wire.EntryRecord, Body: r.rec.Raw()}}
	if e, ok := r.proofEntry(now); ok {
		list = append(list, e)
	}
	return list
}

// entriesFor returns the entries, preceded by the certificates if whole is set.
func (r *row) entriesFor(now time.Duration, whole bool) []wire.Entry {
	if !whole || r.chain == nil || r.deadAndLapsed() {
		return r.entries(now)
	}
	return append([]wire.Entry{r.chain.Entry()}, r.entries(now)...)
}

func (r *row) proofEntry(now time.Duration) (e wire.Entry, ok bool) {
	if r.proof == nil || r.local {
		return e, false
	}
	if r.status != wire.Dead {
		return *r.proof, true
	}
	v, err := wire.ParseVerdict(r.proof.Body)
	if err != nil {
		return e, false // impossible: this node has made or parsed it before
	}
	v.Age = now - r.at
	return wire.Entry{Kind: wire.EntryVerdict, Body: v.Append(nil)}, true
}

// keep returns an entry for row.proof with a copy of body, which may share memory with a message.
func keep(kind wire.EntryKind, body []byte) *wire.Entry {
	return &wire.Entry{Kind: kind, Body: bytes.Clone(body)}
}

func (r *row) digest() wire.Digest {
	return wire.Digest{Short: r.short(), Generation: r.rec.Generation, Incarnation: r.inc, Status: r.status}
}

// rowOf returns the row of a node, or nil. Two ids may begin with the same 8 bytes, and only the first has a row.
func (t *table) rowOf(id node.ID) *row {
	if r := t.rows[wire.Short(id)]; r != nil && r.rec.ID == id {
		return r
	}
	return nil
}

// isLivingOther reports whether r, which may be nil, is a living member other than this node.
func (m *Machine) isLivingOther(r *row) bool {
	return r != nil && r != m.self && r.status == wire.Alive
}

// add creates a row for rec. Call set to give it a status. There must be no row with the same short
// id.
func (m *Machine) add(rec *wire.Record, chain *wire.Chain, now time.Duration) *row {
	r := &row{rec: rec, chain: chain, at: now, added: now, joined: never, heard: never}
	m.rows[r.short()] = r
	m.bytes += r.weight()
	return r
}

func (m *Machine) set(r *row, rec *wire.Record, inc uint32, status wire.Status, proof *wire.Entry, at time.Duration) {
	was := r.status
	if was == wire.Alive {
		m.toggle(r)
	}
	if was != status {
		m.endBypass(r)
		m.unplace(r)
	}
	m.bytes -= r.weight()
	r.rec, r.inc, r.status, r.at = rec, inc, status, at
	r.proof, r.local = proof, false
	m.bytes += r.weight()
	if was != status {
		m.place(r)
	}
	if status == wire.Alive {
		m.toggle(r)
		r.unlisted, r.evidence = false, nil
	}
	if was == wire.Alive != (status == wire.Alive) {
		m.dirty = true
	}
	m.touch(r)
}

func (t *table) place(r *row) {
	t.placed = true
	switch r.status {
	case wire.Alive:
		r.place = uint16(len(t.living))
		t.living = append(t.living, r)
		t.rings.add(r)
		t.counts[bucketOf(r.short())]++
	case wire.Dead:
		r.place = uint16(len(t.dead))
		t.dead = append(t.dead, r)
		if r.ephemeral() {
			t.vacancies = append(t.vacancies, &vacancy{row: r})
		}
	case wire.Left:
		r.place = uint16(len(t.left))
		t.left = append(t.left, r)
	}
}

func (t *table) unplace(r *row) {
	switch r.status {
	case wire.Alive:
		t.living = removeRow(t.living, r)
		t.rings.remove(r)
		t.counts[bucketOf(r.short())]--
	case wire.Dead:
		if r.faded {
			t.faded = removeRow(t.faded, r)
		} else {
			t.dead = removeRow(t.dead, r)
		}
		r.excused, r.faded = false, false
	case wire.Left:
		t.left = removeRow(t.left, r)
	}
}

func removeRow(list []*row, r *row) []*row {
	last := len(list) - 1
	list[r.place] = list[last]
	list[r.place].place = r.place
	list[last] = nil
	return list[:last]
}

// randomMember returns a random living member other than this node, or nil.
func (m *Machine) randomMember() *row {
	const draws = 8 // among two members, one call in 256 finds none
	for range draws {
		if r := m.living[m.rng.IntN(len(m.living))]; r != m.self {
			return r
		}
	}
	return nil
}

// mix is a reversible hash function.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

func unmix(x uint64) uint64 {
	x ^= x>>31 ^ x>>62
	x *= 0x319642b2d24d8ec3
	x ^= x>>27 ^ x>>54
	x *= 0x96de1b173f119089
	return x ^ x>>30 ^ x>>60
}

func bucketOf(short uint64) uint { return uint(mix(short) % wire.NumBuckets) }

// hash returns the share of a living row in the hashes of its bucket and of the table.
func (r *row) hash() uint64 {
	return mix(mix(r.short()^mix(r.rec.Generation)) + uint64(r.inc))
}

func (t *table) toggle(r *row) {
	h := r.hash()
	t.root ^= h
	t.buckets[bucketOf(r.short())] ^= h
}

// collect unlists members that have been dead for longer than Config.Grace, and forgets them after
// a day. It keeps a few for longer: if they are across a long partition, occasional hellos to them
// reunite the cluster, even if its seeds have failed.
func (m *Machine) collect(now time.Duration) {
	m.collectAt = now + m.cfg.Collect
	most := max(minLongDead, len(m.living)/livingPerLongDead)
	m.longDead = 0
	for _, r := range slices.Concat(m.dead, m.faded, m.left) {
		if r == m.self {
			continue
		}
		if !r.unlisted && now-r.at > m.cfg.Grace {
			r.unlisted, r.evidence = true, nil
			m.touch(r)
		}
		if now-r.at <= rememberFor || r.pending != 0 {
			continue
		}
		if r.status == wire.Left || r.faded || m.longDead == most {
			m.drop(r.short(), r)
		} else {
			m.longDead++
		}
	}
}

// rememberFor is how long a dead or left member is kept, so that an old record cannot bring it
// back.
const rememberFor = 24 * time.Hour

// After a day, one dead member is kept for every livingPerLongDead living ones, but at least minLongDead. They are not
// sent to other nodes.
const (
	minLongDead       = 8
	livingPerLongDead = 8
)

func (m *Machine) drop(short uint64, r *row) {
	m.unplace(r)
	m.bytes -= r.weight()
	r.status = 0
	delete(m.rows, short)
	delete(m.votes, short)
	m.touch(r)
}

func (m *Machine) dropped(r *row) bool { return m.rows[r.short()] != r }

// MaxRows limits the number of members in a table, and Config.MaxTable their size, so that a member
// cannot fill the memory with invented ids. At either limit, the members that have been dead for
// longest are evicted. If none are dead, joining nodes are rejected, and longer records of members
// ignored.
const MaxRows = 1 << 16

// rowSize is the approximate memory of a row besides its record, proof and certificates: the row,
// the parsed record, and its places in the maps and on the rings.
const rowSize = 384

// recordWeight counts a record twice, because it is kept encoded and parsed.
func recordWeight(rec *wire.Record) int { return 2 * len(rec.Raw()) }

// weight returns the approximate memory use of r in bytes.
func (r *row) weight() int {
	n := rowSize + recordWeight(r.rec) + r.chain.Size()
	if r.proof != nil {
		n += len(r.proof.Body)
	}
	return n
}

func (m *Machine) exceedsLimits(rows, bytes int) bool {
	return len(m.rows)+rows > MaxRows || m.bytes+bytes > m.cfg.MaxTable
}

const (
	// An eviction frees one part in spareParts of the table more than needed, so that the next call need not search it.
	spareParts = 64
	// evictAgain is the pause after a search that has found too little.
	evictAgain = time.Second
)

// makeRoom reports whether there is space for this many more rows and bytes. If necessary it evicts
// the longest dead or gone members.
func (m *Machine) makeRoom(now time.Duration, rows, bytes int) bool {
	switch {
	case !m.exceedsLimits(rows, bytes):
		return true
	case len(m.rows) == len(m.living) || now-m.evictionFailed < evictAgain:
		return false
	}
	m.evictionFailed = now
	var gone []*row
	spare := 0
	for _, r := range slices.Concat(m.dead, m.faded, m.left) {
		if r != m.self && r.pending == 0 {
			gone = append(gone, r)
			spare += r.weight()
		}
	}
	if m.exceedsLimits(rows-len(gone), bytes-spare) {
		return false
	}
	m.evictionFailed = never
	slices.SortFunc(gone, func(a, b *row) int { return cmp.Compare(a.at, b.at) })
	for _, r := range gone {
		if !m.exceedsLimits(rows+MaxRows/spareParts, bytes+m.cfg.MaxTable/spareParts) {
			break
		}
		m.drop(r.short(), r)
	}
	return true
}

// A Mark is the last known state of a member that has died or left. It prevents an old record from
// bringing the member back in this node's next generation.
type Mark struct {
	At    time.Duration // when it died or left; negative if before this node started
	Words []byte        // encoded entries: its record, and its leave or the verdict
}

// Marks returns the members that have died or left in the last 24 hours, the latest first, with at
// most the given number of bytes in all.
func (m *Machine) Marks(now time.Duration, most int) []Mark {
	var gone []*row
	for _, r := range m.rows {
		if m.needsMark(now, r) {
			gone = append(gone, r)
		}
	}
	slices.SortFunc(gone, func(a, b *row) int { return cmp.Or(cmp.Compare(b.at, a.at), cmp.Compare(a.short(), b.short())) })
	var list []Mark
	for _, r := range gone {
		words := wire.AppendEntries(nil, r.finalEntries())
		if most -= len(words); most < 0 {
			break
		}
		list = append(list, Mark{r.at, words})
	}
	return list
}

func (m *Machine) needsMark(now time.Duration, r *row) bool {
	switch {
	case r.status == wire.Alive || r == m.self:
		return false
	case r.local || r.proof == nil:
		return false // nothing proves its end
	case now-r.at > rememberFor:
		return false // Recall would ignore it
	case r.status == wire.Dead:
		// A Mark has no certificate, so these would return as permanent, full members that are missed.
		return !r.ephemeral() && !r.replaced() && !m.awaitsExcuse(r) && !r.guest()
	}
	return true
}

// finalEntries returns the record of r with its leave or verdict, whose age is not updated.
func (r *row) finalEntries() []wire.Entry {
	return []wire.Entry{{Kind: wire.EntryRecord, Body: r.rec.Raw()}, *r.proof}
}

// Recall restores a Mark of the previous generation, unless it is too old, invalid, or about a known
// member. The votes of a verdict cannot be verified yet, since no other member is known. That is
// safe: if others consider the member alive, this node notifies it, and it refutes the verdict.
func (m *Machine) Recall(now time.Duration, k Mark) {
	list, err := wire.ParseEntries(k.Words)
	wellFormed := err == nil && len(list) == 2 && list[0].Kind == wire.EntryRecord
	if !wellFormed || k.At < now-rememberFor {
		return
	}
	rec, err := m.notary.Open(list[0].Body)
	if err != nil {
		m.stats.Unproved++
		return
	}
	inc, status, ok := m.parseEnd(rec, list[1])
	if !ok || m.rows[wire.Short(rec.ID)] != nil || !m.makeRoom(now, 1, rowSize+recordWeight(rec)+len(list[1].Body)) {
		return
	}
	r := m.add(rec, nil, k.At)
	m.set(r, rec, inc, status, keep(list[1].Kind, list[1].Body), min(k.At, now))
	r.unlisted = true
}

// parseEnd parses the leave or verdict of a Mark, and reports whether it belongs to rec.
func (m *Machine) parseEnd(rec *wire.Record, e wire.Entry) (inc uint32, status wire.Status, ok bool) {
	switch e.Kind {
	case wire.EntryClaim:
		c, err := wire.ParseClaim(e.Body)
		return c.Incarnation, wire.Left, err == nil && m.isLeaveOf(rec, &c)
	case wire.EntryVerdict:
		v, err := wire.ParseVerdict(e.Body)
		return v.Incarnation, wire.Dead, err == nil && isVerdictOn(rec, &v)
	}
	return 0, 0, false
}

func (m *Machine) isLeaveOf(rec *wire.Record, c *wire.Claim) bool {
	sameRecord := c.Short == wire.Short(rec.ID) && c.Generation == rec.Generation && c.Record == rec.Incarnation
	return sameRecord && c.Status == wire.Left && m.notary.Verify(rec.PublicKey(), c.Message(rec.ID), c.Signature)
}

func isVerdictOn(rec *wire.Record, v *wire.Verdict) bool {
	sameProcess := v.Short == wire.Short(rec.ID) && v.Generation == rec.Generation
	return sameProcess && v.Incarnation >= rec.Incarnation && v.Incarnation <= rec.Incarnation+maxUnseenRecords
}

// JoinedAt returns when this node saw the current generation of another member join.
func (m *Machine) JoinedAt(id node.ID) (at time.Duration, seen bool) {
	r := m.rowOf(id)
	if r == nil || r == m.self {
		return 0, false
	}
	return r.joined, r.joined != never
}
