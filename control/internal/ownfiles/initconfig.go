package ownfiles

import (
	"os"
	"path/filepath"
	"strings"

	"kith/cert"
)

// initKeyDir is where kith init creates keys by default.
const initKeyDir = "pki"

// An InitConfig has the paths of a configuration that kith init writes by default, and of its key.
type InitConfig struct{ File, Key string }

// InitConfigs returns NAME.json for each key pki/NAME.key of a node in dir. The files need not exist. Without flags,
// kith up chooses only among these, and members cannot add to them after [Set.AddStartDir].
func InitConfigs(dir string) (all []InitConfig) {
	keys := cert.Dir{Path: filepath.Join(dir, initKeyDir)}
	entries, _ := os.ReadDir(keys.Path) // kith up cannot find a key in an unreadable directory either
	for _, e := range entries {
		name, isKey := strings.CutSuffix(e.Name(), ".key")
		if key := keys.KeyPath(name); isKey && key != keys.CAKeyPath() {
			all = append(all, InitConfig{File: filepath.Join(dir, name+".json"), Key: key})
		}
	}
	return all
}

// AddStartDir adds a directory in which the next kith up may look for the files of kith init.
func (o *Set) AddStartDir(dir string) { o.add(startDir, dir) }

// filesOfInit returns the paths at which a new file would change the choice of kith up in dir.
func filesOfInit(dir string) []string {
	paths := []string{filepath.Join(dir, initKeyDir, "*.key")}
	for _, c := range InitConfigs(dir) {
		paths = append(paths, c.File)
	}
	return paths
}
