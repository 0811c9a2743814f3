package cli

import (
	"context"
	"fmt"
	"time"

	"kith/control/internal/exit"
	"kith/discover"
	"kith/node"
)

type devp2pResolveCmd struct {
	Node string `arg:"" help:"The node: enode://…, enr:… or its id in hexadecimal."`
	discoveryFlags
	Timeout time.Duration `default:"10s" help:"Time limit." placeholder:"DURATION"`

	wanted *node.Node // set by Validate
}

func (devp2pResolveCmd) Help() string {
	return `
Prints the current record of a node, which contains its address. It asks the node itself, and then the
network of the --bootnodes. The exit code is 6 if the node is not found.

Example:

    kith devp2p resolve enode://…@127.0.0.1:30303
    kith devp2p resolve --bootnodes enode://…@127.0.0.1:30303 enode://…
`
}

// Validate is called by kong.
func (c *devp2pResolveCmd) Validate() (err error) {
	c.wanted, err = node.Parse(c.Node)
	switch {
	case err != nil:
		return err
	case c.wanted.Scheme != node.V4:
		return fmt.Errorf("%s: kith:// is for clusters; use enode://…, enr:… or an id in hexadecimal", c.Node)
	case len(c.wanted.UDPHosts()) == 0 && len(c.Bootnodes) == 0:
		return fmt.Errorf("%.40s…: the address is missing: %w", c.Node, errNoBootnodes)
	}
	return nil
}

func (c *devp2pResolveCmd) Run(a *app) error {
	var boot []udpNode
	if c.wanted.Key != nil && len(c.wanted.UDPHosts()) > 0 {
		boot = append(boot, udpNode{c.wanted})
	}
	d, err := c.start(boot...)
	if err != nil {
		return err
	}
	defer d.Close()
	ctx, cancel := context.WithTimeout(a.ctx, c.Timeout)
	defer cancel()
	n, err := c.find(ctx, d, len(boot) > 0)
	switch {
	case a.ctx.Err() != nil:
		return a.ctx.Err()
	case err != nil:
		return exit.With(err, exit.NotFound,
			"the node may be off, or in another network: --bootnodes and --discover select where to look")
	}
	found := newFoundNode(n)
	return a.Line(struct {
		Schema int `json:"schema"`
		foundNode
	}{schema, found}, found.line)
}

// find asks the node itself if its address is known, and then the network.
func (c *devp2pResolveCmd) find(ctx context.Context, d *discover.Discovery, hasAddress bool) (*node.Node, error) {
	if hasAddress {
		r, err := d.RequestRecord(ctx, c.wanted)
		if err == nil {
			return node.FromRecord(r)
		}
		if len(c.Bootnodes) == 0 {
			return nil, err
		}
	}
	return d.Resolve(ctx, c.wanted.ID)
}
