package config_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kith/cluster/internal/config"
)

// pathKeys recognizes the keys by their rules, so that it includes one whose row does not declare its file.
func pathKeys() []config.Key {
	return slices.DeleteFunc(config.Keys(), func(k config.Key) bool { return !strings.HasPrefix(k.Rule(), "must be the path of") })
}

func withPath(k config.Key, path string) (*config.Config, error) {
	set := fmt.Sprintf(`{%q: %q}`, strings.TrimPrefix(k.Name, "open."), path)
	if k.Open {
		set = `{"open": ` + set + `}`
	}
	base := `{` + required + `, "ca_key_file": "ca.key", "state_file": "state"}`
	return config.FromLayers(config.Layer{Data: []byte(base)}, config.Layer{Data: []byte(set)})
}

func TestPaths_EveryKeyIsListedAndChecked(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	state := filepath.Join(dir, "state")
	for _, k := range pathKeys() {
		c, err := withPath(k, state)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(c.Paths(), state) {
			t.Errorf("Paths = %q, want that of %s", c.Paths(), k.Name)
		}
		if err := c.CheckFiles(); k.Name != "state_file" && !strings.Contains(fmt.Sprint(err), "must not be the file of") {
			t.Errorf("CheckFiles = %v, want that %s cannot be the state file", err, k.Name)
		}
	}
}

func TestPaths_NoKeyAcceptsOrShowsAPrivateKey(t *testing.T) {
	key := "MC4CAQ" + strings.Repeat("A", 58)
	for _, k := range pathKeys() {
		if _, err := withPath(k, key); err == nil || strings.Contains(err.Error(), key[:10]) {
			t.Errorf("%s: FromLayers = %v, want an error without the value", k.Name, err)
		}
	}
}
