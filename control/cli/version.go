package cli

import (
	"runtime"
	"runtime/debug"

	"kith/control/cli/internal/output"
	"kith/internal/buildinfo"
	"kith/script"
)

type versionCmd struct {
	Licenses bool `help:"List all modules and packages in the program, with their licenses."`
}

func (versionCmd) Help() string {
	return `
Example:

    kith version
    kith version --licenses -o json
`
}

type versionDoc struct {
	Schema  int         `json:"schema"`
	Version string      `json:"version"`
	Commit  string      `json:"commit,omitempty"`
	Go      string      `json:"go"`
	System  string      `json:"system"`
	License string      `json:"license"`
	Modules []moduleDoc `json:"modules,omitempty"`
}

type moduleDoc struct {
	Path    string `json:"path"`
	Version string `json:"version"`
	License string `json:"license"`
}

// licenses are taken from the modules' LICENSE files. A test checks that none is missing.
var licenses = map[string]string{
	"github.com/alecthomas/kong":          "MIT",
	"github.com/beorn7/perks":             "MIT",
	"github.com/cespare/xxhash/v2":        "MIT",
	"github.com/coder/websocket":          "ISC",
	"github.com/dustin/go-humanize":       "MIT",
	"github.com/evanw/esbuild":            "MIT",
	"github.com/golang/snappy":            "BSD-3-Clause",
	"github.com/google/uuid":              "BSD-3-Clause",
	"github.com/mattn/go-isatty":          "MIT",
	"github.com/mr-tron/base58":           "MIT",
	"github.com/munnerz/goautoneg":        "BSD-3-Clause",
	"github.com/ncruces/go-strftime":      "MIT",
	"github.com/prometheus/client_golang": "Apache-2.0",
	"github.com/prometheus/client_model":  "Apache-2.0",
	"github.com/prometheus/common":        "Apache-2.0",
	"github.com/prometheus/procfs":        "Apache-2.0",
	"github.com/quic-go/quic-go":          "MIT",
	"github.com/remyoudompheng/bigfft":    "BSD-3-Clause",
	"gitlab.com/yawning/secp256k1-voi":    "BSD-3-Clause",
	"go.yaml.in/yaml/v4":                  "Apache-2.0 AND MIT",
	"golang.org/x/crypto":                 "BSD-3-Clause",
	"golang.org/x/net":                    "BSD-3-Clause",
	"golang.org/x/sync":                   "BSD-3-Clause",
	"golang.org/x/sys":                    "BSD-3-Clause",
	"golang.org/x/term":                   "BSD-3-Clause",
	"golang.org/x/text":                   "BSD-3-Clause",
	"google.golang.org/protobuf":          "BSD-3-Clause",
	"modernc.org/libc":                    "BSD-3-Clause AND MIT",
	"modernc.org/libquickjs":              "BSD-3-Clause AND MIT",
	"modernc.org/mathutil":                "BSD-3-Clause",
	"modernc.org/memory":                  "BSD-3-Clause",
}

// build returns the program's commit, if known, and its modules.
func build() (commit string, modules []*debug.Module) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "", nil
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			commit = s.Value
		}
	}
	return commit, info.Deps
}

func (c *versionCmd) Run(a *app) error {
	commit, modules := build()
	doc := versionDoc{
		Schema: schema, Version: buildinfo.Version(), Commit: commit, License: "Apache-2.0",
		Go: runtime.Version(), System: runtime.GOOS + "/" + runtime.GOARCH,
	}
	if !c.Licenses {
		return a.Print(doc, func() *output.Table {
			t := new(output.Table)
			t.Row("kith", doc.Version, doc.Go, doc.System)
			return t
		})
	}
	doc.Modules = []moduleDoc{{Path: "Go", Version: runtime.Version(), License: "BSD-3-Clause"}}
	for _, m := range modules {
		doc.Modules = append(doc.Modules, moduleDoc{m.Path, m.Version, licenses[m.Path]})
	}
	for _, p := range script.Packages() {
		doc.Modules = append(doc.Modules, moduleDoc{"npm:" + p.Name, p.Version, p.License})
	}
	return a.Print(doc, func() *output.Table {
		t := &output.Table{Columns: output.Columns("MODULE", "VERSION", "LICENSE")}
		t.Row("kith", doc.Version, doc.License)
		for _, m := range doc.Modules {
			t.Row(m.Path, m.Version, m.License)
		}
		return t
	})
}
