package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/tunnel"
	"kith/internal/endpoint"
)

// A forward is an entry of the key forward whose socket is open.
type forward struct {
	ln   *tunnel.Listener
	to   admin.Target
	log  *tunnel.Log
	wait func() // nil until it has started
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
func (d *Daemon) openForward(ctx context.Context, i int) error {
	entry := d.Config.Forward[i]
	var f forward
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
		f := &d.forwards[i]
		f.wait = d.Backend.Forward(context.Background(), f.ln, f.to, f.log)
	}
}

// closeForwards releases the sockets and resets their connections.
func (d *Daemon) closeForwards() {
	for _, f := range d.forwards {
		if err := f.ln.Close(); err != nil {
			d.Log.Warn("failed to close a forward", "err", err)
		}
		if f.wait != nil {
			f.wait()
		}
		f.log.Close()
	}
}
