package locate

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"kith/control/internal/admin"
)

// A default socket is named after the ID of its node, so with a process key each start has another one. A Client whose
// socket has disappeared then moves to the successor of its node.

// A destination is the socket of a Client.
type destination struct {
	client *admin.Client

	mu      sync.Mutex // protects the fields below; never held while waiting
	path    string
	node    *admin.Status // nil unless a restart changes the path
	refresh *time.Timer   // keeps node current; nil if that is nil
}

// refreshInterval is short compared with the lifetime of a CA, which some issuers replace every day.
const refreshInterval = time.Minute

var _ admin.Destination = (*destination)(nil)

// open returns a destination and its client. They stay at the path until attach is called.
func open(path string) *destination {
	d := &destination{path: path}
	d.client = admin.OpenAt(d)
	return d
}

// Close implements admin.Destination.
func (d *destination) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detachLocked()
}

// Path implements admin.Destination.
func (d *destination) Path() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.path
}

// attach makes the client use the node at a path.
func (d *destination) attach(path string, node admin.Status) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detachLocked()
	d.path = path
	if node.ProcessKey && isNamedAfter(path, node.ID) {
		d.node, d.refresh = &node, time.AfterFunc(refreshInterval, d.refreshNode)
	}
}

func (d *destination) detachLocked() {
	if d.refresh != nil {
		d.refresh.Stop()
	}
	d.node, d.refresh = nil, nil
}

// refreshNode notices a renewal that changes the name or the CAs of the node.
func (d *destination) refreshNode() {
	now, err := d.client.Status(context.Background())
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.node == nil {
		return
	}
	if err == nil && now.ID == d.node.ID { // a node that has stopped is remembered as it was
		d.node = &now
	}
	d.refresh.Reset(refreshInterval)
}

// Leave moves the client from a socket at which no node answers to the oldest successor, if there is one.
func (d *destination) Leave(ctx context.Context, path string) {
	d.mu.Lock()
	old, moved := d.node, d.path != path
	d.mu.Unlock()
	if old == nil || moved {
		return
	}
	stopped := *old
	stopped.Admin = path
	successors := slices.DeleteFunc(Running(ctx), func(s admin.Status) bool { return !succeeds(&s, &stopped) })
	if len(successors) > 0 {
		next := slices.MinFunc(successors, func(a, b admin.Status) int { return a.Started.Compare(b.Started) })
		d.attach(next.Admin, next)
	}
}

// succeeds reports whether a running node is the next process of one that has stopped.
func succeeds(s, old *admin.Status) bool {
	name := cmp.Or(old.CertifiedName, old.SPIFFEID)
	isTrusted := func(ca admin.TrustedCA) bool {
		return slices.ContainsFunc(old.Trusts, func(other admin.TrustedCA) bool { return other.Key == ca.Key })
	}
	switch {
	case name == "" || name != cmp.Or(s.CertifiedName, s.SPIFFEID):
		return false
	case !slices.ContainsFunc(s.Trusts, isTrusted):
		return false // a machine can have the same name in two clusters
	case slices.Contains(s.StartedBeside, filepath.Base(old.Admin)), slices.Contains(old.StartedBeside, filepath.Base(s.Admin)):
		return false // they have run side by side, so it is a replica
	}
	return true
}

// otherSockets returns the value of Status.StartedBeside for a node that has just created its socket. So of two nodes
// that start at once, at least one lists the other.
func otherSockets(own string) (names []string) {
	all, _ := allSockets() // Listen reports the error
	for _, path := range all {
		if name := filepath.Base(path); name != filepath.Base(own) {
			names = append(names, name)
		}
	}
	return names
}
