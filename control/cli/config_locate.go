package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"kith/control/internal/daemon"
	"kith/control/internal/exit"
	"kith/control/internal/ownfiles"
	"kith/internal/safetext"
)

// configOfInit returns the configuration that kith init has written into the working directory, or "".
func configOfInit() (string, error) {
	var files []string
	for _, c := range ownfiles.InitConfigs(".") {
		if conf := readOldConfiguration(c.File); conf != nil && isSamePath(conf.Key, c.Key) {
			files = append(files, c.File)
		}
	}
	switch len(files) {
	case 0:
		return "", nil
	case 1:
		return files[0], nil
	}
	return "", exit.Errorf(exit.Usage, "kith up -c "+safetext.Quote(files[0]),
		"missing flags: --config=FILE, because this directory has several configurations: %s", strings.Join(files, ", "))
}

// enterConfigDir makes the directory of a configuration the working directory if only there the node's key is
// found. That also covers the paths that only the programs in serve understand. The file and the other paths
// then become absolute.
func (s settings) enterConfigDir(a *app, file *string, paths ...*string) error {
	dir, key := filepath.Dir(*file), s.relativeKey(*file)
	beside := filepath.Join(dir, key)
	switch {
	case key == "" || !exists(beside) || isSamePath(key, beside):
		return nil
	case exists(key):
		a.Note("kith: warning: using %s of the working directory; to use %s, run the command in %s", key, beside, dir)
		return nil
	}
	if err := makeAbsolute(append(paths, file)...); err != nil {
		return err
	}
	if err := os.Chdir(dir); err != nil {
		return fmt.Errorf("config: %w", err)
	}
	a.Note("kith: relative paths start at %s", filepath.Dir(*file))
	return nil
}

// A startPlace is where a new file would give the next start another configuration, identity or CA.
type startPlace struct {
	dir string // the working directory before enterConfigDir, or "" if that will not leave it
	key string // the path in it that enterConfigDir prefers
}

// startPlace must be called before enterConfigDir, for which the key alone decides.
func (s settings) startPlace(file string) (startPlace, error) {
	key := s.relativeKey(file)
	if key == "" {
		return startPlace{}, nil
	}
	dir, err := os.Getwd()
	if errors.Is(err, fs.ErrNotExist) { // a deleted directory gets no files
		return startPlace{}, nil
	} else if err != nil {
		return startPlace{}, fmt.Errorf("config: locate %s: %w", key, err)
	}
	return startPlace{dir: dir, key: dir + string(filepath.Separator) + key}, nil // filepath.Join would resolve .. without regard to links
}

// withhold adds the files that the next start would prefer, there and in the present working directory.
func (p startPlace) withhold(own *ownfiles.Set) {
	own.Withhold(p.key)
	for _, dir := range []string{".", cmp.Or(p.dir, ".")} {
		own.Withhold(filepath.Join(dir, daemon.DefaultConfig))
		own.AddStartDir(dir)
	}
}

// relativeKey returns the path of the key if the file alone decides it and it is relative, otherwise "". A file with
// an invitation can be shared by nodes that each create a key in their own directory.
func (s settings) relativeKey(file string) string {
	_, inVariable := os.LookupEnv(envName("key_file"))
	inFlag := slices.ContainsFunc(s.Set, func(set string) bool { return strings.HasPrefix(set, "key_file=") })
	conf := readOldConfiguration(file)
	if inVariable || inFlag || conf == nil || conf.Invitation != "" || conf.InvitationFile != "" || filepath.IsAbs(conf.Key) {
		return ""
	}
	return conf.Key
}

// anchorPaths makes the paths for a new configuration absolute, unless that is in the working directory, where
// enterConfigDir finds the files. It returns the lines that let the configuration be moved all the same. A
// directory of keys that the user has given as an absolute path stays where it is.
func anchorPaths(config string, keyDir *string, others ...*string) (lines []string, err error) {
	if isSamePath(filepath.Dir(config), ".") {
		return nil, nil
	}
	isFixed := filepath.IsAbs(*keyDir)
	if err := makeAbsolute(append(others, keyDir, &config)...); err != nil {
		return nil, err
	}
	if isFixed || !utf8.ValidString(config) { // a configuration can only contain text
		return nil, nil
	}
	return []string{jsonLine("original_path", config)}, nil
}

// makeAbsolute skips empty paths and "-".
func makeAbsolute(paths ...*string) error {
	for _, path := range paths {
		if *path == "" || *path == "-" {
			continue
		}
		absolute, err := filepath.Abs(*path)
		if err != nil {
			return fmt.Errorf("config: locate %s: %w", *path, err)
		}
		*path = absolute
	}
	return nil
}

// isSamePath reports whether two paths lead to one file, which need not exist.
func isSamePath(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	if errX == nil && errY == nil {
		return os.SameFile(x, y)
	}
	return makeAbsolute(&a, &b) == nil && a == b
}
