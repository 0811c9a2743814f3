package pki

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/big"
	"os"
	"slices"
	"sync"
	"time"

	"kith/cert"
	"kith/internal/atomicfile"
	"kith/p2p"
)

// Members forward new revocation lists to each other, so that it is enough to copy one to any
// member. They use a protocol of their own. At the beginning of a session and after each change,
// each side offers the numbers of its lists. The side with an older list requests the newer one, and
// uses it if an authority of the node has signed it.
const (
	revocationName = "kith-crl"

	codeOffer   = 0 // for each list: authority 32 · length 1 · number
	codeRequest = 1 // authority 32
	codePart    = 2 // the next bytes of the requested list (DER); an empty part ends it

	// maxPart is the size of the parts in which a list is sent.
	maxPart = 32 << 10
	// maxList limits a list to about 400,000 certificates.
	maxList = 16 << 20
	// requestInterval is how long a member may take to send a list before another one is asked too.
	requestInterval = 2 * time.Second
)

// Protocol returns the protocol with which members exchange revocation lists.
func (x *Exchange) Protocol() p2p.Protocol {
	return p2p.Protocol{
		Name: revocationName, Version: 1, Length: 3, MaxMessage: maxPart,
		Run: func(peer *p2p.Peer, rw p2p.MsgReadWriter) error { return x.run(peer.Log(), rw) },
	}
}

// An authorityID is the SHA-256 of the subject and the public key of an authority (both DER).
type authorityID [sha256.Size]byte

func identify(ca *x509.Certificate) authorityID {
	return sha256.Sum256(slices.Concat(ca.RawSubject, ca.RawSubjectPublicKeyInfo))
}

// An Exchange offers, requests and keeps the revocation lists of one run.
type Exchange struct {
	files *cert.Files
	path  string // of the file that keeps the lists for the next run
	log   *slog.Logger
	wake  chan struct{} // wakes loop; has room for one

	mu        sync.Mutex // protects the fields below and those of the peers; never held while waiting
	peers     map[*listPeer]bool
	requested time.Time // when a list was last requested; zero if the answer has arrived
}

// A listPeer is a member that runs the protocol.
type listPeer struct {
	rw      p2p.MsgReadWriter
	senders sync.WaitGroup
	sent    map[authorityID]*x509.RevocationList // used by the sender only

	liar   bool                     // it has sent something invalid: only its requests are read
	offers map[authorityID]*big.Int // not requested yet
	wanted *big.Int                 // the number of the requested list; nil if none is
	list   []byte                   // what has arrived of it

	// What is to be sent.
	sending bool // a sender is running
	offer   bool
	request *authorityID
	answer  *authorityID
}

// NewExchange returns an Exchange that keeps the lists in the file at path.
func NewExchange(files *cert.Files, path string, log *slog.Logger) *Exchange {
	return &Exchange{files: files, path: path, log: log, wake: make(chan struct{}, 1), peers: make(map[*listPeer]bool)}
}

// Loop keeps and offers new lists, and requests those of other members.
func (x *Exchange) Loop(ctx context.Context) {
	var last []*x509.RevocationList
	for {
		changed := x.files.Changed()
		trust := x.files.Current().Trust
		if lists := trust.Lists(); !slices.EqualFunc(lists, last, sameList) {
			last = lists
			x.keep(lists)
			x.offerAll()
		}
		next := time.NewTimer(x.requestNewer(trust))
		select {
		case <-changed:
		case <-x.wake:
		case <-next.C:
		case <-ctx.Done():
			next.Stop()
			return
		}
		next.Stop()
	}
}

func sameList(a, b *x509.RevocationList) bool { return bytes.Equal(a.Raw, b.Raw) }

// Restore uses the lists that the last run has kept, so that an older file cannot readmit a node.
func (x *Exchange) Restore(ctx context.Context) {
	data, err := os.ReadFile(x.path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var lists []*x509.RevocationList
	if err == nil {
		lists, err = cert.DecodeCRLs(data)
	}
	if err != nil {
		x.log.Warn("cannot read the revocation lists of the last run", "file", x.path, "err", err)
		return
	}
	if err := x.files.AddLists(ctx, lists...); err != nil {
		x.log.Info("revocation list of the last run ignored", "file", x.path, "err", err)
	}
}

// keep writes the lists for the next run. Lists without entries are not needed.
func (x *Exchange) keep(lists []*x509.RevocationList) {
	var data []byte
	for _, list := range lists {
		if len(list.RevokedCertificateEntries) > 0 {
			data = append(data, cert.EncodeCRL(list)...)
		}
	}
	if old, err := os.ReadFile(x.path); len(data) == 0 || err == nil && bytes.Equal(old, data) {
		return
	}
	if err := atomicfile.Write(x.path, data, 0o644); err != nil {
		x.log.Warn("cannot keep the revocation list for the next start; set StateFile to a path that can be written", "file", x.path, "err", err)
	}
}

func (x *Exchange) offerAll() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for p := range x.peers {
		p.offer = true
		x.sendLocked(p)
	}
}

// requestNewer requests one list that is newer than ours, and returns when to call it again. It
// asks one member at a time, so that a long list does not arrive many times.
func (x *Exchange) requestNewer(trust *cert.Trust) time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	for p := range x.peers {
		for _, ca := range trust.Authorities() {
			id, list := identify(ca), trust.List(ca)
			number := p.offers[id]
			if number == nil || p.wanted != nil || list != nil && numberOf(list).Cmp(number) >= 0 {
				continue
			}
			if wait := requestInterval - time.Since(x.requested); wait > 0 {
				return wait
			}
			delete(p.offers, id)
			p.wanted, p.list, p.request, x.requested = number, nil, &id, time.Now()
			x.sendLocked(p)
			return requestInterval
		}
	}
	return time.Hour
}

func numberOf(list *x509.RevocationList) *big.Int { return cmp.Or(list.Number, new(big.Int)) }

// run reads the messages of one peer. A breach does not end it, because the other protocols of the
// session are not concerned.
func (x *Exchange) run(log *slog.Logger, rw p2p.MsgReadWriter) error {
	p := &listPeer{rw: rw, sent: make(map[authorityID]*x509.RevocationList), offer: true}
	x.mu.Lock()
	x.peers[p] = true
	x.sendLocked(p)
	x.mu.Unlock()
	defer p.senders.Wait()
	for {
		m, err := rw.ReadMsg()
		if err != nil {
			x.forget(p)
			return err
		}
		if err := x.receive(p, m); err != nil && x.distrust(p) {
			log.Warn("a member sent an invalid revocation list; its lists are ignored", "err", err)
		}
	}
}

func (x *Exchange) forget(p *listPeer) {
	x.distrust(p)
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.peers, p)
}

// distrust ignores the lists of a peer, and reports whether it did not do so before. If the peer has
// been asked for a list, another one is asked now.
func (x *Exchange) distrust(p *listPeer) (first bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	first = !p.liar
	p.liar, p.offers, p.list = true, nil, nil
	if p.wanted != nil {
		p.wanted, x.requested = nil, time.Time{}
		x.wakeLoop()
	}
	return first
}

func (x *Exchange) wakeLoop() {
	select {
	case x.wake <- struct{}{}:
	default: // loop has not seen the last signal yet
	}
}

func (x *Exchange) receive(p *listPeer, m p2p.Msg) error {
	switch m.Code {
	case codeOffer:
		return x.receiveOffer(p, m.Payload)
	case codeRequest:
		return x.receiveRequest(p, m.Payload)
	case codePart:
		return x.receivePart(p, m.Payload)
	}
	return nil
}

func (x *Exchange) receiveOffer(p *listPeer, payload []byte) error {
	offers, err := parseOffers(payload)
	x.mu.Lock()
	defer x.mu.Unlock()
	if p.liar {
		return nil
	}
	p.offers = offers
	x.wakeLoop()
	return err
}

func (x *Exchange) receiveRequest(p *listPeer, payload []byte) error {
	if len(payload) != len(authorityID{}) {
		return fmt.Errorf("request of %d bytes", len(payload))
	}
	id := authorityID(payload)
	x.mu.Lock()
	defer x.mu.Unlock()
	p.answer = &id
	x.sendLocked(p)
	return nil
}

// receivePart uses a list when it is complete.
func (x *Exchange) receivePart(p *listPeer, part []byte) error {
	x.mu.Lock()
	if p.liar {
		x.mu.Unlock()
		return nil
	}
	wanted := p.wanted
	if wanted != nil {
		p.list = append(p.list, part...)
	}
	der := p.list
	x.mu.Unlock()
	switch {
	case wanted == nil:
		return errors.New("a list that was not requested")
	case len(der) > maxList:
		return fmt.Errorf("more than %d bytes", maxList)
	case len(part) > 0:
		return nil
	}
	if err := x.use(der, wanted); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	p.wanted, p.list, x.requested = nil, nil, time.Time{}
	x.wakeLoop()
	return nil
}

func (x *Exchange) use(der []byte, wanted *big.Int) error {
	if len(der) == 0 { // the peer does not have that list any more
		return nil
	}
	list, err := x509.ParseRevocationList(der)
	if err != nil {
		return err
	}
	if numberOf(list).Cmp(wanted) < 0 {
		return fmt.Errorf("number %v, offered as %v", list.Number, wanted)
	}
	err = x.files.AddLists(context.Background(), list) // the watcher of the files answers at once
	if errors.Is(err, cert.ErrClosed) {
		return nil
	}
	return err
}

// sendLocked starts a sender for what is to be sent to p. Because a sender may have to wait, run
// does not send itself: two members that send long lists to each other would wait forever.
func (x *Exchange) sendLocked(p *listPeer) {
	if !p.sending && x.peers[p] {
		p.sending = true
		p.senders.Go(func() { x.send(p) })
	}
}

func (x *Exchange) send(p *listPeer) {
	for {
		x.mu.Lock()
		offer, request, answer := p.offer, p.request, p.answer
		p.offer, p.request, p.answer = false, nil, nil
		if !offer && request == nil && answer == nil {
			p.sending = false
			x.mu.Unlock()
			return
		}
		x.mu.Unlock()
		trust := x.files.Current().Trust
		var err error
		if offer {
			err = p.rw.WriteMsg(p2p.Msg{Code: codeOffer, Payload: encodeOffers(trust)})
		}
		if request != nil && err == nil {
			err = p.rw.WriteMsg(p2p.Msg{Code: codeRequest, Payload: request[:]})
		}
		if answer != nil && err == nil {
			err = p.sendList(trust, *answer)
		}
		if err != nil {
			return // run ends too
		}
	}
}

// sendList sends a list only once, so that a peer cannot request it forever.
func (p *listPeer) sendList(trust *cert.Trust, id authorityID) error {
	for _, ca := range trust.Authorities() {
		list := trust.List(ca)
		if list == nil || identify(ca) != id || p.sent[id] == list {
			continue
		}
		p.sent[id] = list
		for part := range slices.Chunk(list.Raw, maxPart) {
			if err := p.rw.WriteMsg(p2p.Msg{Code: codePart, Payload: part}); err != nil {
				return err
			}
		}
	}
	return p.rw.WriteMsg(p2p.Msg{Code: codePart})
}

// encodeOffers lists the revocation lists that a peer can request.
func encodeOffers(trust *cert.Trust) []byte {
	var b []byte
	for _, ca := range trust.Authorities() {
		list := trust.List(ca)
		if list == nil || len(list.Raw) > maxList {
			continue
		}
		id, number := identify(ca), numberOf(list).Bytes()
		if entry := slices.Concat(id[:], []byte{byte(len(number))}, number); len(number) <= maxNumber && len(b)+len(entry) <= maxPart {
			b = append(b, entry...)
		}
	}
	return b
}

// maxNumber is the size in bytes of the highest number of a list (RFC 5280).
const maxNumber = 20

func parseOffers(b []byte) (map[authorityID]*big.Int, error) {
	offers := make(map[authorityID]*big.Int)
	for len(b) > 0 {
		const head = len(authorityID{}) + 1
		if len(b) < head || int(b[head-1]) > min(maxNumber, len(b)-head) {
			return nil, errors.New("malformed offer")
		}
		end := head + int(b[head-1])
		offers[authorityID(b)] = new(big.Int).SetBytes(b[head:end])
		b = b[end:]
	}
	return offers, nil
}
