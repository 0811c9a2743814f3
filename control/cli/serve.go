package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"kith/control/internal/admin"
	"kith/control/internal/command"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/port"
)

type serveCmd struct {
	Port    portNumber `arg:"" help:"Number of the port."`
	Command []string   `arg:"" help:"The program and its arguments, after --."`
	Mode    string     `enum:"send,request,unreliable" default:"request" help:"Mode of the port." placeholder:"MODE"`
	Name    string     `help:"Name of the port (default: that of the program)." placeholder:"NAME"`
	Net     netFlag    `help:"The network: cluster, open or both (default: the cluster)." placeholder:"NETWORK"`
	Workers int        `help:"How many programs run at once (default: 4 for each processor)." placeholder:"N"`
}

func (serveCmd) Help() string {
	return `
Serves a port of the running node until Ctrl-C. It runs the program once for each message: the message
is its standard input, and what it prints is the reply. If the program fails, the caller receives the
last line of its standard error. In the modes without a reply, this command prints it as a warning.
A last line such as {"app_code": 404, "message": "no such user"} is an expected error: the caller also
receives the code, and the call does not count as a failure of the port.

After Ctrl-C or SIGTERM, the calls in progress have 6 s to finish. If a port of mode send still has unhandled
messages then, the command prints their number and exits with 8. If the node stops, the command waits a minute
for it to return, and then serves the port again.

The variables KITH_FROM and KITH_NETWORK contain the sender and its network. A header such as request-id is in
KITH_HEADER_REQUEST_ID. In an open network, any node can call the port unless the configuration sets open.admit.
Without that key, you must therefore confirm with --net open, even if the node has no cluster.

Example:

    kith serve 8080 --name upper -- tr a-z A-Z
    kith serve 8081 --mode send -- logger -t kith
    kith serve 8082 --net both -- date
`
}

// maxWorkers limits the open files and the memory of both processes: each worker holds a connection to the node.
const maxWorkers = 12_480

func (c *serveCmd) Validate() error {
	if c.Workers < 0 {
		return errors.New("--workers must not be negative")
	}
	return checkUTF8("--name", c.Name, "the names of ports are text")
}

func (c *serveCmd) Run(a *app) error {
	if err := (command.Handler{Args: c.Command}).Check(); err != nil {
		return exit.Errorf(exit.Usage, "kith serve --help", "serve: %w", err)
	}
	if c.Workers > maxWorkers {
		c.Workers = maxWorkers
		a.Note("kith: warning: --workers has no effect above %d, because each worker needs a connection to the node", maxWorkers)
	}
	var lost error
	drained := func(err error) {
		if c.Mode == port.Send.String() {
			lost = err
		} else if err != nil { // callers get an error, and unreliable messages may be lost
			a.Note("kith: warning: %v", err)
		}
	}
	err := a.offer("kith: nothing to reload: the program is started for each message", func(ctx context.Context, client *admin.Client, ready func()) error {
		stopped := func() {
			a.Note("kith: warning: the node has stopped; port %d is served again if it is back within a minute", c.Port)
		}
		return locate.Outlast(ctx, client.Path(), stopped, func(client *admin.Client, served func()) error {
			return c.serve(ctx, a, client, func() { served(); ready() }, drained)
		})
	})
	if lost != nil {
		return exit.Errorf(exit.Partly, "", "serve port %d: %v", c.Port, lost)
	}
	return err
}

func (c *serveCmd) serve(ctx context.Context, a *app, client *admin.Client, ready func(), drained func(error)) error {
	var mode port.Mode
	if err := mode.UnmarshalText([]byte(c.Mode)); err != nil {
		return err
	}
	name := cmp.Or(c.Name, strings.ToValidUTF8(c.Command[0], "?"))
	losses := &command.Losses{Log: a.warnings()}
	return client.Serve(ctx, admin.Service{
		Network: c.Net.network(), Port: uint16(c.Port), Name: name, Mode: mode,
		Workers: cmp.Or(c.Workers, command.DefaultWorkers()),
		Handle: func(ctx context.Context, net admin.Network, m *port.Message) ([]byte, error) {
			return command.Handler{Args: c.Command, Network: string(net), Losses: losses}.Handle(ctx, m)
		},
		Drained: drained,
		Ready: func() {
			ready()
			network := ""
			if c.Net != "" {
				network = " network=" + string(c.Net)
			}
			a.Note("port %d %q mode=%s%s command=%q; Ctrl-C stops it", c.Port, name, mode, network, c.Command)
		},
	})
}
