package cli

import (
	"strings"

	"github.com/alecthomas/kong"

	"kith/control/internal/admin"
	"kith/control/internal/locate"
	"kith/internal/safetext"
)

// preferenceOf reports whether a command may choose one of several local nodes, and which. All other commands need
// --node, because they are about that node, or act with its rights.
func preferenceOf(command *kong.Node) (p locate.Preference, mayChoose bool) {
	switch c := command.Target.Addr().Interface().(type) {
	case *dashCmd:
		return p, true
	case *membersCmd:
		return p, c.Node != "self"
	case *inviteCmd:
		return locate.Preference{Signer: true}, true
	case *pingCmd:
		isOpen := c.Net.network() == admin.NetOpen || strings.HasPrefix(c.Peer, "enode:") || strings.HasPrefix(c.Peer, "enr:")
		return locate.Preference{Avoid: c.Peer}, c.Peer != "self" && !isOpen
	}
	return p, false
}

// connectFor is connect for a command that may be able to choose its node.
func (a *app) connectFor(command *kong.Context) (*admin.Client, error) {
	preference, mayChoose := preferenceOf(command.Selected())
	if a.node != "" || !mayChoose {
		return a.connect()
	}
	return a.connectWith(func() (*admin.Client, error) {
		client, name, err := locate.Choose(a.ctx, preference)
		if name != "" {
			a.inform("using the node %s; --node selects another", safetext.Line(name, maxName))
		}
		return client, err
	})
}
