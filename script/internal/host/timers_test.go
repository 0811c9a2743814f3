package host

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/script/internal/js"
	"kith/script/internal/load"
)

func TestTimers(t *testing.T) {
	for _, test := range []struct {
		name, script, want string
		takes              time.Duration
	}{
		{"the order of times", `for (const ms of [3, 1, 2]) setTimeout(() => console.log(ms), ms)`, "1 2 3", 3 * time.Millisecond},
		{"the order of starts", `for (const i of [1, 2, 3]) setTimeout(() => console.log(i), 5)`, "1 2 3", 5 * time.Millisecond},
		{"microtasks between", `for (const i of [1, 2]) setTimeout(() => { console.log(i); queueMicrotask(() => console.log("m" + i)) }, 5)`, "1 m1 2 m2", 5 * time.Millisecond},
		{"an hour", `setTimeout(() => console.log("rang"), 3600e3)`, "rang", time.Hour},
		{"30 days", `setTimeout(() => console.log("rang"), 30 * 24 * 3600e3)`, "rang", 30 * 24 * time.Hour},
		{"an interval of 30 days", `let n = 0; const i = setInterval(() => { console.log(++n); if (n == 2) clearInterval(i) }, 30 * 24 * 3600e3)`, "1 2", 60 * 24 * time.Hour},
		{"a thousand years", `const t = setTimeout(() => console.log("no"), 3e13); setTimeout(() => { clearTimeout(t); console.log("yes") }, 10)`, "yes", 10 * time.Millisecond},
		{"what is no duration means 1 ms", `for (const ms of [NaN, -5, "x", undefined, null, {}, true, 0, -Infinity]) setTimeout(() => console.log(1), ms)`, strings.TrimSpace(strings.Repeat("1 ", 9)), time.Millisecond},
		{"Infinity too, with a warning", `process.emitWarning = (text, name) => console.log(name); setTimeout(() => console.log("rang"), Infinity)`, "TimeoutOverflowWarning rang", time.Millisecond},
		{"strings are numbers", `setTimeout(() => console.log("rang"), "20.7")`, "rang", 20 * time.Millisecond},
		{"an interval", `let n = 0; const i = setInterval(() => { console.log(++n); if (n == 3) clearInterval(i) }, 1000)`, "1 2 3", 3 * time.Second},
		{"stopped timer", `clearTimeout(setTimeout(() => console.log("no"), 1000)); console.log("yes")`, "yes", 0},
		{"timer without ref", `setTimeout(() => console.log("no"), 1000).unref(); setTimeout(() => console.log("yes"), 10)`, "yes", 10 * time.Millisecond},
		{"timer with ref again", `setTimeout(() => console.log("yes"), 1000).unref().ref()`, "yes", time.Second},
		{"an interval without a ref", `setInterval(() => console.log("i"), 10).unref(); setTimeout(() => console.log("end"), 25)`, "i i end", 25 * time.Millisecond},
		{"setImmediate", `setTimeout(() => console.log("t"), 1); setImmediate(() => console.log("i")); queueMicrotask(() => console.log("m"))`, "m i t", time.Millisecond},
		{"await", `(async () => { const { setTimeout: sleep } = require("timers/promises"); await sleep(100); console.log("a"); await sleep(100); console.log("b") })()`, "a b", 200 * time.Millisecond},
		{"an abort", `AbortSignal.timeout(50).onabort = () => console.log("late"); setTimeout(() => console.log("on"), 70)`, "late on", 70 * time.Millisecond},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := write(t, map[string]string{"main.js": test.script})
			loader := new(load.Loader)
			if _, err := loader.Load(dir + "/main.js"); err != nil { // esbuild's goroutine sleeps from time to time
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				v, r := start(t, Config{Loader: loader})
				defer v.Close()
				begun := time.Now()
				if err := v.Main(dir + "/main.js"); err != nil {
					t.Fatalf("Main = %v", err)
				}
				wait(t, v)
				if got := strings.Join(strings.Fields(r.String()), " "); got != test.want {
					t.Errorf("printed %q, want %q", got, test.want)
				}
				if took := time.Since(begun); took != test.takes {
					t.Errorf("took %v, want %v", took, test.takes)
				}
				if got := r.errors(); got != "" {
					t.Errorf("uncaught %q", got)
				}
			})
		})
	}
}

// Neither timers nor tasks starve when there are always more of both.
func TestTimers_AlternateWithTasks(t *testing.T) {
	v, r := start(t, Config{})
	if _, err := eval(v, `setInterval(() => {}, 0); setTimeout(function f() { if (!globalThis.end) setImmediate(f) })`); err != nil {
		t.Fatal(err)
	}
	for range 200 {
		if _, err := eval(v, "1"); err != nil {
			t.Fatal(err)
		}
	}
	ended := make(chan struct{})
	var post func(e *js.VM)
	n := 0
	post = func(e *js.VM) {
		n++
		if done, _ := e.Global().Get("rang"); done.Bool() {
			close(ended)
			return
		}
		v.Post(post)
	}
	v.Do(t.Context(), func(e *js.VM) error {
		_, err := e.Script("x.js", "setTimeout(() => { globalThis.rang = true }, 1)")
		v.Post(post)
		return err
	})
	<-ended
	if got := r.errors(); got != "" {
		t.Errorf("uncaught %q", got)
	}
}

// The test compares the timers with a sorted slice.
func TestTimers_Model(t *testing.T) {
	random := seeded.Rand(t, 1)
	type entry struct {
		at, seq int
		ref     bool
	}
	var ts timers
	model := map[int64]entry{}
	base := time.Unix(0, 0)
	now, seq := 0, 0
	for range 20000 {
		id := int64(random.IntN(50))
		switch random.IntN(5) {
		case 0, 1:
			seq++
			at := now + random.IntN(20)
			ts.start(id, base.Add(time.Duration(at)))
			model[id] = entry{at, seq, true}
		case 2:
			ts.stop(id)
			delete(model, id)
		case 3:
			on := random.IntN(2) == 0
			ts.ref(id, on)
			if e, ok := model[id]; ok {
				e.ref = on
				model[id] = e
			}
		case 4:
			now++
			want, found := int64(0), false
			for id, e := range model {
				if first := model[want]; e.at <= now && (!found || e.at < first.at || e.at == first.at && e.seq < first.seq) {
					want, found = id, true
				}
			}
			got, ok := ts.popDue(base.Add(time.Duration(now)))
			if got != want && found || ok != found {
				t.Fatalf("popDue = %d, %v, want %d, %v", got, ok, want, found)
			}
			if ok {
				delete(model, got)
			}
		}
		refs := 0
		for _, e := range model {
			if e.ref {
				refs++
			}
		}
		if ts.refs != refs || len(ts.queue) != len(model) || len(ts.byID) != len(model) {
			t.Fatalf("%d refs of %d timers, want %d of %d", ts.refs, len(ts.queue), refs, len(model))
		}
	}
}
