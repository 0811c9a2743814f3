package wire

// NumBuckets is the number of buckets of a table, each with its own hash.
const NumBuckets = 64

// Buckets are the hashes of the buckets of a table, 8 bytes each.
type Buckets [NumBuckets]uint64

// Append appends the payload to b.
func (m *Buckets) Append(b []byte) []byte {
	for _, h := range m {
		b = be.AppendUint64(b, h)
	}
	return b
}

// ParseBuckets parses the result of Append.
func ParseBuckets(b []byte) (m Buckets, err error) {
	c := newParser(b)
	for i := range m {
		m[i] = c.Uint64()
	}
	return m, c.done("buckets")
}

// A Digest identifies the latest news of one member.
//
//	8 bytes  short
//	8 bytes  generation
//	4 bytes  incarnation << 2 | status - 1
type Digest struct {
	Short       uint64
	Generation  uint64
	Incarnation uint32
	Status      Status
}

const digestSize = 20

// MaxDigests is the largest number of digests that fit into a message.
const MaxDigests = (MaxMessage - 10) / digestSize

func (d *Digest) append(b []byte) []byte {
	b = be.AppendUint64(be.AppendUint64(b, d.Short), d.Generation)
	return be.AppendUint32(b, d.Incarnation<<2|uint32(d.Status-1))
}

func appendDigests(b []byte, list []Digest) []byte {
	b = be.AppendUint16(b, uint16(len(list)))
	for i := range list {
		b = list[i].append(b)
	}
	return b
}

// Digests has the digests of all living members in some buckets.
//
//	8 bytes  a bit for each bucket
//	2 bytes  count
//	digests
type Digests struct {
	Parts uint64
	Rows  []Digest
}

// Append appends the payload to b.
func (m *Digests) Append(b []byte) []byte {
	return appendDigests(be.AppendUint64(b, m.Parts), m.Rows)
}

// ParseDigests parses the result of Append.
func ParseDigests(b []byte) (m Digests, err error) {
	c := newParser(b)
	m = Digests{c.Uint64(), c.digests()}
	return m, c.done("digests")
}

// A Want requests the latest news of some members, with certificates for those in New, which the
// sender does not know.
//
//	2 bytes  count
//	8 bytes  short of each. If New is not empty, 0 separates Rows from New
type Want struct{ Rows, New []uint64 }

// Len returns the number of members.
func (m *Want) Len() int { return len(m.Rows) + len(m.New) }

// Append appends the payload to b.
func (m *Want) Append(b []byte) []byte {
	if len(m.New) == 0 {
		return appendShorts(be.AppendUint16(b, uint16(len(m.Rows))), m.Rows)
	}
	b = appendShorts(be.AppendUint16(b, uint16(m.Len()+1)), m.Rows)
	return appendShorts(be.AppendUint64(b, 0), m.New)
}

// ParseWant parses the result of Append.
func ParseWant(b []byte) (Want, error) {
	c := newParser(b)
	m := c.want()
	return m, c.done("want")
}

// A Delta has the differences between two tables. It answers digests, and its receiver answers with
// a second, final one.
//
//	1 byte   flags: 1 final
//	want     as in a Want
//	dead     2 bytes count · digests of members that have been dead for more than 10 s
//	entries
type Delta struct {
	Final   bool
	Wants   Want
	Dead    []Digest
	Entries []Entry
}

// Append appends the payload to b.
func (m *Delta) Append(b []byte) []byte {
	b = appendDigests(m.Wants.Append(append(b, flagByte(m.Final))), m.Dead)
	return AppendEntries(b, m.Entries)
}

// ParseDelta parses the result of Append. The entries share memory with b.
func ParseDelta(b []byte) (m Delta, err error) {
	c := newParser(b)
	m = Delta{Final: c.Uint8()&1 != 0, Wants: c.want(), Dead: c.digests()}
	if err = c.done("delta"); err != nil {
		return m, err
	}
	m.Entries, err = ParseEntries(c.Rest())
	return m, err
}

// A Join requests the whole table. Its entries are the sender's record and latest claim, if any.
//
//	8 bytes  root of the sender's table
//	4 bytes  number of living members in it
//	entries
type Join struct {
	Root    uint64
	Count   uint32
	Entries []Entry
}

// Append appends the payload to b.
func (m *Join) Append(b []byte) []byte {
	return AppendEntries(be.AppendUint32(be.AppendUint64(b, m.Root), m.Count), m.Entries)
}

// ParseJoin parses the result of Append. The entries share memory with b.
func ParseJoin(b []byte) (m Join, err error) {
	c := newParser(b)
	m = Join{Root: c.Uint64(), Count: c.Uint32()}
	if err = c.done("join"); err != nil {
		return m, err
	}
	m.Entries, err = ParseEntries(c.Rest())
	return m, err
}

// A Table has some of the living members of a table.
//
//	1 byte   flags: 1 last
//	entries
type Table struct {
	Last    bool
	Entries []Entry
}

// Append appends the payload to b.
func (m *Table) Append(b []byte) []byte {
	return AppendEntries(append(b, flagByte(m.Last)), m.Entries)
}

// ParseTable parses the result of Append. The entries share memory with b.
func ParseTable(b []byte) (m Table, err error) {
	c := newParser(b)
	m.Last = c.Uint8()&1 != 0
	if err = c.done("table"); err != nil {
		return m, err
	}
	m.Entries, err = ParseEntries(c.Rest())
	return m, err
}
