package config

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A configuration that is generated outside the working directory has absolute paths, because only those work for
// every reader in every directory. It also records its own path, so that they can follow it when it is moved.
const originalPath = "original_path"

func checkOriginalPath(_ *Config, v value) error {
	text, ok := v.text()
	return rule(ok && (text == "" || filepath.IsAbs(text)))
}

// relocate changes the paths of a layer whose file has been moved together with the node's key.
func (r *reader) relocate(l Layer, fields []field) {
	recorded, original := textOf(fields, originalPath)
	_, key := textOf(fields, "key_file")
	if !filepath.IsAbs(original) || !filepath.IsAbs(key) || sameFile(l.Name, original) {
		return
	}
	for _, place := range placesOf(l, original) {
		m := move{from: filepath.Dir(original), to: filepath.Dir(place)}
		movedKey := m.apply(key)
		if isMissing(movedKey) {
			r.config.preferredKeys = append(r.config.preferredKeys, movedKey)
			continue
		}
		if !isMissing(key) && !sameFile(key, movedKey) {
			r.warn(recorded, "the configuration has moved, so the node uses "+movedKey+" and not "+key+"; remove this key to use the paths as they are written")
		}
		m.rewrite(fields, commonDir(m.from, key))
		return
	}
}

// textOf returns the field of a key, and its value if that is a text.
func textOf(fields []field, key string) (field, string) {
	i := slices.IndexFunc(fields, func(f field) bool { return f.key == key })
	if i < 0 {
		return field{}, ""
	}
	text, _ := value(fields[i].raw).text()
	return fields[i], text
}

// placesOf returns where the file of a layer may be now, in the order of preference. Programs pass only its text,
// so /srv/conf/a.json is then also looked for as a.json, conf/a.json and srv/conf/a.json in the working directory.
func placesOf(l Layer, original string) []string {
	if file, ok := locate(l.Name); ok {
		return []string{file}
	}
	places := []string{original}
	names := strings.Split(filepath.Clean(original), string(filepath.Separator))
	for i := len(names) - 1; i > 0; i-- {
		if file, ok := locate(filepath.Join(names[i:]...)); ok {
			places = append(places, file)
		}
	}
	return places
}

// locate returns the absolute path, without links, of a regular file.
func locate(path string) (file string, ok bool) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return "", false
	}
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return "", false
		}
		path = dir + string(filepath.Separator) + path // filepath.Abs would resolve .. without regard to links
	}
	file, err = filepath.EvalSymlinks(path)
	return file, err == nil
}

// A move has the earlier and the present directory of a configuration.
type move struct{ from, to string }

// apply returns where a file is if it has moved with the configuration. One on another drive has not.
func (m move) apply(path string) string {
	relative, err := filepath.Rel(m.from, path)
	if err != nil {
		return path
	}
	return filepath.Join(m.to, relative)
}

// rewrite changes the absolute paths below dir, which has moved as a whole, and those of other files that have moved.
func (m move) rewrite(fields []field, dir string) {
	for i, f := range fields {
		path, _ := value(f.raw).text()
		if k := lookup(f.key); k == nil || k.file == noFile || !filepath.IsAbs(path) {
			continue
		}
		moved := m.apply(path)
		if isBelow(dir, path) || (isMissing(path) && !isMissing(moved)) {
			fields[i].raw, _ = json.Marshal(moved) // never fails for a string
		}
	}
}

// commonDir returns dir, or its nearest parent that contains path.
func commonDir(dir, path string) string {
	for !isBelow(dir, path) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

func isBelow(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// isMissing is also true for a file in a directory that this user cannot enter, such as the home of another.
func isMissing(path string) bool {
	_, err := os.Stat(path)
	return err != nil
}
