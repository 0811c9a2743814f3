package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"kith/cluster/internal/config"
)

// The configuration was written to old/conf/a.json, and the working directory is new.
func TestRelocate(t *testing.T) {
	const oldFile, oldKey, newFile, newKey = "old/conf/a.json", "old/pki/a.key", "new/conf/a.json", "new/pki/a.key"
	for name, test := range map[string]struct {
		present   []string
		layer     string
		want      string // the directory of the files
		preferred string // a key that the next start would use
		warnings  int
	}{
		"in place":               {present: []string{oldFile, oldKey, newKey}, layer: "../" + oldFile, want: "old"},
		"moved":                  {present: []string{newFile, newKey}, layer: "conf/a.json", want: "new"},
		"moved and renamed":      {present: []string{"far/away/etc/b", "far/away/pki/a.key", newKey}, layer: "../far/away/etc/b", want: "far/away"},
		"copied":                 {present: []string{oldFile, oldKey, newFile, newKey}, layer: "conf/a.json", want: "new", warnings: 1},
		"moved without its key":  {present: []string{oldKey, newFile}, layer: "conf/a.json", want: "old", preferred: newKey},
		"text, in place":         {present: []string{oldKey, newFile, newKey}, want: "old"},
		"text, moved":            {present: []string{newFile, newKey}, want: "new", preferred: oldKey},
		"text, an unrelated key": {present: []string{newKey}, want: "old"},
	} {
		t.Run(name, func(t *testing.T) {
			top, err := filepath.EvalSymlinks(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			at := func(path string) string { return filepath.Join(top, path) }
			tree := fstest.MapFS{}
			for _, path := range test.present {
				tree[path] = new(fstest.MapFile)
			}
			if err := os.CopyFS(top, tree); err != nil {
				t.Fatal(err)
			}
			t.Chdir(at("new"))
			data := fmt.Appendf(nil, `{"original_path": %q, "key_file": %q, "access_log": %q, "ca_cert_file": %q, "cert_file": "a.crt"}`,
				at(oldFile), at(oldKey), at("old/log"), at("outside/ca.pem"))
			flags := fmt.Appendf(nil, `{"state_file": %q}`, at("old/state"))
			c, err := config.FromLayers(config.Layer{Name: test.layer, Data: data}, config.Layer{Data: flags})
			if err != nil {
				t.Fatal(err)
			}
			got := []string{c.Key, c.AccessLog, c.CA, c.Cert, c.StateFile}
			want := []string{at(test.want + "/pki/a.key"), at(test.want + "/log"), at("outside/ca.pem"), "a.crt", at("old/state")}
			if !slices.Equal(got, want) || len(c.Warnings) != test.warnings {
				t.Errorf("FromLayers has %q and the warnings %v, want %q and %d", got, c.Warnings, want, test.warnings)
			}
			if test.preferred != "" && !slices.Contains(c.Paths(), at(test.preferred)) {
				t.Errorf("Paths = %q, want %s among them", c.Paths(), test.preferred)
			}
		})
	}
}
