package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/deadline"
	"kith/internal/safetext"
	"kith/internal/wss"
)

type pingCmd struct {
	peerArg
	Count    int           `short:"n" default:"4" help:"Number of pings." placeholder:"N"`
	Interval time.Duration `default:"1s" help:"Time between two pings." placeholder:"DURATION"`
	Timeout  time.Duration `default:"5s" help:"Time to wait for each answer." placeholder:"DURATION"`
}

func (pingCmd) Help() string {
	return `
Connects to a peer if necessary, and measures the round trip time. It also shows the path: directly over TCP or
QUIC, or relayed by another member. For a relayed path, it says why no direct connection is possible. The exit
code is 5 if no ping is answered, and 8 if only some are.

Example:

    kith ping b
    kith ping b -n 1 -o json
    kith ping enode://… --net open
`
}

func (c pingCmd) Validate() error {
	if err := checkPings(c.Count, c.Interval); err != nil {
		return err
	}
	return c.Net.checkSingle()
}

func checkPings(count int, interval time.Duration) error {
	if count < 1 || interval < 0 {
		return errors.New("--count must be positive, and --interval must not be negative")
	}
	return nil
}

func (c *pingCmd) Run(a *app, client *admin.Client) error {
	if c.Count == 1 {
		a.warnUnused("on a single ping", "interval")
	}
	failed, lastErr := 0, error(nil)
	for i := range c.Count {
		if i > 0 && !deadline.Sleep(a.ctx, c.Interval) {
			return a.ctx.Err()
		}
		var pong admin.Pong
		err := a.retry(exit.NotFound, func() (err error) {
			pong, err = client.Ping(a.ctx, c.target(), c.Timeout)
			return err
		})
		if code := exit.CodeOf(err); code == exit.NotFound || code == exit.Usage || a.ctx.Err() != nil {
			return err
		}
		if err != nil {
			failed, lastErr = failed+1, err
			if c.Count > 1 {
				a.Note("%v", err)
			}
			continue
		}
		err = a.Line(pong, func() string {
			name, id := safetext.Line(pong.Name, maxName), shortPeerID(pong.Network, pong.ID)
			if pong.Relay != "" {
				return fmt.Sprintf("%s  %s  %s, %s%s", name, id, viaText(pong.Relayed), formatMillis(pong.RTT), noDirectText("; ", pong.Relayed))
			}
			address := pong.Address
			if wss.IsDirect(address) { // after a URL, the carrier would look like a part of its path
				address = strings.TrimSuffix(address+"/"+pong.Carrier, "/")
			}
			return fmt.Sprintf("%s  %s  %s  %s", name, id, address, formatMillis(pong.RTT))
		})
		if err != nil {
			return err
		}
	}
	if failed > 0 && failed < c.Count {
		return exit.Errorf(exit.Partly, "kith peers", "%d of %s not answered", failed, plural(c.Count, "ping"))
	}
	return lastErr
}
