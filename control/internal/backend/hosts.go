package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/gossip"
	"kith/internal/hostname"
	"kith/internal/operr"
	"kith/internal/roster"
	"kith/internal/wiring"
	"kith/node"
)

// joinWait is how long an unknown host name waits for a node that has just started. A node that has joined
// rejects it at once.
const joinWait = 3 * time.Second

// expandHost is lookUpHost for a connection, which counts as a call if it finds no provider.
func (b *Backend) expandHost(ctx context.Context, to admin.Target) (admin.Target, error) {
	found, err := b.lookUpHost(ctx, to)
	if errors.Is(err, cluster.ErrNoProvider) {
		host, _ := hostname.Parse(to.Peer) // only a host name has that error
		wiring.Of(b.cluster.node).CountUnknownHost(b.cluster.node, host.Name)
	}
	return found, err
}

// lookUpHost replaces a peer such as db1.kith or web.service.kith by the member or service. It leaves other peers
// unchanged, and so a member whose own name ends in .kith, unless that would bypass a list of providers.
func (b *Backend) lookUpHost(ctx context.Context, to admin.Target) (_ admin.Target, err error) {
	host, err := hostname.Parse(to.Peer)
	if err != nil || host.Localhost || b.isOpen(to) {
		return to, nil
	}
	_, err = b.cluster.node.Find(to.Peer)
	isMember := !errors.Is(err, gossip.ErrUnknown)
	if isMember && (!host.Service || !b.cluster.restrictsProviders(host.Name)) {
		return to, nil
	}
	to.Peer, err = b.cluster.resolve(ctx, host)
	return to, err
}

func (c *clusterNetwork) restrictsProviders(service string) bool {
	return slices.ContainsFunc(c.node.Rules(), func(r cluster.AccessRule) bool {
		return r.Key == "providers.*" || strings.EqualFold(r.Key, "providers."+service)
	})
}

// resolve returns the Peer of an admin.Target for a host name.
func (c *clusterNetwork) resolve(ctx context.Context, host hostname.Host) (string, error) {
	lookup := c.memberNamed
	if host.Service {
		lookup = c.serviceNamed
	}
	joined := c.node.Joined()
	peer, err := lookup(host.Name)
	if err == nil || joined {
		return peer, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	_ = c.node.AwaitJoin(ctx) // JoinErr has the cause, without the timeout
	peer, err = lookup(host.Name)
	if why := c.node.JoinErr(); err != nil && why != nil {
		return "", exit.Errorf(exit.NotFound, "kith status says what to do", "%w; this node has not joined: %v", err, why)
	}
	return peer, err
}

// index has no members before the node has started.
func (c *clusterNetwork) index() *roster.Index {
	if x := wiring.Of(c.node).Index.Load(); x != nil {
		return x
	}
	return roster.NewIndex(new(gossip.Gossip))
}

// memberNamed does not take the beginning of an id for a host name.
func (c *clusterNetwork) memberNamed(name string) (string, error) {
	if _, err := node.ParseID(name); err == nil {
		return name, nil
	}
	switch found := c.index().ResolveMember(name); len(found) {
	case 0: // Find has the error
	case 1:
		name = found[0]
	default:
		return "", ambiguousCase(name, found)
	}
	_, err := c.node.Find(name) // compares the name with the certificate
	return name, findError(name, err)
}

func (c *clusterNetwork) serviceNamed(name string) (string, error) {
	switch found := c.index().ResolveService(name, roster.OpenStreams, c.hasAdmittedProvider); len(found) {
	case 0:
		err := operr.New(fmt.Sprintf("no member offers a service %q of mode stream", name), cluster.ErrNoProvider)
		return "", exit.With(err, exit.NotFound, "kith ports lists the services and their modes")
	case 1:
		return "@" + found[0], nil
	default:
		return "", ambiguousCase(name, found)
	}
}

// hasAdmittedProvider reports whether an offered service has a provider that the rules admit.
func (c *clusterNetwork) hasAdmittedProvider(service string) bool {
	return !c.restrictsProviders(service) || len(c.node.Service(service).Providers()) > 0
}

func ambiguousCase(name string, found []string) error {
	return exit.Errorf(exit.NotFound, "write the name in its exact letter case; a browser cannot, and needs kith forward",
		"%q can mean %s", name, strings.Join(found, " or "))
}
