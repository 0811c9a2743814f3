package locate

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/deadline"
)

// These are the rules of docs/internals/CLIENTS.md, which the npm package and the Python client follow too.

const (
	returnTimeout  = time.Minute
	searchInterval = 200 * time.Millisecond
)

// Outlast calls use with a client of the node at a path. If that node stops after use has called begun, Outlast calls
// stopped, waits a minute for the next process of the same node, and calls use again. It returns the last error of use.
func Outlast(ctx context.Context, path string, stopped func(), use func(c *admin.Client, begun func()) error) error {
	node, err := knownAt(ctx, path)
	if err != nil {
		return err
	}
	return node.outlast(ctx, stopped, use)
}

func (n *knownNode) outlast(ctx context.Context, stopped func(), use func(c *admin.Client, begun func()) error) error {
	for end := (time.Time{}); ; {
		hasBegun := false
		err := n.use(ctx, func(c *admin.Client) error { return use(c, func() { hasBegun = true }) })
		switch {
		case ctx.Err() != nil || exit.CodeOf(err) != exit.NoNode:
			return err
		case hasBegun:
			end = time.Now().Add(returnTimeout)
			stopped()
		case end.IsZero():
			return err // there is nothing to restore
		}
		var why string
		if n, why = n.awaitSuccessor(ctx, end); n == nil {
			return cmp.Or(ctx.Err(), fmt.Errorf("%w, and has not returned within a minute%s", err, why))
		}
	}
}

// A knownNode is a node as a command has found it.
type knownNode struct {
	file   nodeFile
	status admin.Status // its Admin is the path of file
}

// A nodeFile is the socket or token file of a node.
type nodeFile struct {
	path   string
	owners [2]int // without and with following a symbolic link
	info   fs.FileInfo
}

func fileAt(path string) (nodeFile, error) {
	link, err := os.Lstat(path)
	if err != nil {
		return nodeFile{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nodeFile{}, err
	}
	os.SameFile(info, info) // on Windows, the first comparison reads the identity of a file
	return nodeFile{path, [2]int{ownerOf(link), ownerOf(info)}, info}, nil
}

func (f nodeFile) is(other nodeFile) bool {
	return f.owners == other.owners && os.SameFile(f.info, other.info) && f.info.ModTime().Equal(other.info.ModTime())
}

func knownAt(ctx context.Context, path string) (*knownNode, error) {
	file, err := fileAt(path)
	if err != nil {
		return nil, exit.Errorf(exit.NoNode, "kith up -c FILE starts a node", "no running node: %w", err)
	}
	return file.ask(ctx)
}

// ask returns the node that answers at the file.
func (f nodeFile) ask(ctx context.Context) (*knownNode, error) {
	c := admin.Open(f.path)
	defer c.Close()
	status, err := c.Status(ctx)
	status.Admin = f.path
	return &knownNode{f, status}, err
}

// use calls f with a client of the node. Meanwhile it notices a renewal that changes the name or the CAs.
func (n *knownNode) use(ctx context.Context, f func(*admin.Client) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var refresh sync.WaitGroup
	defer refresh.Wait()
	defer cancel()
	refresh.Go(func() {
		for deadline.Sleep(ctx, refreshInterval) {
			if now, err := n.file.ask(ctx); err == nil && now.status.Started.Equal(n.status.Started) {
				n.status = now.status
			}
		}
	})
	c := admin.Open(n.file.path)
	defer c.Close()
	return f(c)
}

// awaitSuccessor returns nil if there is none until the end. why then continues a sentence, if another node has had the path.
func (n *knownNode) awaitSuccessor(ctx context.Context, end time.Time) (next *knownNode, why string) {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for {
		next, rejected := n.successorAt(ctx, n.file.path)
		if rejected != "" {
			why = "; " + n.file.path + " " + rejected
		}
		if next == nil {
			next = n.movedSuccessor(ctx)
		}
		if next != nil || !deadline.Sleep(ctx, searchInterval) {
			return next, why
		}
	}
}

// movedSuccessor returns the oldest successor at another path, or nil.
func (n *knownNode) movedSuccessor(ctx context.Context) *knownNode {
	if !isNamedAfter(n.file.path, n.status.ID) {
		return nil // the user has chosen the path, so it stays
	}
	others := Running(ctx)
	slices.SortFunc(others, func(a, b admin.Status) int { return a.Started.Compare(b.Started) })
	for _, other := range others {
		if next, _ := n.successorAt(ctx, other.Admin); next != nil {
			return next
		}
	}
	return nil
}

func isNamedAfter(path, id string) bool {
	return strings.HasPrefix(id, strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)))
}

// successorAt returns the successor at a path, or why the node there is none. Both are empty if no new node answers.
func (n *knownNode) successorAt(ctx context.Context, path string) (next *knownNode, rejected string) {
	file, err := fileAt(path)
	switch {
	case err != nil:
		return nil, ""
	case file.owners != n.file.owners:
		return nil, "belongs to another user"
	case file.is(n.file):
		return nil, "" // the port in an old token file may belong to any program
	}
	next, err = file.ask(ctx)
	if err != nil {
		return nil, ""
	}
	if !isSameNode(&next.status, &n.status) {
		return nil, "belongs to another node"
	}
	if now, err := fileAt(path); err != nil || !now.is(file) {
		return nil, "" // the answer may be that of another file
	}
	return next, ""
}

func isSameNode(next, old *admin.Status) bool {
	switch {
	case next.Network != old.Network:
		return false
	case old.Network == admin.NetOpen:
		return next.ID == old.ID
	}
	return succeeds(next, old)
}
