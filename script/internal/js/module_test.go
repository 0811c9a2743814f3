package js

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func loader(files map[string]string) Loader {
	return Loader{
		Resolve: func(from, spec string) (string, error) {
			if name, ok := strings.CutPrefix(spec, "./"); ok {
				return name, nil
			}
			return "", fmt.Errorf("cannot find %q from %s", spec, from)
		},
		Load: func(name string) (string, error) {
			if src, ok := files[name]; ok {
				return src, nil
			}
			return "", fmt.Errorf("no file %s", name)
		},
		Meta: func(name string, meta Value) error { return meta.Set("url", meta.vm.String("file:///"+name)) },
	}
}

func TestImport(t *testing.T) {
	files := map[string]string{
		"a.js":       "import {b, up} from './b.js'; up(); export const url = import.meta.url; export default b",
		"b.js":       "export let b = 1; export const up = () => b++",
		"wait.js":    "export const v = await Promise.resolve(7)",
		"cycle.js":   "import * as me from './cycle.js'; export const n = 3; export const get = () => me.n",
		"dynamic.js": "export const v = (await import('./b.js')).b",
		"bad.js":     "import './missing.js'",
		"alien.js":   "import 'fs'",
		"syntax.js":  "export const",
		"throw.js":   "throw new RangeError('r')",
		"noexport":   "import {zip} from './b.js'",
	}
	for _, tt := range []struct{ name, key, want string }{
		{"a.js", "default", "2"},
		{"a.js", "url", "file:///a.js"},
		{"wait.js", "v", "7"},
		{"cycle.js", "n", "3"},
		{"dynamic.js", "v", "1"},
		{"bad.js", "", "Error: no file missing.js"},
		{"alien.js", "", `Error: cannot find "fs" from alien.js`},
		{"syntax.js", "", "SyntaxError: "},
		{"throw.js", "", "RangeError: r"},
		{"noexport", "", "SyntaxError: Could not find export 'zip' in module 'b.js'"},
		{"nowhere", "", "Error: no file nowhere"},
	} {
		vm := newVM(t, Limits{})
		vm.SetLoader(loader(files))
		err := vm.Do(func() error {
			p, err := vm.Import(tt.name)
			if err != nil {
				return err
			}
			if err := vm.Jobs(); err != nil {
				return err
			}
			state, v := p.Promise()
			if state == Rejected {
				return v.Thrown()
			}
			got, err := v.Get(tt.key)
			if tt.key == "" || err != nil || got.String() != tt.want {
				t.Errorf("%s of %s = %v (%v, %v), want %v", tt.key, tt.name, got, state, err, tt.want)
			}
			return nil
		})
		if tt.key == "" && (err == nil || !strings.HasPrefix(err.Error(), tt.want)) {
			t.Errorf("Import(%s) = %v, want %v", tt.name, err, tt.want)
		}
	}
}

func TestImport_Dynamic(t *testing.T) {
	vm := newVM(t, Limits{})
	bad := errors.New("not today")
	vm.SetLoader(Loader{Load: func(name string) (string, error) {
		if name == "no" {
			return "", bad
		}
		return "export const x = " + name, nil
	}})
	vm.Do(func() error {
		ok, err := vm.Script("s.js", "import('41').then(m => m.x + 1)")
		if err != nil {
			t.Fatal(err)
		}
		no, err := vm.Script("s.js", "import('no')")
		if err != nil {
			t.Fatal(err)
		}
		vm.Jobs()
		if _, v := ok.Promise(); v.String() != "42" {
			t.Errorf("import = %v", v)
		}
		if _, v := no.Promise(); !errors.Is(v.Thrown(), bad) {
			t.Errorf("import = %v", v.Thrown())
		}
		return nil
	})
}
