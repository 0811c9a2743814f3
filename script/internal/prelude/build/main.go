// The build command creates ../dist from ../js. It installs the npm packages of
// js/package-lock.json, bundles each part with esbuild, and collects the licences.
//
//	go run ./script/internal/prelude/build
//
// It needs npm, and the network or npm's cache. -js and -dist select other directories.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

func main() {
	here := "script/internal/prelude"
	js := flag.String("js", filepath.Join(here, "js"), "directory of the sources")
	dist := flag.String("dist", filepath.Join(here, "dist"), "directory to write")
	flag.Parse()
	if err := build(*js, *dist); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// build creates dist from js. It works in a copy of js, so that node_modules is not created in the
// repository.
func build(js, dist string) error {
	work, err := os.MkdirTemp("", "prelude")
	if err != nil {
		return fmt.Errorf("build: %w", err)
	}
	defer os.RemoveAll(work)
	// esbuild reports paths without symbolic links.
	if work, err = filepath.EvalSymlinks(work); err != nil {
		return fmt.Errorf("build: %w", err)
	}
	if err := os.CopyFS(work, os.DirFS(js)); err != nil {
		return fmt.Errorf("build: copy %s: %w", js, err)
	}
	if err := installPackages(work); err != nil {
		return err
	}
	bundles, packages, err := bundle(work)
	if err != nil {
		return err
	}
	bundles["LICENSES"], err = licences(work, packages)
	if err != nil {
		return err
	}
	return writeFolder(dist, bundles)
}

// installPackages runs npm ci. It prevents the packages from running their install scripts.
func installPackages(dir string) error {
	cmd := exec.Command("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build: npm ci: %w\n%s", err, out)
	}
	return nil
}

// writeFolder writes files to dir and deletes all others.
func writeFolder(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("build: %w", err)
	}
	old, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("build: %w", err)
	}
	for _, f := range old {
		if files[f.Name()] == nil {
			if err := os.Remove(filepath.Join(dir, f.Name())); err != nil {
				return fmt.Errorf("build: %w", err)
			}
		}
	}
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return fmt.Errorf("build: %w", err)
		}
	}
	return nil
}

// A part is a function with the parameters host and core that returns its exports; its require asks
// the core. The core is a function with the parameter host that returns api.
const (
	coreHead = `(function(host){"use strict";var api;`
	coreFoot = `return api})`
	partHead = `(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;`
	partFoot = `return module.exports})`
)

// bundle returns the files of dist, and the directories of the packages in them.
func bundle(dir string) (files map[string][]byte, packages []string, err error) {
	files = make(map[string][]byte)
	parts, err := filepath.Glob(filepath.Join(dir, "parts", "*.js"))
	if err != nil {
		return nil, nil, fmt.Errorf("build: %w", err)
	}
	entries := append([]string{filepath.Join(dir, "core", "main.js")}, parts...)
	used := make(map[string]bool)
	for _, entry := range entries {
		name, head, foot, format := filepath.Base(entry), partHead, partFoot, api.FormatCommonJS
		if name == "main.js" {
			name, head, foot, format = "core.js", coreHead, coreFoot, api.FormatIIFE
		}
		code, inputs, err := bundleOne(dir, entry, format)
		if err != nil {
			return nil, nil, fmt.Errorf("build: %s: %w", name, err)
		}
		files[name] = []byte(head + strings.TrimSpace(code) + "\n" + foot + "\n")
		for _, in := range inputs {
			if p := packageDir.FindString(in); p != "" {
				used[p] = true
			}
		}
	}
	for p := range used {
		packages = append(packages, p)
	}
	slices.Sort(packages)
	return files, packages, nil
}

// packageDir matches the directory of a file's package.
var packageDir = regexp.MustCompile(`^node_modules/(@[^/]+/)?[^/]+`)

func bundleOne(dir, entry string, format api.Format) (code string, inputs []string, err error) {
	out := api.Build(api.BuildOptions{
		AbsWorkingDir:    dir,
		EntryPoints:      []string{entry},
		Bundle:           true,
		Metafile:         true,
		Format:           format,
		Platform:         api.PlatformNeutral,
		MainFields:       []string{"main"},
		Target:           api.ES2023,
		Charset:          api.CharsetUTF8,
		LegalComments:    api.LegalCommentsNone, // they are in dist/LICENSES
		MinifyWhitespace: true,
		MinifySyntax:     true,
		LineLimit:        100, // the engine is slow with long lines
		Plugins:          []api.Plugin{{Name: "packages", Setup: resolvePackages}},
	})
	if len(out.Errors) > 0 {
		return "", nil, fmt.Errorf("%s", strings.Join(api.FormatMessages(out.Errors, api.FormatMessagesOptions{}), ""))
	}
	var meta struct {
		Inputs map[string]struct{ Bytes int }
	}
	if err := json.Unmarshal([]byte(out.Metafile), &meta); err != nil {
		return "", nil, err
	}
	for path := range meta.Inputs {
		inputs = append(inputs, path)
	}
	return string(out.OutputFiles[0].Contents), inputs, nil
}

// licences returns dist/LICENSES. It fails if a package has no licence text or an unexpected
// licence.
func licences(dir string, packages []string) ([]byte, error) {
	var b strings.Builder
	for _, p := range packages {
		var about struct{ Name, Version, License string }
		data, err := os.ReadFile(filepath.Join(dir, p, "package.json"))
		if err != nil {
			return nil, fmt.Errorf("build: %w", err)
		}
		if err := json.Unmarshal(data, &about); err != nil {
			return nil, fmt.Errorf("build: %s: %w", p, err)
		}
		if !slices.Contains([]string{"MIT", "BSD-2-Clause", "BSD-3-Clause", "ISC", "Apache-2.0"}, about.License) {
			return nil, fmt.Errorf("build: %s has the licence %q", about.Name, about.License)
		}
		texts, err := filepath.Glob(filepath.Join(dir, p, "LICEN[SC]E*"))
		if err != nil || len(texts) == 0 {
			return nil, fmt.Errorf("build: %s has no text of its licence", about.Name)
		}
		text, err := os.ReadFile(texts[0])
		if err != nil {
			return nil, fmt.Errorf("build: %w", err)
		}
		fmt.Fprintf(&b, "= %s %s (%s)\n\n%s\n\n", about.Name, about.Version, about.License, strings.TrimSpace(strings.ReplaceAll(string(text), "\r\n", "\n")))
	}
	return []byte(b.String()), nil
}

// builtinParts are the modules that a part requires from the core instead of containing a copy.
var builtinParts = regexp.MustCompile(`^(assert|buffer|console|crypto|dispose|dom|clone|encoding|events|inspect|path|perf|process|random|stream|types|string_decoder|timers|url|util|weburl)$`)

// substitutes replace modules that the npm packages require, but that the engine provides or that
// are too old, too large or too slow for their purpose here.
var substitutes = map[string]string{
	"primordials":                 `module.exports = require("./primordials.js")`,
	"object.assign/polyfill":      `module.exports = () => Object.assign`,
	"object-is/polyfill":          `module.exports = () => Object.is`,
	"object-is":                   `module.exports = Object.is`,
	"is-nan":                      `module.exports = Number.isNaN`,
	"call-bind/callBound":         `module.exports = (name) => { const f = name.split(".").reduce((o, k) => o[k], globalThis); return (self, ...args) => f.apply(self, args) }`,
	"./internal/util/comparisons": `module.exports = require("./deepequal.js")`,
	"util/":                       `module.exports = require("util")`,
	"safe-buffer":                 `module.exports = require("buffer")`,
	"process/":                    `module.exports = process`,
	"abort-controller":            `module.exports = { AbortController, AbortSignal }`,
	"tr46":                        `module.exports = require("./idna.js")`,
	"./urlencoded":                `module.exports = require("./percent.js")`,
	"@exodus/bytes/encoding.js":   ``,
	"@exodus/bytes/whatwg.js":     `module.exports = require("./percent.js")`,
	"@exodus/bytes/utf8.js":       `module.exports = require("./percent.js")`,
	"@exodus/bytes/utf8-node.js":  `module.exports = require("./percent.js")`,
}

// A patch replaces the text old, or the text from old up to until, which remains. Both must occur
// exactly once in the file.
type patch struct{ file, old, until, new string }

var patches = []patch{
	// Only the host knows the state of a promise.
	{"node-inspect-extracted/dist/inspect.js", `getPromiseDetails:()=>[g,void 0]`, "", `getPromiseDetails:t=>core.promise(t,g,h)`},
	{"node-inspect-extracted/dist/inspect.js", `,80(t){`, `,940(t,e,n){`, `,80(t){t.exports=require("primordials")}`},
	// The engine's stacks do not begin with the name and message of the error.
	{"node-inspect-extracted/dist/inspect.js", `if("string"==typeof n)return n;`, "", `if("string"==typeof n)return core.stack(e,n);`},
	// These functions loop over bytes, and the packages do not export them, so a part cannot replace them.
	{"buffer/index.js", "function fromString (", "function fromArrayLike (", "function fromString (text, encoding) { return Buffer.from(text, encoding) }\n"},
	{"buffer/index.js", "for (let i = 0; i < length; i += 1) {\n    buf[i] = array[i] & 255\n  }", "", "buf.set(array)"},
	{"node-inspect-extracted/dist/inspect.js", `function(t,e=2){const n=a(t),`, "", `function(t,e=2){const n=core.descriptors(t),`},
}

func resolvePackages(b api.PluginBuild) {
	dir := b.InitialOptions.AbsWorkingDir
	b.OnResolve(api.OnResolveOptions{Filter: `.`}, func(a api.OnResolveArgs) (api.OnResolveResult, error) {
		_, ok := substitutes[a.Path]
		switch {
		case ok:
			return api.OnResolveResult{Path: a.Path, Namespace: "instead"}, nil
		case builtinParts.MatchString(a.Path) && a.Kind != api.ResolveEntryPoint:
			return api.OnResolveResult{Path: a.Path, External: true}, nil
		}
		return api.OnResolveResult{}, nil
	})
	b.OnLoad(api.OnLoadOptions{Filter: `.`, Namespace: "instead"}, func(a api.OnLoadArgs) (api.OnLoadResult, error) {
		text := substitutes[a.Path]
		return api.OnLoadResult{Contents: &text, ResolveDir: filepath.Join(dir, "parts", "lib")}, nil
	})
	b.OnLoad(api.OnLoadOptions{Filter: `/node_modules/.*\.js$`}, func(a api.OnLoadArgs) (api.OnLoadResult, error) {
		data, err := os.ReadFile(a.Path)
		if err != nil {
			return api.OnLoadResult{}, err
		}
		text := string(data)
		for _, p := range patches {
			if !strings.HasSuffix(filepath.ToSlash(a.Path), p.file) {
				continue
			}
			if text, err = p.apply(text); err != nil {
				return api.OnLoadResult{}, err
			}
		}
		return api.OnLoadResult{Contents: &text, Loader: api.LoaderJS}, nil
	})
}

func (p patch) apply(text string) (string, error) {
	begin := strings.Index(text, p.old)
	for _, part := range []string{p.old, p.until} {
		if n := strings.Count(text, part); part != "" && n != 1 {
			return "", fmt.Errorf("%s has %q %d times", p.file, part, n)
		}
	}
	end := begin + len(p.old)
	if p.until != "" {
		end = strings.Index(text, p.until)
	}
	if end < begin {
		return "", fmt.Errorf("%s has %q before %q", p.file, p.until, p.old)
	}
	return text[:begin] + p.new + text[end:], nil
}
