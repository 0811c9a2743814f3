package cli

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
	"kith/script"
)

var (
	globalNames = regexp.MustCompile(`(?m)^declare (?:var|function) (\w+)`)
	moduleTexts = regexp.MustCompile(`(?ms)^declare module "([^"*]+)" \{\n(.*?)^\}`)
	exportNames = regexp.MustCompile(`(?m)^  export (?:const|function|class) (\w+)`)
	classTexts  = regexp.MustCompile(`(?ms)^  export class (\w+) \{\n(.*?)^  \}`)
	methodNames = regexp.MustCompile(`(?m)^    (static )?(?:readonly )?(\w+)[(:<]`)
)

// Everything that the type declarations contain must exist: global variables, modules, their
// exports and the methods of classes.
func TestTypes_Exist(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	var text strings.Builder
	want := 0
	check := func(what, expression string) {
		want++
		fmt.Fprintf(&text, "try { if (!(%s)) console.log(%q) } catch (e) { console.log(%q, e.message) }\n",
			expression, what, what)
	}
	for _, m := range globalNames.FindAllStringSubmatch(script.Types, -1) {
		check(m[1], "typeof "+m[1]+` !== "undefined"`)
	}
	for _, m := range moduleTexts.FindAllStringSubmatch(script.Types, -1) {
		module := fmt.Sprintf("require(%q)", m[1])
		check(m[1], module+" !== undefined")
		for _, e := range exportNames.FindAllStringSubmatch(m[2], -1) {
			check(m[1]+" "+e[1], fmt.Sprintf("%q in %s", e[1], module))
		}
		for _, c := range classTexts.FindAllStringSubmatch(m[2], -1) {
			for _, method := range methodNames.FindAllStringSubmatch(c[2], -1) {
				if method[2] == "constructor" {
					continue
				}
				where := module + "." + c[1] + ".prototype"
				if method[1] != "" {
					where = module + "." + c[1]
				}
				check(c[1]+"."+method[2], fmt.Sprintf("%q in %s", method[2], where))
			}
		}
	}
	if want < 100 {
		t.Fatalf("the types contain only %d names", want)
	}
	file := filepath.Join(t.TempDir(), "check.js")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	limits := script.Limits{Turn: time.Minute} // long enough for a busy machine
	p := &script.Program{File: file, Stdout: &out, Stderr: &out, Limits: limits}
	if code, err := p.Run(t.Context()); code != 0 || err != nil || out.Len() > 0 {
		t.Errorf("missing (code %d, %v):\n%s", code, err, &out)
	}
}

// The TypeScript compiler must accept the examples.
func TestTypes_Examples(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	if _, err := exec.LookPath("tsc"); err != nil {
		t.Skip("SKIP types: no tsc")
	}
	command := strings.Fields("tsc --noEmit") // as in docs/JAVASCRIPT.md
	tsc := exec.Command(command[0], command[1:]...)
	tsc.Dir = examplesDir
	if out, err := tsc.CombinedOutput(); err != nil {
		t.Errorf("tsc: %v\n%s", err, out)
	}
}
