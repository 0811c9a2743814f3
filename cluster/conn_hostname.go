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

// spellings returns the offered names that differ from name at most in letter case. Those of ignored providers count
// only if there are no others, so that they cannot make a service unreachable.
func (c *core) spellings(name string) []string {
	rules := c.node.rules.Rules()
	var admitted, ignored []string
	for _, o := range c.offersOf(func(service string) bool { return strings.EqualFold(service, name) }) {
		switch {
		case slices.Contains(admitted, o.Port.Name): // saves parsing a certificate
		case c.ignores(rules, o.Port.Name, o.Member.ID, o.Name):
			ignored = append(ignored, o.Port.Name)
		default:
			admitted = append(admitted, o.Port.Name)
		}
	}
	if admitted == nil {
		return ignored
	}
	return admitted
}

// lostServices returns the names of the ports of dead members. Their Services say which providers have died.
func (c *core) lostServices() (names []string) {
	for _, m := range c.deadMembers() {
		for _, p := range m.Ports {
			names = append(names, p.Name)
		}
	}
	return names
}

// serviceNamed ignores letter case. It accepts only names that are or were offered, because the node keeps each
// Service for a while, and host names often come from outside the program.
func (c *core) serviceNamed(name string) (*Service, error) {
	found := hostname.Match(name, c.spellings(name))
	if len(found) == 0 {
		lost := hostname.Match(name, c.lostServices())
		found = lost[:min(len(lost), 1)] // none has a provider, so the spelling does not matter
	}
	switch why := c.gossip.JoinErr(); {
	case len(found) == 1:
		return c.node.Service(found[0]), nil
	case len(found) > 1:
		return nil, ambiguousCase(name, found)
	case why != nil:
		return nil, fmt.Errorf("%w; this node has not joined: %v", ErrNoProvider, why)
	}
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

// findHost prefers a member whose own name ends in .kith. It also considers members that have left, so that the
// name of one does not lead to another that differs in letter case.
func (c *core) findHost(host, name string) (string, node.Ref, error) {
	if ref, err := c.find(host); !errors.Is(err, gossip.ErrUnknown) {
		return host, ref, err
	}
	known := []string{"self"}
	for _, m := range slices.Concat(c.namesakes(name), c.gossip.Past()) {
		known = append(known, m.Name)
	}
	switch found := hostname.Match(name, known); {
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
