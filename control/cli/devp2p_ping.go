package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/backend"
	"kith/control/internal/exit"
	"kith/control/internal/opennet"
	"kith/crypto"
	"kith/internal/buildinfo"
	"kith/internal/deadline"
	"kith/internal/safetext"
	"kith/p2p"
)

type devp2pPingCmd struct {
	Node     tcpNode       `arg:"" help:"The node: enode://… or enr:…, with its address."`
	Count    int           `short:"n" default:"1" help:"Number of pings." placeholder:"N"`
	Interval time.Duration `default:"1s" help:"Time between two pings." placeholder:"DURATION"`
	Timeout  time.Duration `default:"10s" help:"Time to wait for each answer." placeholder:"DURATION"`
	Key      string        `help:"The key file to use (default: a temporary key)." placeholder:"FILE"`
	Cap      []capFlag     `help:"A protocol to announce (default: all those of the node)." placeholder:"NAME/VERSION"`
}

func (devp2pPingCmd) Help() string {
	return `
Connects to a node, shows its name and protocols, and measures the round trip time. The command claims to
support the same protocols as that node. Most nodes disconnect from a peer that shares no protocol with them,
and some then block its IP address for 12 hours. Use --cap to claim other protocols and see how the node reacts.

The exit code is 7 if the node rejects the connection, 5 if it does not answer in time, and 1 if it cannot
be reached.

Example:

    kith devp2p ping enode://…@127.0.0.1:30303
    kith devp2p ping -n 4 -o json enode://…@127.0.0.1:30303
`
}

func (c *devp2pPingCmd) Validate() error { return checkPings(c.Count, c.Interval) }

// capFlag is a protocol in the form NAME/VERSION.
type capFlag p2p.Cap

func (c *capFlag) UnmarshalText(text []byte) error {
	name, version, _ := strings.Cut(string(text), "/")
	n, err := fmt.Sscanf(version+"\n", "%d\n", &c.Version)
	if n != 1 || err != nil || name == "" || len(name) > 64 {
		return fmt.Errorf("--cap %s: must be NAME/VERSION, such as eth/69", text)
	}
	c.Name = name
	return nil
}

type pongDoc struct {
	Schema       int      `json:"schema"`
	Enode        string   `json:"enode"`
	Address      string   `json:"address"`
	Name         string   `json:"name"`
	BaseVersion  uint64   `json:"base_version"`
	Capabilities []string `json:"capabilities"`
	Listening    uint64   `json:"listen_port"`
	Connect      float64  `json:"connect_ms"`
	Handshake    float64  `json:"handshake_ms"`
	RTT          *float64 `json:"rtt_ms"`         // null if no ping was answered
	Left         string   `json:"left,omitempty"` // why not
}

func (c *devp2pPingCmd) Run(a *app) error {
	if c.Count == 1 {
		a.warnUnused("on a single ping", "interval")
	}
	pinger := &opennet.Pinger{Name: "kith/" + buildinfo.Version()}
	var err error
	if c.Key != "" {
		pinger.Key, err = loadKey(c.Key)
	} else {
		pinger.Key, err = crypto.GenerateKey()
	}
	if err != nil {
		return err
	}
	for _, one := range c.Cap {
		pinger.Caps = append(pinger.Caps, p2p.Cap(one))
	}
	return c.ping(a, pinger)
}

// ping describes the node after the first answer, and then prints only the times.
func (c *devp2pPingCmd) ping(a *app, pinger *opennet.Pinger) error {
	answered, printErr := 0, error(nil)
	pong, err := pinger.Ping(a.ctx, c.Node.Node, c.Timeout, func(pong *opennet.Pong) bool {
		answered++
		if answered == 1 {
			printErr = c.print(a, pong)
		} else {
			printErr = printRTT(a, millis(pong.RTT))
		}
		return printErr == nil && answered < c.Count && deadline.Sleep(a.ctx, c.Interval)
	})
	switch {
	case a.ctx.Err() != nil:
		return a.ctx.Err()
	case err != nil:
		code, hint := opennet.Explain(err)
		if errors.Is(err, p2p.DiscUselessPeer) {
			hint = "without --cap, the command announces the protocols of the node"
		} else if code == exit.Timeout {
			hint += "; " + opennet.RLPxHint
		}
		return exit.Errorf(code, hint, "ping %s: %w", c.Node.Short(), err)
	case printErr != nil:
		return printErr
	case answered == c.Count:
		return nil
	case answered > 0:
		_, hint := opennet.Explain(pong.Err)
		return exit.Errorf(exit.Partly, hint, "ping %s: %d of %s not answered: %w",
			c.Node.Short(), c.Count-answered, plural(c.Count, "ping"), pong.Err)
	}
	if err := c.print(a, pong); err != nil {
		return err
	}
	if errors.Is(pong.Err, p2p.DiscUselessPeer) {
		a.Note("The node has disconnected without answering, because it has no protocol in common. " +
			"Without --cap, the command announces the protocols of the node")
		return nil // the description of the node is what the user wanted
	}
	code, hint := opennet.Explain(pong.Err)
	return exit.Errorf(code, hint, "ping %s: %w", c.Node.Short(), pong.Err)
}

func printRTT(a *app, ms float64) error {
	doc := struct {
		Schema int     `json:"schema"`
		RTT    float64 `json:"rtt_ms"`
	}{schema, ms}
	return a.Line(doc, func() string { return "rtt " + formatMillis(ms) })
}

func (c *devp2pPingCmd) print(a *app, pong *opennet.Pong) error {
	doc := pongDoc{
		Schema: schema, Enode: c.Node.String(), Address: pong.Address, Name: pong.Name,
		BaseVersion: pong.Version, Capabilities: backend.Texts(pong.Caps), Listening: pong.Port,
		Connect: millis(pong.Connect), Handshake: millis(pong.Handshake),
	}
	if pong.RTT > 0 {
		doc.RTT = new(millis(pong.RTT))
	} else if pong.Err != nil {
		doc.Left = pong.Err.Error()
	}
	if !a.IsTable() {
		return a.Line(doc, nil)
	}
	return a.Print(doc, func() *output.Table {
		listening := "not announced"
		if doc.Listening != 0 {
			listening = fmt.Sprintf("port %d", doc.Listening)
		}
		t := new(output.Table)
		t.Row("name", safetext.Line(doc.Name, 200))
		t.Row("capabilities", safetext.Line(joinOrNone(doc.Capabilities), 1000))
		t.Row("address", doc.Address)
		t.Row("listening", listening)
		t.Row("connect", formatMillis(doc.Connect))
		t.Row("handshake", formatMillis(doc.Handshake))
		if doc.RTT != nil {
			t.Row("rtt", formatMillis(*doc.RTT))
		}
		return t
	})
}
