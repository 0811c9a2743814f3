package cli

import (
	"cmp"
	"context"
	"slices"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/gossip"
	"kith/internal/deadline"
	"kith/port"
)

// Commands of one block in a shell start at the same time, for example kith up & kith members. The
// later ones wait for the node or service that an earlier one is starting.
const (
	// announceTime is how long the earlier command may need until it announces its start. It also
	// delays the error if there is no node.
	announceTime = 500 * time.Millisecond
	// maxWait limits the whole wait, in case a node is started again and again.
	maxWait = 10 * time.Second
)

// connect returns a client of the running node when all nodes have joined their cluster and all
// services are open that are just being started.
func (a *app) connect() (*admin.Client, error) { return a.connectWith(a.namedNode) }

// A nodeFinder makes one attempt to find the node of a command.
type nodeFinder func() (*admin.Client, error)

func (a *app) namedNode() (*admin.Client, error) { return locate.Find(a.ctx, a.node) }

func (a *app) connectWith(finder nodeFinder) (*admin.Client, error) {
	locate.AwaitStart(a.ctx, locate.StartNode, locate.StartService)
	client, err := a.findWith(finder)
	if err != nil {
		return nil, err
	}
	if s, err := client.Status(a.ctx); err == nil && time.Since(s.Started) < announceTime {
		deadline.Sleep(a.ctx, announceTime) // the next command of the block may be another kith up
		locate.AwaitStart(a.ctx, locate.StartNode, locate.StartService)
	}
	return client, nil
}

// find returns a client of the running node, even if it is just joining a cluster.
func (a *app) find() (*admin.Client, error) { return a.findWith(a.namedNode) }

func (a *app) findWith(finder nodeFinder) (client *admin.Client, err error) {
	err = a.retry(exit.NoNode, func() error {
		client, err = finder()
		return err
	})
	return client, err
}

// retry repeats f while it fails with this code and another command may be starting what is
// missing.
func (a *app) retry(code exit.Code, f func() error) error {
	for began := time.Now(); ; {
		err := f()
		waited := time.Since(began)
		switch {
		case exit.CodeOf(err) != code || waited > maxWait:
			return err
		case waited > announceTime && !locate.AwaitStart(a.ctx, locate.StartNode, locate.StartService):
			return err
		case !deadline.Sleep(a.ctx, announceTime/10):
			return a.ctx.Err()
		}
	}
}

// retryCall is retry for a call to a port of this mode. A service is called again only once it has a provider, because
// the node counts each call.
func (a *app) retryCall(client *admin.Client, to admin.Target, mode port.Mode, call func() error) (err error) {
	_, isService := to.Service()
	var found bool
	return a.retry(exit.NotFound, func() error {
		if found {
			return err // the node does not use that provider, for example because of the key providers
		}
		if err != nil && isService {
			var listErr error
			if found, listErr = a.hasProvider(client, to, mode); !found {
				return cmp.Or(listErr, err)
			}
		}
		err = call()
		return err
	})
}

// hasProvider leaves out suspect members, whose ports are still listed.
func (a *app) hasProvider(client *admin.Client, to admin.Target, mode port.Mode) (bool, error) {
	service, _ := to.Service()
	all, err := client.Ports(a.ctx, to.Network, "")
	if err != nil {
		return false, err
	}
	offers := slices.DeleteFunc(all.Ports, func(p admin.Port) bool { return p.Name != service || p.Mode != mode.String() })
	if len(offers) == 0 {
		return false, nil
	}
	members, err := client.Members(a.ctx)
	suspect := make(map[string]bool)
	for _, m := range members.Members {
		suspect[m.ID] = m.State == gossip.Suspect.String()
	}
	return err == nil && slices.ContainsFunc(offers, func(p admin.Port) bool { return !suspect[p.ID] }), err
}

// offer runs a command that offers a port of the running node until Ctrl-C. Other commands wait until run has
// called ready. SIGHUP prints onHangup.
func (a *app) offer(onHangup string, run func(ctx context.Context, client *admin.Client, ready func()) error) error {
	surviveClosedOutput() // a warning that cannot be printed must not close the port
	ready := locate.AnnounceStart(locate.StartService)
	defer ready()
	client, err := a.find()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, end := context.WithCancel(a.ctx)
	defer end()
	go catchHangups().watch(ctx, func() { a.Note("%s", onHangup) }, end)
	if err := run(ctx, client, ready); ctx.Err() == nil {
		return err
	}
	return nil // Ctrl-C is the normal end
}
