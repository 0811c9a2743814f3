package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"kith/cert"
	"kith/internal/atomicfile"
)

// An initUndo removes the CA that a failed kith init has created. The next one would take it for that of an existing
// cluster, and so would not configure a signer. The zero value removes nothing.
type initUndo struct {
	dir    string
	before []string // the paths of the files that dir had
	own    []string // those that kith init writes, the last one first
}

// undoWait is how long an initUndo waits for another command that writes to the directory.
const undoWait = 30 * time.Second

func planUndo(dir cert.Dir, name string) (initUndo, error) {
	u := initUndo{dir: filepath.Clean(dir.Path)}
	u.own = []string{
		dir.CertPath(name), dir.KeyPath(name), filepath.Join(u.dir, "issued.pem"),
		dir.CRLPath() + ".bak", dir.CRLPath(), dir.CAPath(), dir.CAKeyPath(),
	}
	var err error
	u.before, err = u.added()
	return u, err
}

// added returns the paths of the files that the directory did not have before.
func (u initUndo) added() (paths []string, err error) {
	entries, err := os.ReadDir(u.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if path := filepath.Join(u.dir, e.Name()); !slices.Contains(u.before, path) {
			paths = append(paths, path)
		}
	}
	return paths, err
}

func (u initUndo) run(a *app) {
	if u.dir == "" {
		return
	}
	if err := u.remove(); err != nil {
		a.Note("kith: warning: the new CA stays in %s, so the next kith init needs another --dir to create a signer: %v", u.dir, err)
	}
}

func (u initUndo) remove() error {
	unlock, err := atomicfile.LockDir(u.dir, undoWait)
	if err != nil {
		return err
	}
	defer unlock()
	added, err := u.added()
	if err != nil {
		return err
	}
	for _, path := range added {
		if filepath.Ext(path) == ".crt" && !slices.Contains(u.own, path) {
			return fmt.Errorf("another command has issued %s", path)
		}
	}
	for _, path := range u.own {
		if !slices.Contains(added, path) {
			continue
		}
		if err := atomicfile.Remove(path); err != nil {
			return err
		}
	}
	return nil
}
