package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"kith/cert"
	"kith/internal/atomicfile"
	"kith/internal/safetext"
)

const rootUser = 0

// issuesForOthers reports whether root keeps an offline CA in the directory of a service that has a key already. Further
// keys are then those of other machines, whose rights the service must not get.
func issuesForOthers(dir cert.Dir) (bool, error) {
	service, known := atomicfile.Owner(dir.Path)
	if os.Geteuid() != rootUser || !known || service == rootUser || !belongsTo(dir.CAKeyPath(), rootUser) {
		return false, nil
	}
	entries, err := os.ReadDir(dir.Path)
	if err != nil {
		return false, fmt.Errorf("look for the keys of user %d: %w", service, err)
	}
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return filepath.Ext(e.Name()) == ".key" && belongsTo(filepath.Join(dir.Path, e.Name()), service)
	}), nil
}

func belongsTo(path string, user uint32) bool {
	owner, known := atomicfile.Owner(path)
	return known && owner == user
}

// noteKeptKey prints a chown with -h, because the service could replace the key by a link to any file.
func noteKeptKey(a *app, dir cert.Dir, name string) {
	key := dir.KeyPath(name)
	if service, known := atomicfile.Owner(dir.Path); known && dir.ForOthers && belongsTo(key, rootUser) {
		a.Note("Root keeps %s, because the owner of the directory has a key already. If that user runs this node too: chown -h %d %s",
			key, service, safetext.Quote(key))
	}
}
