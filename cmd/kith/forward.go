package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"kith/cmd/kith/internal/admin"
	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/tunnel"
)

type forwardCmd struct {
	Local   string        `arg:"" help:"PORT for programs on this machine, :PORT for all interfaces, or HOST:PORT."`
	To      string        `arg:"" name:"peer:port" complete:"member:port" help:"The port of a member, or @NAME for any member that offers a port with this name."`
	Timeout time.Duration `default:"10s" help:"Time limit for opening a connection." placeholder:"DURATION"`
}

func (forwardCmd) Help() string {
	return `
Listens on a local TCP port until Ctrl-C, and connects each program that connects to it with a port of mode
stream of a member, such as those of kith expose. Each connection is opened by itself, so others, later ones
and a restart of the member or of the node do not disturb it.

The local address has the forms of ssh -L:

    PORT, localhost:PORT    127.0.0.1 and ::1, so only programs on this machine can connect
    :PORT, '*:PORT'         all interfaces
    HOST:PORT, [IPV6]:PORT  the addresses of HOST

Anyone who can reach the local port uses the member's port with the certificate of this node.

Example:

    kith forward 5432 db1:5432
    kith forward 127.0.0.1:8000 @web
`
}

// maxForwarded limits the connections at a time. Each needs two file descriptors.
const maxForwarded = 1024

func (c forwardCmd) Validate() error {
	if _, _, err := c.local(); err != nil {
		return err
	}
	_, err := c.target()
	return err
}

// local returns the arguments of tunnel.Listen.
func (c forwardCmd) local() (host string, number uint16, err error) {
	if err := rejectPath(c.Local); err != nil {
		return "", 0, err
	}
	host, service, err := net.SplitHostPort(c.Local)
	if err != nil {
		host, service = "localhost", c.Local
	}
	n, err := net.LookupPort("tcp", service) // ssh accepts names such as https too
	if err != nil || service == "" {
		return "", 0, fmt.Errorf("%s: must be PORT, :PORT, HOST:PORT or [IPV6]:PORT", c.Local)
	}
	if host == "*" {
		host = ""
	}
	return host, uint16(n), nil
}

func (c forwardCmd) target() (admin.Target, error) {
	to := admin.Target{Peer: c.To}
	if name, ok := to.Service(); ok && name != "" {
		return to, nil
	}
	i := strings.LastIndex(c.To, ":")
	if i <= 0 {
		return to, fmt.Errorf("%s: must be PEER:PORT or @NAME", c.To)
	}
	var number portNumber
	err := number.UnmarshalText([]byte(c.To[i+1:]))
	to.Peer, to.Port = c.To[:i], uint16(number)
	return to, err
}

func (c *forwardCmd) Run(a *app, client *admin.Client) error {
	host, number, _ := c.local() // Validate has checked both
	to, _ := c.target()
	surviveClosedOutput() // a warning that cannot be printed must not end the connections
	log := &tunnel.FailureLog{Print: func(text string) { a.Note("kith: warning: %s", text) }}
	defer log.Close()
	ln, err := tunnel.Listen(a.ctx, host, number, log.Add)
	if err != nil {
		return exit.With(err, exit.Failed, "another local port works as well: kith forward PORT "+c.To)
	}
	defer ln.Close()
	c.announce(a, ln)
	tunnel.Serve(a.ctx, ln, maxForwarded, func(ctx context.Context, conn tunnel.Conn) {
		stream, err := client.Connect(ctx, to, c.Timeout)
		if err == nil {
			err = tunnel.Join(ctx, conn, stream)
		}
		switch {
		case ctx.Err() != nil:
			tunnel.Reset(conn, ctx.Err())
		case errors.Is(err, io.ErrUnexpectedEOF):
			tunnel.Fail(conn, errors.New("the node has stopped"))
		case err != nil:
			tunnel.Fail(conn, err)
		}
	})
	return nil // only Ctrl-C ends Serve, and that is the normal end
}

// announce prints the addresses. Scripts take the first word for the address.
func (c *forwardCmd) announce(a *app, ln *tunnel.Listener) {
	addrs, others := ln.Addrs(), ""
	for _, addr := range addrs[1:] {
		others += fmt.Sprintf(" (also %s)", addr)
	}
	a.Note("%s forwards to %s; Ctrl-C stops it%s", ln.Addr(), c.To, others)
	for _, err := range ln.Skipped {
		a.Note("kith: warning: %v", err)
	}
	if i := slices.IndexFunc(addrs, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() }); i >= 0 {
		a.Note("kith: warning: other machines can connect to %s, and reach %s without a certificate", addrs[i], c.To)
		a.Note("kith: hint: kith forward %d %s admits only programs on this machine", addrs[i].Port(), c.To)
	}
}
