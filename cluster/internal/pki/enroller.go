package pki

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/gossip"
	"kith/internal/deadline"
)

// A Desk is the part of a signer that deals with machines without a valid certificate. It implements
// invite.Issuer: a book decides, and the Desk writes the result to the disk before it answers. Set the fields
// and call Init. Then all methods are safe for concurrent use.
type Desk struct {
	Issued *Issued
	// Spare is the path of the journal for a signer that cannot write to Issued.Source. Empty means none.
	Spare string
	// RenewExpired is how long after its expiry a certificate is still extended.
	RenewExpired time.Duration
	// Members returns the members of the cluster.
	Members func() []gossip.Member
	// Announce publishes that this signer answers joins. It is called repeatedly.
	Announce func()

	book *book // protected by Issued.mu

	// These are protected by Issued.turn.
	readOnly  error  // why the last call of lock has no lock
	spareRead digest // the CA for which Spare has been read
	revived   signatures
}

// Init prepares the Desk, without I/O. The caller then runs Loop.
func (d *Desk) Init() {
	d.book, d.revived = newBook(d.Issued.Lists.certs.Current().ID, time.Now()), make(signatures)
}

// ask calls f with the current book. f must not wait.
func ask[T any](d *Desk, f func(b *book) T) T {
	trust, members := d.Issued.Lists.certs.Current().Trust, d.Members()
	d.Issued.mu.Lock()
	defer d.Issued.mu.Unlock()
	d.book.update(d.Issued.registry, trust, members)
	return f(d.book)
}

// change calls f when the book knows all files, and no other goroutine or process can write to them.
func (d *Desk) change(f func(ca *cert.CA) error) error {
	defer d.Issued.takeTurn()()
	unlock, err := d.lock()
	if err != nil {
		return err
	}
	defer unlock()
	ca := d.Issued.CA()
	if err := d.collect(ca); err != nil {
		return err
	}
	return f(ca)
}

// refresh lets the book know all files.
func (d *Desk) refresh() error {
	defer d.Issued.takeTurn()()
	return d.collect(d.Issued.CA())
}

// Issue implements invite.Issuer.
func (d *Desk) Issue(r *invite.Request, now time.Time) (c *x509.Certificate, err error) {
	if r.Expired != nil {
		return d.revive(r.Expired[0], now)
	}
	if err := d.refresh(); err != nil {
		return nil, err
	}
	if d.lookUp(r.Invitation) == nil { // anyone can send this, so it takes no lock
		return nil, invite.RefuseUnknown()
	}
	err = d.change(func(ca *cert.CA) (err error) {
		c, err = d.admit(ca, r, now)
		return err
	})
	return c, err
}

func (d *Desk) lookUp(key invite.Key) *dossier {
	return ask(d, func(b *book) *dossier { return b.lookUp(key) })
}

func (d *Desk) admit(ca *cert.CA, r *invite.Request, now time.Time) (*x509.Certificate, error) {
	found := d.lookUp(r.Invitation)
	if found == nil {
		return nil, invite.RefuseUnknown()
	}
	journal, err := d.journalFor(ca, found)
	if err != nil {
		return nil, err
	}
	var v verdict
	refusal := ask(d, func(b *book) (refusal *invite.Refusal) {
		v, refusal = b.admit(found, r.Node, r.Name, now)
		return refusal
	})
	if refusal != nil {
		return nil, refusal
	}
	if v.again != nil {
		return v.again, nil
	}
	id := found.ID().String()
	c, err := ca.Certify(ed25519.PublicKey(r.Node[:]), pkix.Name{CommonName: v.name, SerialNumber: id}, v.serial, found.Lifetime, now)
	if err == nil && (found.Replace || found.ChooseNames) { // also if an earlier attempt has revoked, but not saved
		err = d.withdraw(ca, v.replaced)
	}
	if err == nil {
		err = d.record(c, journal)
	}
	if err != nil {
		return nil, err
	}
	d.Issued.mu.Lock()
	d.book.count(found.ID(), now)
	d.Issued.mu.Unlock()
	d.Issued.Log.Info("certificate issued for an invitation", "peer", r.Node.Short(), "name", v.name, "invitation", id[:8], "replaced", len(v.replaced))
	return c, nil
}

// journalFor returns the journal in which the use of an invitation must be recorded, or "" if any will do.
// It cancels a single-use invitation whose journal is lost, because its use may be lost too.
func (d *Desk) journalFor(ca *cert.CA, of *dossier) (string, error) {
	if !ask(d, func(b *book) bool { return b.awaitsUse(of) }) {
		return "", nil
	}
	journals, err := d.journalsOf()
	if err != nil {
		return "", err
	}
	id := of.ID().String()
	if journals[id] != "" {
		return journals[id], nil
	}
	d.Issued.Log.Warn("an invitation is cancelled, because the file that would show its use is missing or was replaced",
		"invitation", id[:8], "name", of.Name, "file", d.Issued.Source)
	return "", d.withdraw(ca, []*big.Int{of.cancellation()})
}

// cancelLost applies journalFor to the invitations that could be used now. The caller has the turn.
func (d *Desk) cancelLost(ca *cert.CA) error {
	open := ask(d, func(b *book) (open []*dossier) {
		for _, one := range b.dossiers {
			if b.awaitsUse(one) && !time.Now().After(one.Expires) {
				open = append(open, one)
			}
		}
		return open
	})
	for _, one := range open {
		if _, err := d.journalFor(ca, one); err != nil {
			return err
		}
	}
	return nil
}

// withdraw revokes serial numbers, if there are any, and keeps the lists for the next start.
func (d *Desk) withdraw(ca *cert.CA, serials []*big.Int) error {
	x := d.Issued.Lists
	if len(serials) > 0 {
		list, err := ca.MergeSerials(x.certs.Current().Trust, time.Now(), serials...)
		if err == nil {
			err = x.add(list)
		}
		if err != nil {
			return err
		}
	}
	if err := x.save(); err != nil {
		return fmt.Errorf("the revocation list is in effect, but this signer would lose it at a restart: write %s: %w", x.path, err)
	}
	return nil
}

// Create records an invitation with options that Check has accepted.
func (d *Desk) Create(o Options, key invite.Key) (v Invitation, err error) {
	v.Terms = newTerms(o, key, d.Issued.Lists.certs.Current(), time.Now())
	err = d.change(func(ca *cert.CA) error {
		if err := ask(d, func(b *book) error { return b.checkName(o) }); err != nil {
			return err
		}
		return d.publish(ca, &v.Terms, "")
	})
	if err != nil {
		return Invitation{}, err
	}
	d.Announce()
	d.Issued.Log.Info("invitation created", "invitation", v.ID().String()[:8], "name", v.Name, "until", v.Expires)
	return d.describe(v.ID().String())
}

func (d *Desk) publish(ca *cert.CA, t *Terms, journal string) error {
	edition, err := t.sign(ca)
	if err != nil {
		return err
	}
	return d.record(edition, journal)
}

func (d *Desk) find(id string) (found *dossier, err error) {
	err = ask(d, func(b *book) (err error) {
		found, err = b.find(id)
		return err
	})
	return found, err
}

func (d *Desk) describe(id string) (Invitation, error) {
	found, err := d.find(id)
	if err != nil {
		return Invitation{}, err
	}
	return ask(d, func(b *book) Invitation { return b.describe(found) }), nil
}

// edit is like change for the invitation whose id begins with the given digits, and describes the result.
func (d *Desk) edit(id string, f func(ca *cert.CA, found *dossier) error) (Invitation, error) {
	err := d.change(func(ca *cert.CA) error {
		found, err := d.find(id)
		if err != nil {
			return err
		}
		id = found.ID().String()
		return f(ca, found)
	})
	if err != nil {
		return Invitation{}, err
	}
	return d.describe(id)
}

// Extend lets an invitation expire after the given time from now, which may be Never.
func (d *Desk) Extend(id string, expires time.Duration) (Invitation, error) {
	if expires <= 0 {
		return Invitation{}, failure(ErrInvalidInvitation, "the time until it expires must be positive")
	}
	return d.edit(id, func(ca *cert.CA, found *dossier) error {
		journal, err := d.journalFor(ca, found)
		if err != nil {
			return err
		}
		var next Terms
		err = ask(d, func(b *book) (err error) {
			next, err = b.extended(found, expiry(time.Now(), expires))
			return err
		})
		if err != nil || next.Expires.Equal(found.Expires) {
			return err
		}
		return d.publish(ca, &next, journal)
	})
}

// Cancel cancels an invitation, and with revoke also revokes its certificates.
func (d *Desk) Cancel(id string, revoke bool) (Invitation, error) {
	return d.edit(id, func(ca *cert.CA, found *dossier) error {
		serials := []*big.Int{found.cancellation()}
		if revoke {
			serials = append(append(serials, found.recall()), found.serials()...)
		}
		if err := d.withdraw(ca, ask(d, func(b *book) []*big.Int { return b.unrevoked(serials...) })); err != nil {
			return err
		}
		d.Issued.Log.Info("invitation cancelled", "invitation", found.ID().String()[:8], "name", found.Name, "revoke", revoke)
		return nil
	})
}

// List returns all invitations, oldest first.
func (d *Desk) List() ([]Invitation, error) {
	defer d.Issued.takeTurn()()
	ca := d.Issued.CA()
	if err := d.collect(ca); err != nil {
		return nil, err
	}
	if err := d.cancelLost(ca); err != nil {
		return nil, err
	}
	return ask(d, (*book).list), nil
}

// Ending returns the reusable invitations that need an extension. It does no I/O.
func (d *Desk) Ending(now time.Time) []Terms {
	return ask(d, func(b *book) []Terms { return b.ending(now) })
}

// tidyInterval is how often a signer forgets certificates, which makes it read all its files.
const tidyInterval = time.Hour

// Loop runs until ctx is cancelled. It acts on what arrives from other signers, and tidies the files.
func (d *Desk) Loop(ctx context.Context) {
	var tidied time.Time
	for ; ctx.Err() == nil; deadline.Sleep(ctx, deadline.Align(pollIssued)) {
		d.step()
		if now := time.Now(); now.Round(0).Sub(tidied).Abs() >= tidyInterval { // by the wall clock, like expiries
			if err := d.tidy(now); err != nil {
				d.Issued.Log.Warn("cannot tidy the files of issued certificates", "err", err)
			}
			tidied = now
		}
	}
}

func (d *Desk) step() {
	defer d.Issued.takeTurn()()
	ca := d.Issued.CA()
	_ = d.collect(ca) // Issued reports the error, and so does each operation that it prevents
	if d.RenewExpired > 0 || ask(d, func(b *book) bool { return len(b.dossiers) > 0 }) {
		d.Announce()
	}
	var errSign error
	if serials := ask(d, (*book).recalled); len(serials) > 0 {
		errSign = d.withdraw(ca, serials)
	}
	d.Issued.note(recalling, errSign)
}

// tidy leaves the directory of the CA alone in a cluster without invitations.
func (d *Desk) tidy(now time.Time) error {
	if ask(d, func(b *book) bool { return len(b.dossiers) == 0 }) {
		return nil
	}
	return d.change(func(ca *cert.CA) error {
		s := d.Issued
		s.mu.Lock()
		if s.registry.forget(now) {
			s.seen, s.added = make(memo), true // another signer may know an extension of one
		}
		s.mu.Unlock()
		return cmp.Or(d.cancelLost(ca), d.prune(now))
	})
}
