package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/backend"
	"kith/control/internal/files"
	"kith/control/internal/ownfiles"
	"kith/gossip"
	"kith/port"
)

// A servedPort is an entry of the key serve whose port is open.
type servedPort struct {
	entry cluster.Serve
	stop  func()
}

func (p servedPort) is(s cluster.Serve) bool { return reflect.DeepEqual(p.entry, s) }

func (d *Daemon) serves(s cluster.Serve) bool { return d.served[s.Port].is(s) }

func serveError(i int, err error) error { return keyError(fmt.Sprintf("serve[%d]", i), err) }

// servePort connects a port with a program, a service or a directory.
func servePort(lifetime context.Context, n *cluster.Node, s cluster.Serve, own *ownfiles.Set, sockets ...string) (stop func(), err error) {
	if s.Command != nil {
		return func() { n.Unhandle(s.Port) }, serveProgram(lifetime, n.Logger, s, admin.NetCluster, n.Handle)
	}
	e := admin.Exposed{Port: s.Port, Name: s.Name, Address: s.Address, Folder: s.Files, Write: s.Write}
	p, stop, err := backend.Expose(n, e, backend.Info{Private: own.Private}, sockets...)
	if err == nil && len(p.Withheld)+len(p.ReadOnly) > 0 {
		cmp.Or(n.Logger, slog.Default()).Warn("the served directory has files of the node, which are protected from members",
			"port", s.Port, "dir", s.Files, "withheld", files.Summary(p.Withheld), "read_only", files.Summary(p.ReadOnly))
	}
	return stop, err
}

// openServed opens the entries that are not open yet. It continues after an error, and returns the first.
func (d *Daemon) openServed(conf *cluster.Config) (first error) {
	for i, s := range conf.Serve {
		if d.serves(s) {
			continue
		}
		stop, err := servePort(d.reloader.lifetime, d.Cluster, s, d.Own, conf.Admin)
		if err != nil {
			first = cmp.Or(first, serveError(i, err))
			continue
		}
		d.served[s.Port] = servedPort{s, stop}
	}
	return first
}

// closeServed closes the ports that are not among the entries, and resets their connections.
func (d *Daemon) closeServed(entries []cluster.Serve) {
	for number, p := range d.served {
		if !slices.ContainsFunc(entries, p.is) {
			d.closePort(p)
			delete(d.served, number)
		}
	}
}

// closePort frees the number at once. Accepted one-way messages are still handled, because their senders would not
// learn of a loss.
func (d *Daemon) closePort(p servedPort) {
	var w *port.Withdrawal
	if p.entry.Mode == port.Send {
		w = d.Cluster.Withdraw(p.entry.Port)
	}
	if w == nil {
		p.stop()
		return
	}
	d.reloader.draining.Go(func() {
		ctx, cancel := context.WithTimeout(d.reloader.lifetime, admin.DrainTimeout)
		defer cancel()
		if err := w.Close(ctx); err != nil {
			d.warn("messages for the previous program of port %d may be lost: %v", p.entry.Port, err)
		}
	})
}

// checkServed returns why openServed would fail after closeServed. It opens the new entries at a node that never starts.
func (d *Daemon) checkServed(conf *cluster.Config) error {
	trial := &cluster.Node{Logger: discard}
	defer trial.Close()
	others := slices.DeleteFunc(d.Cluster.Ports(), func(p port.Port) bool { return d.served[p.Number].stop != nil })
	adds := false
	for i, s := range conf.Serve {
		if d.serves(s) {
			continue
		}
		if slices.ContainsFunc(others, func(p port.Port) bool { return p.Number == s.Port }) {
			return serveError(i, errors.New("another program serves this port; stop it first"))
		}
		stop, err := servePort(d.reloader.lifetime, trial, s, d.Own, conf.Admin)
		if err != nil {
			return serveError(i, err)
		}
		stop()
		adds = true
	}
	if adds {
		return d.checkRoom(others, conf.Serve)
	}
	return nil
}

// checkRoom returns an error if the node could not announce all these ports.
func (d *Daemon) checkRoom(others []port.Port, entries []cluster.Serve) error {
	self, _ := d.Cluster.Member(d.Cluster.ID().ID)
	self.Ports = nil
	for _, p := range others {
		self.Ports = append(self.Ports, gossip.Port{Name: p.Name})
	}
	for _, s := range entries {
		self.Ports = append(self.Ports, gossip.Port{Name: s.Name})
	}
	if err := self.CheckRoom(); err != nil {
		return keyError("serve", err)
	}
	return nil
}
