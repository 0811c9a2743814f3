package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/exit"
	"kith/nat"
)

type devp2pNATCmd struct {
	Status natStatusCmd `cmd:"" help:"Check by which protocols the router opens ports."`
	Map    natMapCmd    `cmd:"" help:"Keep a port open in the router."`
}

type mapperFlag struct{ *nat.Mapper }

func (f *mapperFlag) UnmarshalText(text []byte) (err error) {
	f.Mapper, err = nat.Parse(string(text))
	if err == nil && f.Mapper == nil {
		return errors.New("none is not a protocol; use any, upnp, pmp, pcp, pmp:IP or pcp:IP")
	}
	return err
}

const natHint = "enable UPnP, NAT-PMP or PCP in the router, or let it forward the port to this machine"

type natStatusCmd struct {
	Timeout time.Duration `default:"10s" help:"Time limit." placeholder:"DURATION"`
}

func (natStatusCmd) Help() string {
	return `
Tries to open a port in the router with PCP, NAT-PMP and UPnP, and closes it again. The exit code is 6 if
none of them works.

Example:

    kith devp2p nat status
    kith devp2p nat status -o json
`
}

type natDoc struct {
	Protocol string `json:"protocol"`
	Outside  string `json:"outside,omitempty"` // the external address
	Problem  string `json:"problem,omitempty"`
}

func (c *natStatusCmd) Run(a *app) error {
	ctx, cancel := context.WithTimeout(a.ctx, c.Timeout)
	defer cancel()
	doc := struct {
		Schema    int      `json:"schema"`
		Protocols []natDoc `json:"protocols"`
	}{schema, []natDoc{{Protocol: "pcp"}, {Protocol: "pmp"}, {Protocol: "upnp"}}}
	mappers := []*nat.Mapper{nat.PCP(netip.Addr{}), nat.PMP(netip.Addr{}), nat.UPnP()}
	var all sync.WaitGroup
	for i, m := range mappers {
		all.Go(func() {
			addr, err := tryMapping(ctx, m)
			doc.Protocols[i].Outside = addr
			if err != nil {
				doc.Protocols[i].Problem = err.Error()
			}
		})
	}
	all.Wait()
	if a.ctx.Err() != nil {
		return a.ctx.Err()
	}
	t, works := new(output.Table), false
	for _, d := range doc.Protocols {
		result := output.Cell{Text: d.Problem}
		if d.Outside != "" {
			works = true
			result = output.Cell{Text: "external address " + d.Outside, Tone: output.Good}
		}
		t.Cells(output.Cell{Text: d.Protocol}, result)
	}
	if err := a.Print(doc, func() *output.Table { return t }); err != nil || works {
		return err
	}
	return exit.Errorf(exit.NotFound, natHint, "nat: no router opens ports")
}

// tryMapping briefly maps a free port and returns the external address.
func tryMapping(ctx context.Context, m *nat.Mapper) (string, error) {
	conn, err := net.ListenUDP("udp4", nil)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	port := conn.LocalAddr().(*net.UDPAddr).Port
	for external, err := range m.Map(ctx, "udp", uint16(port)) {
		if err != nil {
			return "", err
		}
		return external.Addr().String(), nil // which removes the mapping
	}
	return "", fmt.Errorf("nat: %w", nat.ErrNoRouter)
}

type natMapCmd struct {
	Port  uint16     `arg:"" help:"The port of this machine."`
	Proto string     `enum:"tcp,udp" default:"tcp" help:"Protocol of the port." placeholder:"PROTOCOL"`
	By    mapperFlag `default:"any" help:"any, upnp, pmp, pcp, pmp:IP or pcp:IP." placeholder:"PROTOCOL"`
}

func (natMapCmd) Help() string {
	return `
Keeps a port open until Ctrl-C, and prints the external address whenever it changes. Nodes of kith up can
do this themselves: see kith config explain nat open.nat.

Example:

    kith devp2p nat map 30303
    kith devp2p nat map 30303 --proto udp --by pmp:192.168.1.1
`
}

func (c *natMapCmd) Validate() error {
	if c.Port == 0 {
		return errors.New("the port must be 1 to 65535")
	}
	return nil
}

func (c *natMapCmd) Run(a *app) error {
	type mappingDoc struct {
		Schema  int    `json:"schema"`
		Outside string `json:"outside,omitempty"`
		Problem string `json:"problem,omitempty"`
	}
	mapped := false
	for external, err := range c.By.Map(a.ctx, c.Proto, c.Port) {
		switch {
		case a.ctx.Err() != nil:
		case err != nil && !mapped:
			return exit.With(err, exit.NotFound, natHint)
		case err != nil && a.IsTable():
			a.Note("the port is no longer open, trying again: %v", err)
		case err != nil:
			a.Announce(mappingDoc{schema, "", err.Error()}, nil)
		default:
			mapped = true
			a.Announce(mappingDoc{schema, external.String(), ""}, external.String)
		}
	}
	<-a.ctx.Done() // Map also returns if the address is fixed
	return nil
}
