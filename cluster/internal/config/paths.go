package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kith/crypto"
	"kith/internal/secret"
)

// A fileUse is what a node does with the file that a key names. The checks of files, and the files that exposed
// directories withhold, follow from it.
type fileUse uint8

const (
	noFile        fileUse = iota
	read                  // it must exist
	readBySigner          // it must exist, unless CAKeyErr explains why the node is no signer
	readIfPresent         // it may be missing, but is never overwritten
	written               // it must not be the file of another key
)

// A keyPath is a key and the file that it names.
type keyPath struct {
	*Key
	path string
}

// keyPaths returns the keys that name a file, in the order of the table.
func (c *Config) keyPaths() (all []keyPath) {
	for _, k := range table() {
		if k.file == noFile || (k.Open && c.Open == nil) {
			continue
		}
		if path := *k.at(c).(*string); path != "" {
			all = append(all, keyPath{&k, path})
		}
	}
	return all
}

// Paths implements cluster.Config.Paths.
func (c *Config) Paths() (paths []string) {
	for _, p := range c.keyPaths() {
		paths = append(paths, p.path)
	}
	return append(paths, c.preferredKeys...)
}

// CheckFiles implements cluster.Config.CheckFiles.
func (c *Config) CheckFiles() error {
	if problems := append(c.sharedFiles(), c.unreadableFiles()...); len(problems) > 0 {
		return &ConfigError{problems}
	}
	return nil
}

// sharedFiles finds the files that would be lost: a node moves a state file with other content aside, for example.
func (c *Config) sharedFiles() (problems []Problem) {
	all := c.keyPaths()
	taken := slices.DeleteFunc(slices.Clone(all), func(p keyPath) bool { return p.file == written })
	for _, p := range all {
		if p.file != written {
			continue
		}
		if i := slices.IndexFunc(taken, p.sameFile); i >= 0 {
			problems = append(problems, c.fileProblem(p.Key, "must not be the file of ", errors.New(taken[i].Name)))
		}
		taken = append(taken, p)
	}
	return problems
}

func (c *Config) unreadableFiles() (problems []Problem) {
	isSigner := c.CAKeyErr() == nil
	for _, p := range c.keyPaths() {
		switch {
		case p.file == read, p.file == readBySigner && isSigner:
			if err := tryOpen(p.path); err != nil {
				problems = append(problems, c.fileProblem(p.Key, "cannot be opened: ", err))
			}
		case p.Open && p.secret == privateKey:
			if _, err := crypto.LoadKey(p.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				problems = append(problems, c.fileProblem(p.Key, "cannot be read: ", err))
			}
		}
	}
	return problems
}

func tryOpen(path string) error {
	file, err := os.Open(path)
	switch {
	case err == nil:
		return file.Close()
	case strings.HasPrefix(path, "~"):
		return errors.New("write the whole path, because only a shell replaces ~")
	}
	return err
}

func (c *Config) fileProblem(k *Key, rule string, cause error) Problem {
	if e, ok := errors.AsType[*fs.PathError](cause); ok {
		cause = e.Err // the path is in the problem already
	}
	rule += cause.Error()
	f, _ := c.find(k.Name) // missing if the program has set the field
	if k.secret == passphrase && f.isSecret() {
		rule += "; " + secret.NotPassphrase
	}
	return Problem{f.origin, f.line, k.Name, f.shown(), rule}
}

func (p keyPath) sameFile(other keyPath) bool { return sameFile(p.path, other.path) }

// sameFile reports whether two paths lead to one regular file, or will once it has been created.
func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	if errX == nil && errY == nil {
		return os.SameFile(x, y) && x.Mode().IsRegular()
	}
	x, errX = os.Stat(filepath.Dir(a))
	y, errY = os.Stat(filepath.Dir(b))
	if errX == nil && errY == nil {
		return os.SameFile(x, y) && filepath.Base(a) == filepath.Base(b)
	}
	return filepath.Clean(a) == filepath.Clean(b)
}
