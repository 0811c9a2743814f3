//go:build unix

package locate

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

func TestSockets_NodeInAnotherDir(t *testing.T) {
	shared, ofNode, other := socketDir(t), socketDir(t), socketDir(t)
	usual := sharedDir
	sharedDir = func() string { return shared }
	defer func() { sharedDir = usual }()

	t.Setenv("XDG_RUNTIME_DIR", ofNode)
	l, err := Listen("", "id", "a")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	l.Keep(ctx, slog.Default())

	released := PathIn(filepath.Join(ofNode, "kith"), "a")
	for _, dir := range []string{ofNode, other} {
		t.Setenv("XDG_RUNTIME_DIR", dir)
		if got, err := allSockets(); err != nil || len(got) != 1 || !sameFile(got[0], released) || !IsNodeSocket(released) {
			t.Errorf("from %s: sockets = %v, %v, want only %s, as that of a node", dir, got, err, released)
		}
	}

	if err := os.Chmod(shared, 0o777); err != nil {
		t.Fatal(err)
	}
	if got, err := allSockets(); len(got) != 0 || err != nil || linkDir() == nil {
		t.Errorf("a directory that others can write is used: sockets = %v, %v", got, err)
	}
}
