package host

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"kith/script/internal/js"
)

func TestEnvironment(t *testing.T) {
	cfg := Config{Main: "/dir/main.js", Args: []string{"a", "b c"}, Env: []string{"KEY=va=lue", "bad"}}
	v, _ := start(t, cfg)
	for _, test := range []struct{ script, want string }{
		{"process.argv.slice(1).join()", "/dir/main.js,a,b c"},
		{"JSON.stringify(process.env)", `{"KEY":"va=lue"}`},
		{"process.pid", fmt.Sprint(os.Getpid())},
		{"process.cwd()", v.cwd},
		{"typeof process.platform + typeof process.arch", "stringstring"},
		{"typeof process.hrtime.bigint()", "bigint"},
		{"performance.now() >= 0", "true"},
		{"crypto.getRandomValues(new Uint8Array(9)).length", "9"},
		{"new TextEncoder().encode('ü\\ud800x').join()", "195,188,239,191,189,120"},
		{"new TextDecoder().decode(new Uint8Array([0xe2, 0x82, 0x41]))", "\uFFFDA"},
		{"try { new TextDecoder('utf-8', {fatal: true}).decode(new Uint8Array([0xff])) } catch (e) { e.name }", "TypeError"},
		{"Buffer.from('abc').buffer.byteLength", "3"},
		{"Buffer.from(Buffer.from('a\\0\\ud800ü').subarray(1)).toString('hex')", "00efbfbdc3bc"},
		{"[Buffer.from(Uint16Array.of(1, 258)), Buffer.from('0102', 'hex'), Buffer.from([1, 2])].map((b) => b.join())", "1,2,1,2,1,2"},
		{"['a', new Uint8Array(1)].every((v) => Buffer.isBuffer(Buffer.from(v)))", "true"},
		{"Buffer.from(new ArrayBuffer(8), 2, 3).length", "3"},
		{"try { Buffer.from() } catch (e) { e instanceof TypeError }", "true"},
		{"try { Buffer.from({ valueOf() { throw 7 } }) } catch (e) { e === 7 }", "true"},
		{"structuredClone({a: [1]}).a[0]", "1"},
		{"process.stdout.columns", "undefined"},
	} {
		if got, err := eval(v, test.script); got != test.want || err != nil {
			t.Errorf("%s = %q, %v, want %q", test.script, got, err, test.want)
		}
	}
}

func TestDecodeUTF8(t *testing.T) { // examples of the Unicode Standard, table 3-8 and following
	for _, test := range []struct {
		in, want string
		keep     bool
	}{
		{"\xC0\xAF\xE0\x80\xBF\xF0\x81\x82\x41", "\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFDA", false},
		{"\xED\xA0\x80\xED\xBF\xBF\xED\xAF\x41", "\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFDA", false},
		{"\xF4\x91\x92\x93\xFF\x41\x80\xBF\x42", "\uFFFD\uFFFD\uFFFD\uFFFD\uFFFDA\uFFFD\uFFFDB", false},
		{"\xE1\x80\xE2\xF0\x91\x92\xF1\xBF\x41", "\uFFFD\uFFFD\uFFFD\uFFFDA", false},
		{"\uFEFFx", "x", false},
		{"\uFEFFx", "\uFEFFx", true},
		{"", "", false},
	} {
		if got, _ := decodeUTF8([]byte(test.in), test.keep); got != test.want {
			t.Errorf("decodeUTF8(%x, %v) = %q, want %q", test.in, test.keep, got, test.want)
		}
	}
}

// The result is valid text, and encodes to data if nothing was replaced.
func FuzzDecodeUTF8(f *testing.F) {
	f.Add([]byte("a\xE2\x82\xAC\xE2\x82"))
	f.Add([]byte("\xF0\x90\x80\xEF\xBB\xBF"))
	f.Fuzz(func(t *testing.T, data []byte) {
		text, valid := decodeUTF8(data, true)
		if !utf8.ValidString(text) || valid != utf8.Valid(data) || valid && text != string(data) {
			t.Errorf("decodeUTF8(%x) = %q, %v", data, text, valid)
		}
		if n := strings.Count(text, replacement); !valid && (n == 0 || n > len(data)) {
			t.Errorf("decodeUTF8(%x) = %q, with %d replacements", data, text, n)
		}
	})
}

func TestEmit(t *testing.T) {
	v, r := start(t, Config{})
	if v.Emit("SIGINT") {
		t.Error("Emit(SIGINT) = true without a listener")
	}
	eval(v, `process.on("custom", (...args) => { console.log(...args) })`)
	if !v.Emit("custom", "text", 7, true) {
		t.Error("Emit(custom) = false with a listener")
	}
	if got, want := r.String(), "text 7 true\n"; got != want {
		t.Errorf("printed %q, want %q", got, want)
	}
	eval(v, `process.on("bad", () => { throw new Error("no") })`)
	v.Emit("bad")
	wait(t, v)
	if got := r.errors(); got != "Error: no" {
		t.Errorf("uncaught %q", got)
	}
}

func TestSignal(t *testing.T) {
	var heard []string
	v, _ := start(t, Config{Signal: func(name string, on bool) {
		if on {
			name = "+" + name
		}
		heard = append(heard, name)
	}})
	eval(v, `const f = () => {}; process.on("SIGINT", f); process.off("SIGINT", f)`)
	if got := strings.Join(heard, " "); got != "+SIGINT SIGINT" {
		t.Errorf("Signal was called with %q", got)
	}
}

func TestExit(t *testing.T) {
	for _, test := range []struct {
		name, script, out string
		code              int
	}{
		{"at once", `console.log("a"); process.exit(3); console.log("no")`, "a", 3},
		{"no catch, no finally", `try { process.exit(3) } catch { console.log("no") } finally { console.log("no") }`, "", 3},
		{"a microtask", `Promise.resolve().then(() => process.exit(4)).finally(() => console.log("no")); queueMicrotask(() => console.log("no"))`, "", 4},
		{"a timer", `setTimeout(() => { process.exit(); }, 5); setTimeout(() => console.log("no"), 6); setInterval(() => {}, 1)`, "", 0},
		{"exit event", `process.on("exit", (code) => { console.log("exit", code); setTimeout(() => console.log("no")) }); process.exit(5)`, "exit 5", 5},
		{"exit in the exit event", `process.on("exit", () => { process.exit(7) }); process.exit(5)`, "", 7},
		{"exit event that changes the code", `process.on("exit", () => { process.exitCode = 9 }); process.exit(5)`, "", 9},
		{"in uncaughtException", `process.on("uncaughtException", () => process.exit(6)); setTimeout(() => { throw 1 })`, "", 6},
		{"in an async function", `(async () => { await 1; try { process.exit(8) } finally { console.log("no") } })()`, "", 8},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := write(t, map[string]string{"main.js": test.script})
			var codes []int
			v, r := start(t, Config{Exit: func(code int) { codes = append(codes, code) }})
			if err := v.Main(dir + "/main.js"); err != nil {
				t.Errorf("Main = %v", err)
			}
			wait(t, v)
			v.Close()
			if len(codes) != 1 || codes[0] != test.code {
				t.Errorf("Exit was called with %v, want once with %d", codes, test.code)
			}
			if got := strings.TrimSpace(r.String()); got != test.out {
				t.Errorf("printed %q, want %q", got, test.out)
			}
			if got := r.errors(); got != "" {
				t.Errorf("uncaught %q", got)
			}
			if err := v.Do(t.Context(), func(*js.VM) error { return nil }); !errors.Is(err, ErrExit) || !errors.Is(err, ErrClosed) {
				t.Errorf("Do after exit = %v", err)
			}
		})
	}
}

// The listener is interrupted, and the exit code remains.
func TestExit_EndlessListener(t *testing.T) {
	for _, listener := range []string{"cut(); for (;;);", "const a = []; for (;;) a.push([a])"} {
		var codes []int
		v, r := start(t, Config{Exit: func(code int) { codes = append(codes, code) }, Limits: Limits{Memory: 8 << 20}})
		withInterrupt(t, v)
		eval(v, `process.on("exit", () => { `+listener+` }); process.exit(3)`)
		v.Close()
		if len(codes) != 1 || codes[0] != 3 {
			t.Errorf("%s: Exit was called with %v, want once with 3", listener, codes)
		}
		if got := r.String(); !strings.HasPrefix(got, "Uncaught InternalError: ") || r.errors() != "" {
			t.Errorf("%s: printed %q, uncaught %q, want the error of the listener", listener, got, r.errors())
		}
	}
}
