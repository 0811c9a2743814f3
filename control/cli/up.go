package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/daemon"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/control/internal/ownfiles"
	"kith/crypto"
	"kith/node"
)

// homeConfig is the configuration of kith up --relays. Other nodes dial its ID, so any port will do.
const homeConfig = `{"open": {"key_file": "node.key", "listen": "0.0.0.0:0", "relays": %s}}`

type upCmd struct {
	Config string   `short:"c" help:"The configuration, or - for standard input (default: kith.json, or the only NAME.json with the key pki/NAME.key; with an invitation none is needed)." placeholder:"FILE"`
	Relays []string `help:"Run a node of an open network without a configuration file. Give the enode URLs that kith relay prints." placeholder:"URL,…"`
	settings
	adminFlag
	logFlags
	WhileStdin    bool `help:"Stop the node when standard input ends. With -c -, standard input must begin with the configuration."`
	IgnoreSignals bool `help:"With --while-stdin: keep running after SIGINT, SIGTERM and SIGQUIT." env:"KITH_IGNORE_SIGNALS"`

	started startPlace
}

func (c *upCmd) Validate() error {
	if c.Relays != nil && c.Config != "" {
		return errors.New("--relays replaces the configuration; with --config, use the key open.relays")
	}
	if c.Relays != nil && strings.TrimSpace(strings.Join(c.Relays, "")) == "" { // such as an unset variable of the shell
		return errors.New("--relays: the line of the relay is missing")
	}
	if c.IgnoreSignals && !c.WhileStdin {
		return errors.New("--ignore-signals (KITH_IGNORE_SIGNALS) needs --while-stdin, so that the node stops with its parent")
	}
	return nil
}

func (upCmd) Help() string {
	return `
Runs a node of a private cluster, of an open network or of both, as the configuration says. It prints one
line for each event in its networks. Ctrl-C, SIGTERM and kith leave stop it: the node finishes the calls
that it is handling and notifies the other nodes, by default within ten seconds. A second Ctrl-C stops it
at once.

With --relays it reads no configuration file, keeps its key in node.key, and prints its id in the open network.
Nodes with the same relays can then reach each other, for example with kith expose --to ID. The command fails if
a node with that key already runs on this machine.

SIGHUP, like kith reload, makes it load changed certificates, access rules, served ports and forwards, and say
which other changes of the configuration need a restart. If its terminal is closed, the node stops, unless it
was started with nohup.

With the configuration key invitation or the variable KITH_INVITATION, a node without a valid certificate first
gets one, as kith join does. It also gets a new key and certificate if its certificate has expired, was copied
from another machine, or is from a CA that has been replaced. A revoked node exits instead, and must run kith
join. An expired certificate can also be renewed, if a signer (a member with the CA key) sets
renew_expired_days. The command keeps trying until the cluster answers; with --while-stdin, it gives up after a
minute.

A program that starts its own node passes --while-stdin, so that the node stops with it. A supervisor often
signals both processes at once. With --ignore-signals the node keeps running then, so the program can finish its
work.

As a service of systemd it supports Type=notify, WatchdogSec, and kith reload or SIGHUP for ExecReload.

If a certificate is not valid yet, the command waits for the clock. If the certificate files get a new key, it
restarts the node before the old certificate expires. With --while-stdin it exits instead: with 3 in the first
case, and with 1 in the second.

The exit code is 3 if the configuration or a certificate is invalid, 7 if the invitation is rejected or its node
revoked, and 9 if another member with the same key has started.

Example:

    kith up -c a.json
    kith up -c a.json --set local_host=127.0.0.1:0 --admin /tmp/a.sock
    kith up -c open.json --set open.listen=127.0.0.1:0
`
}

type adminFlag struct {
	Admin string `help:"Path of the local socket (default: in $XDG_RUNTIME_DIR/kith)." placeholder:"PATH"`
}

func (c *upCmd) Run(a *app) error {
	if c.IgnoreSignals {
		a.ctx = ignoreInterrupts(a.ctx)
		_ = os.Unsetenv("KITH_IGNORE_SIGNALS") // not for the programs that serve ports; fails only for an invalid name
	}
	if err := c.locateConfig(a); err != nil {
		return err
	}
	n := c.newNode(a)
	defer n.joined()
	conf, err := c.loadFirst(a)
	if err != nil {
		return err
	}
	if c.Relays != nil && conf.Open != nil {
		if err := checkKeyUnused(a.ctx, conf.Open.KeyFile, cmp.Or(c.Admin, conf.Admin)); err != nil {
			return err
		}
	}
	return n.serve(conf)
}

// checkKeyUnused prevents a second start in one directory, which no fixed port does with --relays. The relays would
// send callers to the new process, while the exposed ports stay with the old one.
func checkKeyUnused(ctx context.Context, keyFile, socket string) error {
	key, err := crypto.LoadKey(keyFile)
	if err != nil {
		return nil // the start creates the key, or reports the error
	}
	id := node.V4ID(key.Public()).Hex()
	for _, s := range runningNodes(ctx, socket) {
		if s.Open != nil && s.Open.ID == id {
			return exit.Errorf(exit.Failed, "kith status shows it, and kith leave stops it; start a second node in another directory",
				"process %d already runs the node of %s", s.PID, keyFile)
		}
	}
	return nil
}

// runningNodes returns the nodes of this user that answer, including the one at socket, which may be empty.
func runningNodes(ctx context.Context, socket string) []admin.Status {
	all := locate.Running(ctx)
	if socket == "" {
		return all
	}
	client := admin.Open(socket)
	defer client.Close()
	if s, err := client.Status(ctx); err == nil {
		all = append(all, s)
	}
	return all
}

// locateConfig chooses the file, if there is one, and the directory at which its paths start.
func (c *upCmd) locateConfig(a *app) (err error) {
	switch {
	case c.Relays != nil:
	case c.Config != "":
		if c.started, err = c.startPlace(c.Config); err != nil {
			return err
		}
		err = c.enterConfigDir(a, &c.Config, &c.Admin)
	case exists(daemon.DefaultConfig):
		c.Config = daemon.DefaultConfig
	case !c.isInvited(a):
		c.Config, err = configOfInit()
	}
	return err
}

// isInvited reports whether variables or flags have an invitation.
func (c *upCmd) isInvited(a *app) bool {
	invites := func(set string) bool { return strings.HasPrefix(set, "invitation") }
	return a.invitation != "" || os.Getenv(envName("invitation_file")) != "" || slices.ContainsFunc(c.Set, invites)
}

// ownFiles has the file of the configuration, and the files that the next start would prefer.
func (c *upCmd) ownFiles() *ownfiles.Set {
	own := new(ownfiles.Set)
	if c.Config == "-" {
		own.Withhold("/dev/stdin") // on Linux, it leads to the file that the shell has opened
	} else {
		own.Withhold(cmp.Or(c.Config, daemon.DefaultConfig))
		c.started.withhold(own)
	}
	return own
}

// loadFirst loads the configuration. If standard input says how long to run, it reads only one JSON value
// there.
func (c *upCmd) loadFirst(a *app) (*cluster.Config, error) {
	if c.Config != "-" || !c.WhileStdin {
		return c.loadFile(a)
	}
	var value json.RawMessage
	if err := json.NewDecoder(io.LimitReader(a.stdin, maxFile)).Decode(&value); err != nil {
		return nil, exit.Errorf(exit.Config, "", "config: standard input: %w", err)
	}
	return c.parse(a, c.Config, value)
}

// loadFile loads the configuration. Without a file, variables or flags must have relays or an invitation.
func (c *upCmd) loadFile(a *app) (*cluster.Config, error) {
	if c.Relays != nil {
		return c.parse(a, "--relays", fmt.Appendf(nil, homeConfig, listJSON(strings.Join(c.Relays, ","))))
	}
	if c.Config != "" {
		return c.load(a, c.Config)
	}
	if !c.isInvited(a) {
		return nil, exit.Errorf(exit.Usage, "kith init begins a cluster, and kith join joins one; kith up --help",
			"missing flags: --config=FILE, because there is neither %s nor %s", daemon.DefaultConfig, invitationVariable)
	}
	return c.parse(a, "", []byte("{}"))
}
