package cli

import (
	"crypto/rand"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/dash"
)

type dashCmd struct {
	Listen string `help:"Serve the dashboard from this command, at this address, even if the node already serves it." placeholder:"HOST:PORT"`
}

func (dashCmd) Help() string {
	return `
Prints the address of the dashboard, for a browser on this machine. The dashboard shows the health of each
member, and what to do about its problems. Keep the address secret, because it contains the access token.

If the node has no dashboard, because its configuration does not set dash, the command serves it itself until
Ctrl-C. From another machine, forward a port:

    ssh -L 24081:127.0.0.1:24081 HOST kith dash --listen 127.0.0.1:24081

Example:

    kith dash
    kith --node a dash
`
}

func (c *dashCmd) Run(a *app, client *admin.Client) error {
	place, err := client.Dash(a.ctx)
	if err != nil {
		return err
	}
	if place.URL != "" && c.Listen == "" {
		return a.Line(place, func() string { return place.URL })
	}
	s := &dash.Server{Addr: c.Listen, Token: rand.Text(), Forward: client.DashHandler()}
	if s.Addr == "" {
		s.Addr = "127.0.0.1:0"
	}
	if err := s.Start(); err != nil {
		return exit.With(err, exit.Failed, "kith dash --listen HOST:PORT sets another address")
	}
	defer s.Close()
	place.URL = s.URL()
	if err := a.Line(place, func() string { return place.URL }); err != nil {
		return err
	}
	a.Note("Ctrl-C stops the dashboard")
	<-a.ctx.Done()
	return nil // Ctrl-C is the normal end
}
