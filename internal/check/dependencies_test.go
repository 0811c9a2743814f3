package check

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// notInCluster has the packages, with those below them, that a member of a cluster must not link unless it asks
// for them. Each adds megabytes to the program.
var notInCluster = map[string]string{
	"github.com/prometheus":    "it belongs in metrics",
	"google.golang.org/grpc":   "it belongs in kithgrpc",
	"kith/script":              "it is the script engine",
	"modernc.org":              "it is part of the script engine",
	"github.com/evanw/esbuild": "it is part of the script engine",
}

func TestDependencies_Cluster(t *testing.T) {
	for _, p := range dependencies(t, "kith/cluster") {
		for banned, reason := range notInCluster {
			isBanned := func(path string) bool { return strings.HasPrefix(path+"/", banned+"/") }
			if i := slices.IndexFunc(p.imports, isBanned); i >= 0 && !isBanned(p.path) {
				t.Errorf("kith/cluster depends on %s through %s, but %s", p.imports[i], p.path, reason)
			}
		}
	}
}

// go mod tidy also downloads what the tests of an imported package need, and adds it to the program's go.sum.
func TestDependencies_TestsOfCluster(t *testing.T) {
	for _, p := range dependencies(t, "-test", "kith/cluster", "kith/mesh") {
		if p.module == "google.golang.org/grpc" {
			t.Fatalf("the tests of cluster or mesh depend on %s; move such a test to kithgrpc or test/whole", p.path)
		}
	}
}

func TestDependencies_Control(t *testing.T) {
	ofCommand := []string{"github.com/alecthomas/kong", "modernc.org/libquickjs", "github.com/evanw/esbuild"}
	for path, banned := range map[string][]string{
		"kith/control/daemon": ofCommand,
		"kith/control":        append([]string{"github.com/prometheus/client_golang"}, ofCommand...),
	} {
		for _, p := range dependencies(t, path) {
			if slices.Contains(banned, p.module) {
				t.Errorf("%s links %s", path, p.path)
			}
		}
	}
}

// modulesOfP2P has all modules of a program that uses only package p2p, with the reason for each.
var modulesOfP2P = map[string]string{
	"kith":                             "this module",
	"github.com/golang/snappy":         "RLPx compresses its messages",
	"github.com/mr-tron/base58":        "the text form of IDs",
	"gitlab.com/yawning/secp256k1-voi": "the keys of open networks",
	"golang.org/x/net":                 "host names that are not ASCII (IDNA)",
	"golang.org/x/text":                "the Unicode tables of IDNA",
}

func TestDependencies_OpenNetwork(t *testing.T) {
	unused := maps.Clone(modulesOfP2P)
	for _, p := range dependencies(t, "kith/p2p", "kith/examples/foobar") {
		delete(unused, p.module)
		if slices.Contains(p.imports, "net/http") {
			t.Errorf("a program with only p2p links net/http through %s", p.path)
		}
		if p.module != "" && modulesOfP2P[p.module] == "" {
			t.Errorf("a program with only p2p links %s; avoid that, or add %s to modulesOfP2P with the reason", p.path, p.module)
		}
	}
	for module := range unused {
		t.Errorf("%s no longer needs its entry in modulesOfP2P", module)
	}
}

type dependency struct {
	path    string
	module  string // empty for the standard library
	imports []string
}

// dependencies returns the packages and all that they import, directly or not, for linux/amd64. So the result is
// the same on every machine. It compiles nothing, and needs only the modules of these packages.
func dependencies(t *testing.T, packages ...string) (all []dependency) {
	t.Helper()
	read(t, filepath.Join(root, "go.mod"))
	eachGoFile(t, func(path string) { read(t, path) }) // see the comment of the package
	const format = `{{.ImportPath}}|{{with .Module}}{{.Path}}{{end}}|{{join .Imports " "}}`
	list := exec.Command("go", append([]string{"list", "-buildvcs=false", "-deps", "-f", format}, packages...)...)
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	var stderr strings.Builder
	list.Stderr = &stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list %v: %v\n%s", packages, err, &stderr)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(line, "|")
		all = append(all, dependency{fields[0], fields[1], strings.Fields(fields[2])})
	}
	return all
}
