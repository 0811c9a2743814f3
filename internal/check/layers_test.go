// Package check tests the repository as a whole: which package may import which, the
// exported API, the size of programs, and the programs in the documentation.
package check

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kith/internal/tier"
)

// layers has the layer of each package. A package imports packages of lower layers and
// those below its own internal directory, but none of its own layer.
var layers = map[string]int{
	"kith/internal/atomicfile":     0,
	"kith/internal/deadline":       0,
	"kith/internal/dialrace":       0,
	"kith/internal/disconnect":     0,
	"kith/internal/endpoint":       0,
	"kith/internal/evict":          0,
	"kith/internal/feed":           0,
	"kith/internal/hostname":       0,
	"kith/internal/lograte":        0,
	"kith/internal/manual":         0,
	"kith/internal/netlab":         0,
	"kith/internal/operr":          0,
	"kith/internal/pkcs8":          0,
	"kith/internal/safetext":       0,
	"kith/internal/secret":         0,
	"kith/internal/tier":           0,
	"kith/internal/smallsort":      0,
	"kith/internal/sockerr":        0,
	"kith/internal/textfile":       0,
	"kith/internal/timetext":       0,
	"kith/internal/wildcard":       0,
	"kith/rlp":                     1,
	"kith/crypto":                  1,
	"kith/node":                    2,
	"kith/cert":                    2,
	"kith/internal/invite":         3,
	"kith/discover":                3,
	"kith/rlpx":                    3,
	"kith/dnsdisc":                 3,
	"kith/lan":                     3,
	"kith/nat":                     3,
	"kith/p2p":                     4,
	"kith/p2p/p2ptest":             5,
	"kith/mtls":                    5,
	"kith/gossip":                  5,
	"kith/port":                    5,
	"kith/relay":                   5,
	"kith/topic":                   5,
	"kith/cluster":                 6,
	"kith/gossip/sim":              6,
	"kith/cluster/clustertest":     7,
	"kith/internal/errcode":        7,
	"kith/script":                  8,
	"kith/metrics":                 8,
	"kith/dash":                    8,
	"kith/cmd/kith":                9,
	"kith/examples":                10,
	"kith/examples/cache":          10,
	"kith/examples/chat":           10,
	"kith/examples/foobar":         10,
	"kith/examples/shards":         10,
	"kith/internal/check":          10,
	"kith/test/e2e":                10,
	"kith/internal/manual/example": 10,
	"kith/test/routerlab":          10,
	"kith/test/soak":               10,
	"kith":                         10, // has no code
}

// exclusive names the packages that may import an external module, so that a program
// links only what it uses.
var exclusive = map[string]string{
	"github.com/quic-go/quic-go":   "kith/mtls",
	"github.com/alecthomas/kong":   "kith/cmd/kith",
	"gitlab.com/yawning/secp256k1": "kith/crypto",
	"github.com/golang/snappy":     "kith/rlpx kith/gossip",
	"golang.org/x/net":             "kith/lan",
	"golang.org/x/term":            "kith/cmd/kith",
	"modernc.org/libquickjs":       "kith/script",
	"modernc.org/libc":             "kith/script",
	"github.com/evanw/esbuild":     "kith/script",
	"github.com/prometheus":        "kith/metrics",
}

type listed struct {
	ImportPath string
	Imports    []string
	Standard   bool
}

func goList(t *testing.T, args ...string) []listed {
	t.Helper()
	out, err := exec.Command("go", append([]string{"list", "-json=ImportPath,Imports,Standard"}, args...)...).Output()
	if err != nil {
		t.Fatalf("go list %v: %v", args, err)
	}
	var all []listed
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var p listed
		if err := dec.Decode(&p); err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}

// public returns the package to which a package below an internal directory belongs.
// Packages in the internal directory of the repository belong to none.
func public(path string) string {
	if i := strings.Index(path, "/internal/"); i > len("kith") {
		return path[:i]
	}
	return path
}

func TestImports_OnlyLowerLayers(t *testing.T) {
	for _, p := range goList(t, "kith/...") {
		home := public(p.ImportPath)
		layer, ok := layers[home]
		if !ok {
			t.Errorf("%s has no layer: add it to the map layers", p.ImportPath)
			continue
		}
		for _, imp := range p.Imports {
			for module, only := range exclusive {
				if strings.HasPrefix(imp, module) && !slices.Contains(strings.Fields(only), home) {
					t.Errorf("%s imports %s, which only %s may import", p.ImportPath, imp, only)
				}
			}
			other := public(imp)
			if !strings.HasPrefix(imp, "kith/") || other == home {
				continue
			}
			if layers[other] >= layer {
				t.Errorf("%s (layer %d) imports %s (layer %d)", p.ImportPath, layer, imp, layers[other])
			}
		}
	}
}

func TestModules_AreFew(t *testing.T) {
	const limit = 18
	testsOnly := []string{"github.com/rogpeppe/go-internal", "go.uber.org/goleak", "pgregory.net/rapid"}
	out, err := exec.Command("go", "list", "-m", "-f", "{{if not .Indirect}}{{.Path}}{{end}}", "all").Output()
	if err != nil {
		t.Fatal(err)
	}
	direct := slices.DeleteFunc(strings.Fields(string(out)), func(m string) bool {
		return m == "kith" || slices.Contains(testsOnly, m)
	})
	if len(direct) > limit {
		t.Errorf("%d modules are required directly, want at most %d: %v", len(direct), limit, direct)
	}
}

// A program that uses only p2p links neither QUIC nor a command line parser.
func TestProgramSize_OpenNetwork(t *testing.T) {
	tier.Slow(t)
	const maxPackages, maxBytes = 10, 5 << 20
	const program = "kith/examples/foobar"
	var external []string
	for _, p := range goList(t, "-deps", program) {
		if !p.Standard && !strings.HasPrefix(p.ImportPath, "kith/") {
			external = append(external, p.ImportPath)
		}
	}
	if len(external) > maxPackages {
		t.Errorf("%s links %d external packages, want at most %d: %v", program, len(external), maxPackages, external)
	}
	if size := binarySize(t, program, ""); size > maxBytes {
		t.Errorf("%s has %d bytes, want at most %d", program, size, maxBytes)
	}
}

// A node of a private cluster does not use the elliptic curve of open networks, and the
// build tag nosecp256k1 leaves its tables out.
func TestProgramSize_Cluster(t *testing.T) {
	tier.Slow(t)
	const program = "../../bench/weight/programs/cluster/main.go"
	for tags, limit := range map[string]int64{"": 10.5e6, "nosecp256k1": 9.7e6} {
		if size := binarySize(t, program, tags); size > limit {
			t.Errorf("%s with the tags %q has %d bytes, want at most %d", program, tags, size, limit)
		}
	}
}

// binarySize builds a program and returns the size of the stripped binary.
func binarySize(t *testing.T, program, tags string) int64 {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "program")
	if out, err := exec.Command("go", "build", "-tags", tags, "-ldflags=-s -w", "-o", bin, program).CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	info, err := os.Stat(bin)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

func TestFunctions_AreShort(t *testing.T) {
	const limit = 60
	fset := token.NewFileSet()
	eachGoFile(t, func(path string) {
		f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if n := fset.Position(fn.End()).Line - fset.Position(fn.Pos()).Line; n > limit {
				t.Errorf("%s: %s has %d lines, want at most %d", path, fn.Name.Name, n, limit)
			}
		}
	})
}

// root is the directory of the module.
const root = "../.."

// eachGoFile calls visit for the source files of this module, tests excluded.
func eachGoFile(t *testing.T, visit func(path string)) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root {
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil || strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" {
				return filepath.SkipDir
			}
		}
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			visit(path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
