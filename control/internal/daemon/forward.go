package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/tunnel"
	"kith/internal/endpoint"
)

// A forward is an entry of the key forward whose socket is open.
type forward struct {
	entry cluster.Forward
	ln    *tunnel.Listener
	to    admin.Target
	log   *tunnel.Log
	wait  func() // nil until it has started
}

func forwardKey(i int) string { return fmt.Sprintf("forward[%d].listen", i) }

// checkForwards returns why a Unix socket of the key forward cannot be created.
func checkForwards(c *cluster.Config) error {
	var taken []string
	for i, f := range c.Forward {
		path, ok := endpoint.Unix(f.Listen)
		if !ok {
			continue
		}
		abs, err := filepath.Abs(path)
		switch {
		case err != nil:
		case slices.Contains(taken, abs):
			err = fmt.Errorf("%s: an earlier entry uses this path already", path)
		default:
			err = cmp.Or(admin.CheckUnreserved(path, c.Admin), tunnel.CheckPath(path))
		}
		if err != nil {
			return keyError(forwardKey(i), err)
		}
		taken = append(taken, abs)
	}
	return nil
}

// forwardEntries returns none outside a cluster, where the configuration has warned that they have no effect.
func (d *Daemon) forwardEntries() []cluster.Forward {
	if d.Cluster == nil {
		return nil
	}
	return d.Config.Forward
}

// openForward opens the socket of an entry. Connections wait there for startForwards.
func (d *Daemon) openForward(ctx context.Context, i int, entry cluster.Forward) error {
	f := forward{entry: entry}
	local, errLocal := endpoint.ParseLocal(entry.Listen)
	peer, number, errRemote := endpoint.ParseRemote(entry.To)
	if err := errors.Join(errLocal, errRemote); err != nil {
		return keyError(fmt.Sprintf("forward[%d]", i), err)
	}
	log := d.Log.With("forward", entry.Listen)
	resume := resumption(d.Config)
	if entry.ResumeTimeout != nil {
		resume = admin.Resumption{Timeout: *entry.ResumeTimeout}
	}
	f.to, f.log = admin.Target{Peer: peer, Port: number, Resume: &resume}, tunnel.LogTo(log)
	var err error
	if f.ln, err = tunnel.ListenAt(ctx, local, f.log.Add); err != nil {
		return exit.Errorf(exit.Failed, "kith config explain forward", "%s: %w", forwardKey(i), err)
	}
	for _, err := range f.ln.Skipped {
		log.Warn("one address of the forward cannot be used", "err", err)
	}
	if addr, ok := f.ln.Public(); ok {
		log.Warn("other machines can connect to the forward, and reach its target without a certificate", "addr", addr, "to", entry.To)
	}
	d.forwards = append(d.forwards, f)
	return nil
}

// resumption returns that of the connections that the daemon opens for people. Unlike those of programs, they
// wait unless the configuration says otherwise.
func resumption(c *cluster.Config) admin.Resumption {
	if c.Origin("resume_timeout") == "default" {
		return admin.DefaultResumption()
	}
	return admin.Resumption{Timeout: c.ResumeTimeout}
}

func (d *Daemon) startForwards() {
	for i := range d.forwards {
		if f := &d.forwards[i]; f.wait == nil {
			f.wait = d.Backend.Forward(context.Background(), f.ln, f.to, f.log)
		}
	}
}

// replaceForwards opens the sockets of the new entries and closes those of the former ones. After an error,
// the former ones are open.
func (d *Daemon) replaceForwards(next *cluster.Config) error {
	if err := cmp.Or(checkAddresses(next), checkForwards(next)); err != nil {
		return err
	}
	before := d.forwards
	kept, removed, added := compareForwards(before, next.Forward)
	d.forwards = slices.Clone(kept)
	var blocked []int // by the socket of a former entry, so they are opened last
	for _, i := range added {
		if slices.ContainsFunc(removed, func(f forward) bool { return f.occupies(next.Forward[i]) }) {
			blocked = append(blocked, i)
		} else if err := d.openForward(d.reloader.lifetime, i, next.Forward[i]); err != nil {
			d.releaseForwards(d.forwards[len(kept):])
			d.forwards = before
			return err
		}
	}
	d.releaseForwards(removed)
	for _, i := range blocked {
		if err := d.openForward(d.reloader.lifetime, i, next.Forward[i]); err != nil {
			d.releaseForwards(d.forwards[len(kept):])
			d.forwards = kept
			return errors.Join(err, d.reopenForwards(removed))
		}
	}
	return nil
}

func (d *Daemon) reopenForwards(closed []forward) (err error) {
	for _, f := range closed {
		i := slices.IndexFunc(d.reloader.applied.Forward, f.is)
		err = errors.Join(err, d.openForward(d.reloader.lifetime, i, f.entry))
	}
	return err
}

// compareForwards returns the open forwards that are among the entries, the others, and the indexes of the new entries.
func compareForwards(open []forward, entries []cluster.Forward) (kept, removed []forward, added []int) {
	removed = slices.Clone(open)
	for i, entry := range entries {
		j := slices.IndexFunc(removed, func(f forward) bool { return f.is(entry) })
		if j < 0 {
			added = append(added, i)
			continue
		}
		kept = append(kept, removed[j])
		removed = slices.Delete(removed, j, j+1)
	}
	return kept, removed, added
}

func (f forward) is(entry cluster.Forward) bool { return reflect.DeepEqual(f.entry, entry) }

// occupies reports whether the socket of f may keep an entry from listening.
func (f forward) occupies(entry cluster.Forward) bool {
	a, errA := endpoint.ParseLocal(f.entry.Listen)
	b, errB := endpoint.ParseLocal(entry.Listen)
	return errA == nil && errB == nil && a.Port == b.Port && filepath.Base(a.Path) == filepath.Base(b.Path)
}

// closeForwards waits for a reload in progress, and closes all forwards.
func (d *Daemon) closeForwards() {
	if r := d.reloader; r != nil {
		r.turn <- struct{}{}
		defer r.release()
	}
	d.releaseForwards(d.forwards)
}

// releaseForwards closes the sockets and resets their connections.
func (d *Daemon) releaseForwards(all []forward) {
	for _, f := range all {
		if err := f.ln.Close(); err != nil {
			d.Log.Warn("failed to close a forward", "err", err)
		}
		if f.wait != nil {
			f.wait()
		}
		f.log.Close()
	}
}
