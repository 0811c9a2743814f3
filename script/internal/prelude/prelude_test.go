package prelude_test

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kith/script/internal/bytefunc"
	"kith/script/internal/js"
	"kith/script/internal/prelude"
)

var update = flag.Bool("update", false, "write the output of the scripts to testdata")

// An environment is a VM with the prelude and the host object of testdata/host.js.
type environment struct {
	vm   *js.VM
	host *js.Ref
	api  *js.Ref
}

func newEnvironment(t testing.TB) *environment {
	t.Helper()
	vm, err := js.New(js.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(vm.Close)
	w := &environment{vm: vm}
	if err := vm.Do(func() error { return w.open() }); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *environment) open() error {
	text, err := os.ReadFile("testdata/host.js")
	if err != nil {
		return err
	}
	make, err := w.vm.Script("kith:host", string(text))
	if err != nil {
		return err
	}
	part := w.vm.Func("part", 1, func(_ js.Value, args []js.Value) (js.Value, error) {
		src, ok := prelude.Part(args[0].String())
		if !ok {
			return js.Value{}, errors.New("no part " + args[0].String())
		}
		return w.vm.RunShared("kith:"+args[0].String(), src)
	})
	test, err := make.Call(w.vm.Undefined(), part)
	if err != nil {
		return err
	}
	core, err := w.vm.RunShared("kith:core", prelude.Core)
	if err != nil {
		return err
	}
	host, err := test.Get("host")
	if err != nil {
		return err
	}
	if err := bytefunc.Install(w.vm, host); err != nil {
		return err
	}
	api, err := core.Call(w.vm.Undefined(), host)
	if err != nil {
		return err
	}
	// Only the engine knows the state of a promise.
	err = host.Set("promise", w.vm.Func("promise", 1, func(_ js.Value, args []js.Value) (js.Value, error) {
		state, result := args[0].Promise()
		return w.vm.Array(w.vm.Int(int(state-js.Pending)), result), nil
	}))
	if err != nil {
		return err
	}
	w.host, w.api = test.Keep(), api.Keep()
	require, err := api.Get("module")
	if err != nil {
		return err
	}
	return errors.Join(w.vm.Global().Set("require", require), w.vm.Global().Set("test", test), w.vm.Global().Set("api", api))
}

func (w *environment) call(of *js.Ref, method string, args ...js.Value) (js.Value, error) {
	f, err := of.Value().Get(method)
	if err != nil {
		return js.Value{}, err
	}
	return f.Call(of.Value(), args...)
}

// run runs a script until it has no timers left and returns its output.
func (w *environment) run(t testing.TB, name, src string) string {
	t.Helper()
	var out string
	err := w.vm.Do(func() error {
		_, err := w.vm.Script(name, src)
		for err == nil {
			if err = w.vm.Jobs(); err != nil {
				break
			}
			id, nextErr := w.call(w.host, "next")
			if nextErr != nil || id.Float() == 0 {
				err = nextErr
				break
			}
			_, err = w.call(w.api, "fire", id)
		}
		text, textErr := w.call(w.host, "output")
		if textErr == nil {
			out = text.String()
		}
		return errors.Join(err, textErr)
	})
	if err != nil {
		t.Fatalf("%s: %v\nafter\n%s", name, err, out)
	}
	return out
}

// The .txt file contains the output of the script with the same name. Some scripts state in their
// first line that Node.js prints the same.
func TestScripts(t *testing.T) {
	scripts, err := filepath.Glob("testdata/*.js")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range scripts {
		name := filepath.Base(path)
		if name == "host.js" {
			continue
		}
		t.Run(strings.TrimSuffix(name, ".js"), func(t *testing.T) {
			src, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			got := newEnvironment(t).run(t, name, string(src))
			golden := strings.TrimSuffix(path, ".js") + ".txt"
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if got != string(want) {
				t.Errorf("%s printed\n%s\nwant\n%s", name, got, want)
			}
		})
	}
}

func TestPart_Lazy(t *testing.T) {
	for _, tt := range []struct{ src, parts string }{
		{``, ""},
		{`console.log("text", 1, -0, 2n, true, null, undefined); console.error("100%")`, ""},
		{`clearTimeout(setTimeout(() => {}, 1)); setImmediate(() => {}); queueMicrotask(() => {})`, ""},
		{`api.emit("exit", 0); api.exitCode()`, ""},
		{`console.log({})`, "inspect"},
		{`console.log("%d", 1)`, "inspect"},
		{`Buffer.from("x").toString("hex")`, "buffer"},
		{`new TextDecoder().decode(new TextEncoder().encode("x"))`, "encoding"},
		{`process.exitCode = 1; process.stdout.write("x")`, "process"},
		{`process.on("SIGINT", () => {})`, "process events"},
		{`new AbortController().abort()`, "dom"},
		{`new URL("http://a/")`, "weburl encoding"},
	} {
		w := newEnvironment(t)
		w.run(t, "test.js", tt.src)
		got := ""
		if err := w.vm.Do(func() error {
			parts, err := w.vm.Script("test.js", `test.parts.join(" ")`)
			got = parts.String()
			return err
		}); err != nil {
			t.Fatal(err)
		}
		if got != tt.parts {
			t.Errorf("%s loads the parts %q, want %q", tt.src, got, tt.parts)
		}
	}
}

func TestModules(t *testing.T) {
	w := newEnvironment(t)
	for _, name := range prelude.Modules {
		src := `console.log(typeof require("` + name + `"), require("` + name + `") === require("node:` + name + `"))`
		if got := w.run(t, "test.js", src); got != "object true\n" && got != "function true\n" {
			t.Errorf("require(%q): %s", name, got)
		}
	}
}

func TestPart(t *testing.T) {
	for _, tt := range []struct {
		name string
		want bool
	}{{"buffer", true}, {"util", true}, {"core", false}, {"", false}, {"none", false}, {"../dist/util", false}, {"LICENSES", false}} {
		if _, ok := prelude.Part(tt.name); ok != tt.want {
			t.Errorf("Part(%q) ok = %v, want %v", tt.name, ok, tt.want)
		}
	}
}

// Every VM evaluates the core.
func TestCore_Size(t *testing.T) {
	const text, memory = 8 << 10, 56 << 10
	if n := len(prelude.Core); n > text {
		t.Errorf("the core has %d bytes, want at most %d", n, text)
	}
	vm, err := js.New(js.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	defer vm.Close()
	bare := vm.Memory()
	w := environment{vm: vm}
	if err := vm.Do(func() error {
		core, err := w.vm.RunShared("kith:core", prelude.Core)
		if err != nil {
			return err
		}
		_, err = core.Call(vm.Undefined(), vm.Object())
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if n := vm.Memory() - bare; n > memory {
		t.Errorf("the core takes %d bytes of a VM, want at most %d", n, memory)
	}
}

func TestPackages(t *testing.T) {
	all := prelude.Packages()
	if !slices.Contains(all, prelude.Package{Name: "buffer", Version: "6.0.3", License: "MIT"}) {
		t.Errorf("Packages() = %v, want buffer among them", all)
	}
	texts := strings.Split(prelude.Licenses, "\n= ")
	if len(texts) != len(all) {
		t.Errorf("%d licence texts for %d packages", len(texts), len(all))
	}
	for _, text := range texts {
		name, rest, _ := strings.Cut(text, "\n")
		if !strings.Contains(rest, "opyright") {
			t.Errorf("%s has no copyright in its licence", name)
		}
	}
}
