package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"kith/gossip"
	"kith/internal/hostname"
	"kith/internal/roster"
	"kith/internal/wiring"
	"kith/node"
)

// serviceAt returns the service that an address of Dial refers to, or nil if it refers to a member.
func (c *core) serviceAt(ctx context.Context, address string) (*Service, error) {
	host := address
	if before, number, err := net.SplitHostPort(address); err == nil && strings.Trim(number, "0123456789") == "" {
		host = before // net/http always adds a port
	}
	name, exact := strings.CutPrefix(host, "@")
	if !exact {
		h, err := hostname.Parse(host)
		if err != nil || !h.Service || h.Localhost {
			return nil, nil
		}
		name = h.Name
	}
	if !c.gossip.Joined() {
		ctx, cancel := context.WithTimeout(ctx, c.node.dialTimeout())
		defer cancel()
		_ = c.node.AwaitJoin(ctx) // this node may be a provider itself, and otherwise the error below has the cause
	}
	if host != address && c.hidesService(host, name) {
		return nil, nil
	}
	if exact {
		return c.node.Service(name), nil
	}
	return c.serviceNamed(name)
}

// hidesService reports whether a member has the very name that would refer to a service. With a list of providers it
// has no priority, because it would get the connections without being on the list.
func (c *core) hidesService(host, service string) bool {
	if c.node.rules.Rules().RestrictsProviders(service) {
		return false
	}
	_, err := c.find(host)
	return !errors.Is(err, gossip.ErrUnknown)
}

// hasAdmittedOffer reports whether an offered service has a provider that the rules admit.
func (c *core) hasAdmittedOffer(service string) bool {
	rules := c.node.rules.Rules()
	if !rules.RestrictsProviders(service) {
		return true
	}
	offers := c.offersOf(func(other string) bool { return other == service })
	return slices.ContainsFunc(offers, func(o gossip.Offer) bool { return !c.ignores(rules, service, o.Member.ID, o.Name) })
}

func (c *core) serviceNamed(name string) (*Service, error) {
	found := c.index.ResolveService(name, roster.AllPorts, c.hasAdmittedOffer)
	switch why := c.gossip.JoinErr(); {
	case len(found) == 1:
		return c.node.Service(found[0]), nil
	case len(found) > 1:
		return nil, ambiguousCase(name, found)
	case why != nil:
		return nil, fmt.Errorf("%w; this node has not joined: %v", ErrNoProvider, why)
	}
	wiring.Of(c.node).CountUnknownHost(c.node, name)
	return nil, ErrNoProvider
}

// awaitHost is awaitName for a host that may be NAME.kith. It also returns the text under which find knows the member.
func (c *core) awaitHost(ctx context.Context, host string) (peer string, ref node.Ref, err error) {
	h, err := hostname.Parse(host)
	if err != nil || h.Localhost {
		ref, err = c.awaitName(ctx, host)
		return host, ref, err
	}
	err = c.awaitKnown(ctx, func() (err error) {
		peer, ref, err = c.findHost(host, h.Name)
		return err
	})
	return peer, ref, err
}

// findHost prefers a member whose own name ends in .kith.
func (c *core) findHost(host, name string) (string, node.Ref, error) {
	if ref, err := c.find(host); !errors.Is(err, gossip.ErrUnknown) {
		return host, ref, err
	}
	switch found := c.index.ResolveMember(name); {
	case len(found) > 1:
		return "", node.Ref{}, ambiguousCase(name, found)
	case len(found) == 1:
		name = found[0]
	}
	ref, err := c.find(name)
	return name, ref, err
}

func ambiguousCase(name string, found []string) error {
	return fmt.Errorf("%q can mean any of %q; write the name in its exact letter case", name, found)
}
