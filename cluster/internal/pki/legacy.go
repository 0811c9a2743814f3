package pki

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"sync"

	"kith/cert"
	"kith/node"
	"kith/p2p"
)

// A legacy is the catalog of kith-crl/1. Members with only that version use one list of each CA, and
// replace it only by one with a higher number:
//
//	offer  for each CA: its id 32 · length 1 · the number of its list
//	item   the list (DER); its id is that of the CA
//
// This node requests their lists whatever the number, and so knows what each of them enforces.
type legacy struct {
	lists *Lists

	mu      sync.Mutex // protects members; never held while waiting
	members map[node.Ref]*oldMember
}

// An oldMember does not run version 2.
type oldMember struct {
	none bool                // it does not run version 1 either
	has  map[digest]*peerCRL // by CA
}

// A peerCRL describes the list that an old member uses.
type peerCRL struct {
	number  *big.Int
	entries int
	fetched bool // entries is up to date
}

// maxNumber is the size in bytes of the highest number of a list (RFC 5280).
const maxNumber = 20

// listForOld returns the list to offer in version 1, or nil, and whether it has all revocations. A
// complete list is better than one with a higher number, which would readmit nodes.
func listForOld(r *cert.Revocations) (best *cert.List, complete bool) {
	for _, l := range r.Lists {
		if !l.Plain || len(l.Raw) > maxList || l.Number.Sign() < 0 || l.Number.BitLen() > 8*maxNumber {
			continue
		}
		if r.Complete(l) {
			return l, true
		}
		best = cmp.Or(best, l)
	}
	return best, false
}

func (c *legacy) offer() (b []byte) {
	for _, is := range c.lists.now().issuers {
		if is.forOld == nil {
			continue
		}
		number := is.forOld.Number.Bytes()
		if entry := bytes.Join([][]byte{is.id[:], {byte(len(number))}, number}, nil); len(b)+len(entry) <= maxPart {
			b = append(b, entry...)
		}
	}
	return b
}

func parseNumbers(b []byte) (all []*item, err error) {
	const head = sha256.Size + 1
	for len(b) > 0 {
		if len(b) < head || int(b[head-1]) > min(maxNumber, len(b)-head) {
			return nil, errMalformedOffer
		}
		end := head + int(b[head-1])
		number := new(big.Int).SetBytes(b[head:end])
		all, b = append(all, &item{id: digest(b), number: number, empty: number.Sign() == 0}), b[end:]
	}
	return all, nil
}

// parse takes the first offer of a session for the list that the member had before if the number is the
// same, so that a long list is not sent in each session. Later offers follow a change.
func (c *legacy) parse(from node.Ref, offer []byte, first bool) ([]*item, error) {
	all, err := parseNumbers(offer)
	known := c.lists.now().known
	c.mu.Lock()
	defer c.mu.Unlock()
	before, now := c.members[from], &oldMember{has: make(map[digest]*peerCRL)}
	for _, it := range all {
		if !slices.Contains(known, it.id) {
			continue
		}
		h := &peerCRL{number: it.number}
		if before != nil && before.has[it.id] != nil && before.has[it.id].number.Cmp(it.number) == 0 {
			h = before.has[it.id]
			h.fetched = h.fetched && first
		}
		now.has[it.id] = h
	}
	c.members[from] = now
	return all, err
}

func (c *legacy) need(from node.Ref, it *item) need {
	if !slices.Contains(c.lists.now().known, it.id) {
		return unverified
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.members[from]; m != nil && m.has[it.id] != nil && m.has[it.id].fetched {
		return skip
	}
	return fetch
}

func (c *legacy) get(id digest) (digest, [][]byte) {
	for _, is := range c.lists.now().issuers {
		if is.id == id && is.forOld != nil {
			return is.forOld.Sum, [][]byte{is.forOld.Raw}
		}
	}
	return id, nil
}

func (c *legacy) use(from node.Ref, it *item, data []byte) (err error) {
	var list *cert.List
	if len(data) > 0 {
		if list, err = cert.ParseList(data); err != nil {
			return err
		}
		if list.Number.Cmp(it.number) < 0 {
			return fmt.Errorf("number %v, offered as %v", list.Number, it.number)
		}
		if err := c.lists.certs.AddLedger(cert.Ledger{Lists: []*cert.List{list}}); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.members[from] == nil { // Meet has been quicker than the gossip
		c.members[from] = &oldMember{has: make(map[digest]*peerCRL)}
	}
	switch m := c.members[from]; {
	case list != nil:
		m.has[it.id] = &peerCRL{list.Number, list.Len(), true}
	case m.has[it.id] != nil: // it has sent this list before
		m.has[it.id].fetched = true
	}
	return nil
}

// Meet notes which of the peers exchange no lists, and forgets those for which isMember is false.
func (x *Lists) Meet(peers []*p2p.Peer, isMember func(node.Ref) bool) {
	exchanges := func(c p2p.Cap) bool { return c.Name == revocationName && (c.Version == 1 || c.Version == 2) }
	connected := make(map[node.Ref]bool, len(peers))
	x.old.mu.Lock()
	defer x.old.mu.Unlock()
	for _, p := range peers {
		connected[p.Ref()] = true
		if !slices.ContainsFunc(p.Hello().Caps, exchanges) {
			x.old.members[p.Ref()] = &oldMember{none: true, has: make(map[digest]*peerCRL)}
		}
	}
	maps.DeleteFunc(x.old.members, func(ref node.Ref, _ *oldMember) bool { return !connected[ref] && !isMember(ref) })
}

// The reasons why a member cannot enforce a revocation.
var (
	ErrNoExchange = errors.New("it does not receive revocation lists")
	ErrOneList    = errors.New("it uses only one revocation list of each CA, and none that it accepts has all revocations")
)

func (c *legacy) unenforced(snap *crlSnapshot) (all []Gap) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ref, m := range c.members {
		switch {
		case !slices.ContainsFunc(snap.issuers, func(is issuer) bool { return !m.enforces(is, slices.Contains(snap.trusted, is.id)) }):
		case m.none:
			all = append(all, Gap{ref, ErrNoExchange})
		default:
			all = append(all, Gap{ref, ErrOneList})
		}
	}
	return all
}

// enforces reports whether the member has all revocations of a CA, or accepts the list that has them.
// It accepts only lists of the CAs in its configuration, which is assumed to be like that of this node.
func (m *oldMember) enforces(is issuer, configured bool) bool {
	h := m.has[is.id]
	switch {
	case is.Count == 0:
		return true
	case h == nil:
		return !m.none && configured && is.complete
	case is.forOld != nil && is.forOld.Number.Cmp(h.number) > 0:
		return is.complete
	}
	return h.entries >= is.Count // its list is among those of this node
}
