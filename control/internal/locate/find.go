package locate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
)

// Find returns a client for a node of this user: by the path of its socket, its name, or its id or
// the beginning of it. A name takes precedence, because any id may begin with it. If which is empty,
// there must be only one node.
func Find(ctx context.Context, which string) (*admin.Client, error) {
	if isPath(which) {
		return openPath(ctx, which)
	}
	return find(ctx, which, nil)
}

// find lets narrow, unless it is nil, select among several matching nodes.
func find(ctx context.Context, which string, narrow func([]candidate) []candidate) (*admin.Client, error) {
	all, err := running(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, exit.Errorf(exit.NoNode, "kith --node PATH names the socket that kith up --admin PATH has opened",
			"cannot look for nodes: %w", err)
	}
	hits := matching(all, which)
	if which == "" || len(hits) == 0 { // a busy node may be the one that is meant
		for i := range all {
			if all[i].err != nil {
				all[i].ask(ctx, admin.AnswerTimeout)
			}
		}
		all = slices.DeleteFunc(all, candidate.hasEnded)
		hits = matching(all, which)
	}
	if len(hits) > 1 && narrow != nil {
		hits = narrow(hits)
	}
	for _, c := range all {
		if len(hits) != 1 || c.client != hits[0].client {
			c.client.Close()
		}
	}
	if len(hits) != 1 {
		return nil, findError(which, hits, all)
	}
	if hits[0].err != nil {
		return nil, exit.Errorf(exit.NoNode, "the process may be stopped or overloaded", "the node at %s does not answer: %v", hits[0].client.Path(), hits[0].err)
	}
	hits[0].attach(hits[0].client.Path(), hits[0].status)
	return hits[0].client, nil
}

func isForbidden(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrPermission)
}

// matching returns the nodes with this name, or else those whose id begins with it. An empty text matches all.
func matching(all []candidate, which string) []candidate {
	named := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return c.status.Name != which })
	if which != "" && len(named) > 0 { // a node of an open network may have no name
		return named
	}
	return slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !strings.HasPrefix(c.status.ID, which) })
}

func isPath(which string) bool {
	if strings.ContainsAny(which, `/\`) || slices.Contains([]string{socketExt, admin.TokenExt}, filepath.Ext(which)) {
		return true
	}
	info, err := os.Stat(which)
	return err == nil && info.Mode()&os.ModeSocket != 0
}

func openPath(ctx context.Context, path string) (*admin.Client, error) {
	d := open(path)
	status, err := d.client.Status(ctx)
	if err == nil {
		d.attach(path, status)
		return d.client, nil
	}
	d.client.Close()
	if errors.Is(err, os.ErrPermission) {
		return nil, exit.Errorf(exit.NoNode, "only the user that runs the node can use its socket, for example with sudo -u USER kith",
			"cannot reach the node at %s: %w", path, err)
	}
	return nil, exit.Errorf(exit.NoNode, "without --node, kith status finds the nodes of this user",
		"no running node at %s: %w", path, err)
}

// A candidate is a running node.
type candidate struct {
	*destination
	status admin.Status
	err    error // why the status is unknown
}

func (c *candidate) ask(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c.status, c.err = c.client.Status(ctx)
}

// hasEnded reports whether no node is at the socket. One that is too slow still counts: without it, a command
// would act on another node. The address in an old token file may belong to any program by now.
func (c candidate) hasEnded() bool {
	return c.err != nil && (!errors.Is(c.err, context.DeadlineExceeded) || filepath.Ext(c.client.Path()) == admin.TokenExt)
}

// running returns the nodes of this user, or if there are none, that of systemd.
func running(ctx context.Context) ([]candidate, error) {
	all, err := allSockets()
	if err != nil && !hasOtherLogin() {
		return nil, err
	}
	out := answering(ctx, all)
	if len(out) == 0 && seesService() {
		out = answering(ctx, []string{serviceSocket})
	}
	if len(out) == 0 {
		return nil, err
	}
	return out, nil
}

func answering(ctx context.Context, paths []string) (out []candidate) {
	for _, path := range paths {
		c := candidate{destination: open(path)}
		if c.ask(ctx, time.Second); !c.hasEnded() {
			out = append(out, c)
		} else {
			c.client.Close()
		}
	}
	return out
}

// Running returns the status of all nodes of this user that answer.
func Running(ctx context.Context) []admin.Status {
	all, _ := running(ctx) // callers only want a hint
	var out []admin.Status
	for _, c := range all {
		c.client.Close()
		if c.err == nil {
			c.status.Admin = c.client.Path() // JSON has changed it if it is not UTF-8
			out = append(out, c.status)
		}
	}
	return out
}

func findError(which string, hits, all []candidate) error {
	switch {
	case len(all) == 0 && isForbidden(serviceSocket) && seesService():
		return exit.Errorf(exit.NoNode, "sudo kith …", "no running node of this user; the service kith belongs to another one")
	case len(all) == 0 && isServiceConfig(serviceConfig) && seesService():
		return exit.Errorf(exit.NoNode, "systemctl status kith shows the state of the service, and sudo journalctl -u kith its errors; "+
			StartCommand(serviceConfig)+" starts it",
			"no running node: nothing answers in %s, or at %s", strings.Join(dirs(), " or "), serviceSocket)
	case len(all) == 0:
		return exit.Errorf(exit.NoNode, "kith up -c FILE starts a node; kith --node PATH names the socket of one, "+
			"for example of a service with another XDG_RUNTIME_DIR",
			"no running node: nothing answers in %s", strings.Join(dirs(), " or "))
	case len(hits) == 0:
		return exit.Errorf(exit.NoNode, "kith --node "+all[0].client.Path()+" …",
			"no running node %q; these nodes are running:\n%s", which, list(all))
	}
	name := hits[0].status.Name
	if name == "" || slices.ContainsFunc(hits[1:], func(c candidate) bool { return c.status.Name == name }) {
		name = hits[0].client.Path()
	}
	return exit.Errorf(exit.Usage, "kith --node "+name+" …",
		"several nodes are running; choose one with --node:\n%s", list(hits))
}

func list(all []candidate) string {
	var lines []string
	for _, c := range all {
		lines = append(lines, c.client.Path()+"  "+c.describe())
	}
	return strings.Join(lines, "\n")
}

// describe names the CA, because a machine can have the same name in two clusters.
func (c candidate) describe() string {
	s := &c.status
	switch {
	case c.err != nil:
		return "(does not answer)"
	case s.Issuer == "":
		return s.Name
	}
	return fmt.Sprintf("%s  id %.8s, at %s, cluster of %q", admin.Label(s.Name, s.SPIFFEID, s.ID), s.ID, s.Listening, s.Issuer)
}
