package v5

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"
	"net/netip"
	"time"

	"kith/crypto"
	"kith/discover/internal/table"
	"kith/node"
)

const (
	// maxChallenges limits the unanswered challenges, of about 400 bytes each. The least recently
	// used one is evicted.
	maxChallenges = 4096
	// challengeTimeout is how long a challenge can be answered. An endpoint gets the same challenge for that long, so
	// one forged packet a second can prevent the first handshake between two nodes.
	challengeTimeout = time.Second
)

var (
	errNoRecord     = errors.New("handshake without the required record")
	errOtherRecord  = errors.New("handshake with the record of another node")
	errBadSignature = errors.New("handshake with an invalid signature")
	errBadMessage   = errors.New("handshake with a message that cannot be decrypted")
)

// A pendingChallenge is a challenge that was not answered yet. Until then it is also the response
// to all further packets of the endpoint that we cannot decrypt.
type pendingChallenge struct {
	header [MinPacket]byte
	record *node.Record // the node's record, if we have it
	until  time.Time
}

// A keyring contains the sessions with other nodes, and performs the handshakes.
type keyring struct {
	key        *crypto.PrivateKey
	id         node.ID
	mask       *mask // of the packets that we receive
	sessions   *cache[session]
	challenges *cache[pendingChallenge]
}

func newKeyring(key *crypto.PrivateKey) *keyring {
	id := node.V4ID(key.Public())
	return &keyring{key: key, id: id, mask: newMask(id), sessions: newCache[session](maxSessions), challenges: newCache[pendingChallenge](maxChallenges)}
}

// hasConfirmedKeys reports whether there are session keys that the node should have too.
func (r *keyring) hasConfirmedKeys(e Endpoint) bool {
	s := r.sessions.get(e)
	return s != nil && !s.unconfirmed
}

// seal appends an ordinary packet with an encrypted message, or returns false if there are no
// session keys.
func (r *keyring) seal(dst []byte, to Endpoint, plain []byte) (packet []byte, nonce Nonce, ok bool) {
	if s := r.sessions.get(to); s != nil {
		if nonce, ok = s.keys[0].nonce(); ok {
			start := len(dst)
			dst = appendOrdinary(dst, randomIV(), nonce, r.id)
			return finish(dst, start, s.to, s.keys[0].write, plain), nonce, true
		}
		r.sessions.remove(to)
	}
	return dst, nonce, false
}

// appendRandom appends a packet that cannot be decrypted, to request a challenge.
func (r *keyring) appendRandom(dst []byte, to Endpoint) (packet []byte, nonce Nonce) {
	var randomPacket [28]byte // as long as a short message
	_, _ = rand.Read(randomPacket[:])
	start, nonce := len(dst), randomNonce()
	dst = appendOrdinary(dst, randomIV(), nonce, r.id)
	finish(dst, start, newMask(to.ID), nil, nil)
	return append(dst, randomPacket[:]...), nonce
}

// expireUnconfirmed records that the node has not used the keys of our last handshake in time. They
// may still be valid, but those of the next handshake take precedence.
func (r *keyring) expireUnconfirmed(e Endpoint) {
	if s := r.sessions.get(e); s != nil {
		s.unconfirmed = false
	}
}

// answerChallenge appends the handshake that answers a challenge, with an encrypted message, and
// our record unless the node has it.
func (r *keyring) answerChallenge(dst []byte, to *table.Contact, ephemeral *crypto.PrivateKey, h header, self *node.Record, plain []byte) (packet []byte, nonce Nonce) {
	p, secret := newProof(r.key, ephemeral, to.Key, h)
	if h.seq() < self.Seq() {
		p.record, _ = self.AppendRLP(nil) // cannot fail, because our record is signed
	}
	k := newKeys(secret.recipient, secret.initiator)
	nonce, _ = k.nonce()
	s := r.session(to)
	s.offer(k)
	start := len(dst)
	dst = appendHandshake(dst, randomIV(), nonce, r.id, &p)
	return finish(dst, start, s.to, k.write, plain), nonce
}

func (r *keyring) session(with *table.Contact) *session {
	s := r.sessions.use(Endpoint{with.ID, with.Addr})
	if s.to == nil {
		s.to = newMask(with.ID)
	}
	known := s.peer.Record
	s.peer = *with
	s.peer.Learn(known)
	return s
}

// challenge appends the pending challenge for an endpoint, or a new one with the nonce of the
// packet that we cannot decrypt.
func (r *keyring) challenge(dst []byte, now time.Time, to Endpoint, nonce Nonce, known *node.Record) []byte {
	d := r.challenges.get(to)
	if d == nil || !now.Before(d.until) {
		var idNonce [16]byte
		_, _ = rand.Read(idNonce[:])
		seq := uint64(0)
		if known != nil {
			seq = known.Seq()
		}
		d = r.challenges.use(to)
		d.record, d.until = known, now.Add(challengeTimeout)
		appendChallenge(d.header[:0], randomIV(), nonce, idNonce, seq)
	}
	start := len(dst)
	return finish(append(dst, d.header[:]...), start, newMask(to.ID), nil, nil)
}

func (r *keyring) read(dst []byte, from Endpoint, h header, sealed []byte) (*table.Contact, []byte, error) {
	if r.sessions.get(from) == nil {
		return nil, nil, errUnproven
	}
	s := r.sessions.use(from)
	plain, err := s.open(dst, h, sealed)
	return &s.peer, plain, err
}

func (r *keyring) challenged(now time.Time, e Endpoint) bool {
	d := r.challenges.get(e)
	return d != nil && now.Before(d.until)
}

// acceptHandshake verifies the response to our challenge and decrypts its message into dst. The
// returned Contact has the newest known record.
func (r *keyring) acceptHandshake(dst []byte, from Endpoint, h header, sealed []byte, decode func([]byte) (*node.Record, error)) (peer *table.Contact, plain []byte, err error) {
	d := *r.challenges.get(from)
	r.challenges.remove(from) // so that each challenge causes only one signature verification
	record, err := newest(d.record, from.ID, h.auth()[recordAt:], decode)
	if err != nil {
		return nil, nil, err
	}
	k, err := r.verifyHandshake(d.header[:], record.Key(), h)
	if err != nil {
		return nil, nil, err
	}
	if plain, err = k.read.Open(dst[:0], h[nonceAt:sizeAt], sealed, h); err != nil {
		return nil, nil, errBadMessage
	}
	k.received.take(h.nonce())
	c, ok := table.FromRecord(record, func(a netip.AddrPort) bool { return a == from.Addr })
	if !ok { // the record does not contain the present address
		c = table.Contact{ID: from.ID, Key: record.Key(), Addr: from.Addr, Record: record}
	}
	s := r.session(&c)
	s.accept(k)
	return &s.peer, plain, nil
}

// verifyHandshake checks that the owner of a key has signed the challenge.
func (r *keyring) verifyHandshake(challenge []byte, peer *crypto.PublicKey, h header) (*keys, error) {
	auth := h.auth()
	short := [33]byte(auth[ephemeralAt:recordAt])
	if !peer.Verify(proofDigest(challenge, short, r.id), auth[signatureAt:ephemeralAt]) {
		return nil, errBadSignature
	}
	ephemeral, err := crypto.ParsePublicKey(short[:])
	if err != nil {
		return nil, err
	}
	s := derive(r.key.AgreePoint(ephemeral), challenge, node.V4ID(peer), r.id)
	return newKeys(s.initiator, s.recipient), nil
}

// newest returns the newer record of a node: known, which may be nil, or the encoded received one,
// which may be empty.
func newest(known *node.Record, id node.ID, received []byte, decode func([]byte) (*node.Record, error)) (*node.Record, error) {
	if len(received) == 0 {
		if known == nil {
			return nil, errNoRecord
		}
		return known, nil
	}
	record, err := decode(received)
	if err != nil {
		return nil, err
	}
	if node.V4ID(record.Key()) != id {
		return nil, errOtherRecord
	}
	if known != nil && known.Seq() > record.Seq() {
		return known, nil
	}
	return record, nil
}

func randomIV() (iv [16]byte) {
	_, _ = rand.Read(iv[:]) // never fails
	return iv
}

// maxSessions limits the sessions, of 3 KB each, or 5 KB with the keys of two handshakes. If the
// least recently used one is evicted, the next packet starts a new handshake.
const maxSessions = 1024

// A session contains the keys that two nodes have agreed on.
type session struct {
	peer            table.Contact
	recordRequested bool
	// keys are those of the last two handshakes. The first pair encrypts, and either may decrypt.
	// If both nodes start a handshake at the same time, they may disagree about which one is the
	// last.
	keys [2]*keys
	// unconfirmed means that the first keys belong to a challenge that we have answered, and that
	// the node has not used them yet.
	unconfirmed bool
	to          *mask
}

// A keys contains the keys of one handshake.
type keys struct {
	read, write cipher.AEAD
	sent        uint32 // number of packets sent
	received    window
}

func newKeys(read, write [16]byte) *keys { return &keys{read: aead(read), write: aead(write)} }

// offer adds the keys of a challenge that we have answered.
func (s *session) offer(k *keys) {
	s.keys = [2]*keys{k, s.keys[0]}
	s.unconfirmed = true
}

// accept adds the keys with which the node has answered our challenge. If our own handshake is
// still unconfirmed, its keys stay first: the node processes our handshake after it has sent its
// own, and some implementations keep only the keys of the last one.
func (s *session) accept(k *keys) {
	if s.unconfirmed {
		s.keys[1] = k
		return
	}
	s.keys = [2]*keys{k, s.keys[0]}
}

// open decrypts a message into dst, or returns errUnproven if no key fits.
func (s *session) open(dst []byte, h header, sealed []byte) (plain []byte, err error) {
	for i, k := range s.keys {
		if k == nil {
			continue
		}
		if plain, err = k.read.Open(dst[:0], h[nonceAt:sizeAt], sealed, h); err != nil {
			continue
		}
		if !k.received.take(h.nonce()) {
			return nil, errRepeated
		}
		s.keys[0], s.keys[i] = k, s.keys[0]
		s.unconfirmed = false
		return plain, nil
	}
	return nil, errUnproven
}

// nonce returns the nonce of the next packet: a counter and random bytes, as the specification
// requires. The keys cannot be used after the counter has reached its maximum.
func (k *keys) nonce() (n Nonce, ok bool) {
	if k.sent == math.MaxUint32 {
		return n, false
	}
	k.sent++
	n = randomNonce()
	binary.BigEndian.PutUint32(n[:], k.sent)
	return n, true
}

func randomNonce() (n Nonce) {
	_, _ = rand.Read(n[:]) // never fails
	return n
}

// windowSize is how far packets may be out of order. Implementations that send from several threads
// can reorder many packets.
const windowSize = 1024

// A window detects replayed packets if their nonces start with a counter, as in most
// implementations; with random nonces it cannot. It accepts each number once, and none that is
// windowSize or more behind the newest.
type window struct {
	nonceStyle nonceStyle
	newest     uint32
	seen       [windowSize / 64]uint64 // a bit for each number, modulo windowSize
}

// A nonceStyle is how a node creates its nonces.
type nonceStyle byte

const (
	unknown nonceStyle = iota // no packet has arrived
	guessed                   // one packet has arrived
	numbered
	random
)

// take reports whether a packet is new, and marks it as received.
func (w *window) take(n Nonce) bool {
	number := binary.BigEndian.Uint32(n[:])
	ahead := int32(number - w.newest)
	switch {
	case w.nonceStyle == unknown:
		w.nonceStyle, w.newest, ahead = guessed, number, 0
	case w.nonceStyle == guessed && (ahead >= windowSize || ahead <= -windowSize):
		w.nonceStyle = random
	case w.nonceStyle == guessed && ahead != 0:
		w.nonceStyle = numbered
	}
	switch {
	case w.nonceStyle == random:
		return true
	case ahead <= -windowSize:
		return false
	case ahead >= windowSize:
		w.newest, w.seen = number, [len(w.seen)]uint64{}
	}
	for ahead > 0 && w.newest != number {
		w.newest++
		*w.place(w.newest) &^= 1 << (w.newest % 64)
	}
	place := w.place(number)
	if *place>>(number%64)&1 == 1 {
		return false
	}
	*place |= 1 << (number % 64)
	return true
}

func (w *window) place(number uint32) *uint64 { return &w.seen[number%windowSize/64] }

// A secret contains the two keys of a handshake.
type secret struct{ initiator, recipient [16]byte }

// derive returns the keys from the shared secret, the unmasked challenge and the IDs of both nodes.
func derive(shared [33]byte, challenge []byte, initiator, recipient node.ID) (s secret) {
	const text = "discovery v5 key agreement"
	info := make([]byte, 0, len(text)+len(initiator)+len(recipient))
	info = append(info, text...)
	info = append(info, initiator[:]...)
	info = append(info, recipient[:]...)
	keys, err := hkdf.Key(sha256.New, shared[:], challenge, string(info), len(s.initiator)+len(s.recipient))
	if err != nil {
		panic(err) // only for a longer output
	}
	copy(s.initiator[:], keys)
	copy(s.recipient[:], keys[len(s.initiator):])
	return s
}

// proofDigest returns what the initiator signs to prove its ID.
func proofDigest(challenge []byte, ephemeral [33]byte, to node.ID) [32]byte {
	h := sha256.New()
	h.Write([]byte("discovery v5 identity proof"))
	h.Write(challenge)
	h.Write(ephemeral[:])
	h.Write(to[:])
	return [32]byte(h.Sum(nil))
}

// newProof answers a challenge of the node with the key to. It returns the proof and the resulting
// keys.
func newProof(key, ephemeral *crypto.PrivateKey, to *crypto.PublicKey, challenge []byte) (p proof, s secret) {
	p.ephemeral = ephemeral.Public().Compressed()
	from, id := node.V4ID(key.Public()), node.V4ID(to)
	sig := key.Sign(proofDigest(challenge, p.ephemeral, id))
	copy(p.signature[:], sig[:])
	return p, derive(ephemeral.AgreePoint(to), challenge, from, id)
}

func aead(key [16]byte) cipher.AEAD {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic(err) // for keys of other sizes
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // cannot happen with AES
	}
	return gcm
}

// An Endpoint is a node at an address. A node that moves needs a new session.
type Endpoint struct {
	ID   node.ID
	Addr netip.AddrPort
}

func endpoint(c *table.Contact) Endpoint { return Endpoint{c.ID, c.Addr} }

// A cache contains the values of the max most recently used endpoints (LRU).
type cache[V any] struct {
	max int
	at  map[Endpoint]*entry[V]
	// ring is the head of a circular list of the entries. Its next entry was used last, its
	// previous one longest ago.
	ring entry[V]
}

type entry[V any] struct {
	key            Endpoint
	value          V
	previous, next *entry[V]
}

func newCache[V any](most int) *cache[V] {
	c := &cache[V]{max: most, at: make(map[Endpoint]*entry[V])}
	c.ring.previous, c.ring.next = &c.ring, &c.ring
	return c
}

// get returns the value for key, or nil. It does not count as a use.
func (c *cache[V]) get(key Endpoint) *V {
	e := c.at[key]
	if e == nil {
		return nil
	}
	return &e.value
}

// use returns the value for key, which is zero if it is new, and marks it as used. It may evict the
// least recently used value.
func (c *cache[V]) use(key Endpoint) *V {
	e := c.at[key]
	if e == nil {
		if len(c.at) >= c.max {
			c.remove(c.ring.previous.key)
		}
		e = &entry[V]{key: key}
		c.at[key] = e
	} else {
		e.unlink()
	}
	e.previous, e.next = &c.ring, c.ring.next
	e.previous.next, e.next.previous = e, e
	return &e.value
}

func (c *cache[V]) remove(key Endpoint) {
	if e := c.at[key]; e != nil {
		e.unlink()
		delete(c.at, key)
	}
}

func (e *entry[V]) unlink() { e.previous.next, e.next.previous = e.next, e.previous }
