package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/exit"
	"kith/node"
)

type devp2pCrawlCmd struct {
	discoveryFlags
	For   time.Duration `default:"10m" help:"Time limit." placeholder:"DURATION"`
	Quiet time.Duration `default:"15s" help:"Stop when no new node is found for this time." placeholder:"DURATION"`
}

func (devp2pCrawlCmd) Help() string {
	return `
Prints one line for each node that answers: its record, or its enode if it has none. Ctrl-C stops the
search and prints the nodes that were found.

Example:

    kith devp2p crawl --bootnodes enode://…@127.0.0.1:30303 > nodes.txt
    kith devp2p crawl --discover v5 --for 5m -o json --bootnodes enode://…@127.0.0.1:30303
`
}

func (c *devp2pCrawlCmd) Validate() error {
	switch {
	case len(c.Bootnodes) == 0:
		return errNoBootnodes
	case c.For <= 0 || c.Quiet <= 0:
		return errors.New("--for and --quiet must be positive")
	}
	return nil
}

func (c *devp2pCrawlCmd) Run(a *app) error {
	start := time.Now()
	found, err := c.crawl(a)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return exit.Errorf(exit.NotFound, "kith devp2p ping checks a node; --discover selects another protocol",
			"crawl: none of the boot nodes answers")
	}
	doc := struct {
		Schema int         `json:"schema"`
		Took   float64     `json:"took_s"`
		Nodes  []foundNode `json:"nodes"`
	}{schema, time.Since(start).Seconds(), nil}
	for _, n := range found {
		doc.Nodes = append(doc.Nodes, newFoundNode(n))
	}
	if !a.IsTable() {
		return a.Print(doc, nil)
	}
	for _, n := range doc.Nodes {
		if _, err := fmt.Fprintln(a.stdout, n.line()); err != nil {
			return err
		}
	}
	a.Note("%s in %s", plural(len(found), "node"), formatDuration(time.Since(start)))
	return nil
}

// crawl returns the nodes in the order of discovery, with their newest records.
func (c *devp2pCrawlCmd) crawl(a *app) ([]*node.Node, error) {
	d, err := c.start()
	if err != nil {
		return nil, err
	}
	defer d.Close()
	ctx, cancel := context.WithTimeout(a.ctx, c.For)
	defer cancel()
	quiet := time.AfterFunc(c.Quiet, cancel)
	defer quiet.Stop()
	p := output.Progress{Out: a.stderr, Terminal: isTerminal(os.Stderr)}
	defer p.Done()
	var all []*node.Node
	index := make(map[node.ID]int)
	for n := range d.Nodes(ctx) {
		i, known := index[n.ID]
		switch {
		case !known:
			index[n.ID] = len(all)
			all = append(all, n)
			quiet.Reset(c.Quiet)
			p.Update("%s so far", plural(len(all), "node"))
		case n.Record != nil && (all[i].Record == nil || n.Record.Seq() > all[i].Record.Seq()):
			all[i] = n
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && len(all) > 0 {
		p.Done()
		a.Note("kith: warning: the search has reached the limit of --for %v; there may be more nodes", c.For)
	}
	return all, nil
}
