package inner

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"kith/bench/load"
)

func TestParse(t *testing.T) {
	const head = "goos: linux\nBenchmark\npkg: kith/x\n"
	for _, test := range []struct {
		out  string
		want load.Values // nil: an error
	}{
		{
			head + "BenchmarkNew-2 346 1000000 ns/op 177328 bytes/vm 543.9 cpu-µs/vm 28 allocs/op",
			load.Values{load.Rate: 1000, load.Engine: 177328, load.CPU: 543.9, load.Allocs: 28},
		},
		{
			"BenchmarkNew-2 200 1000000 ns/op 229720 engine-B 191 allocs/op",
			load.Values{load.Rate: 1000, load.Engine: 229720, load.CPU: 1500, load.Allocs: 191},
		},
		{head + "PASS\n", nil},
		{"BenchmarkNew-2 often 1000000 ns/op", nil},
		{"BenchmarkNew-2 0 1000000 ns/op", nil},
		{"BenchmarkNew-2 200 quick ns/op", nil},
		{"", nil},
	} {
		got, err := parse(test.out, 300*time.Millisecond)
		if (err != nil) != (test.want == nil) || !maps.Equal(got, test.want) {
			t.Errorf("parse(%q) = %v, %v, want %v", test.out, got, err, test.want)
		}
	}
}

// The benchmarks must report the required metrics and belong to a case.
func TestPackages_BenchmarksExist(t *testing.T) {
	cases := map[string]load.Case{}
	for _, c := range load.Cases() {
		cases[c.Name()] = c
	}
	for _, p := range Packages() {
		r := New(p, "../..", t.TempDir())
		for name := range p.Cases {
			c, ok := cases[name]
			if !ok {
				t.Errorf("%s: there is no case %s", p.Name, name)
				continue
			}
			v, err := r.Measure(t.Context(), c, load.Span{Time: time.Millisecond})
			if err != nil {
				t.Errorf("Measure(%s) of %s = %v", name, p.Name, err)
				continue
			}
			want := load.Rate
			if c.Kind == load.NewVM {
				want = load.Engine
			}
			if v[want] == 0 || v[load.CPU] == 0 {
				t.Errorf("Measure(%s) of %s = %v, want %s and %s", name, p.Name, v, want, load.CPU)
			}
		}
		if _, err := r.Measure(t.Context(), load.Case{Kind: load.Echo, Size: 64}, load.Span{}); !errors.Is(err, load.ErrUnsupported) {
			t.Errorf("Measure(echo) of %s = %v, want ErrUnsupported", p.Name, err)
		}
	}
}

func TestRunner_BuildError(t *testing.T) {
	r := New(Package{"x", "./nowhere", map[string]string{"script/vm": "^BenchmarkNew$"}}, "../..", t.TempDir())
	for range 2 {
		_, err := r.Measure(t.Context(), load.Case{Kind: load.NewVM, Script: true}, load.Span{})
		if err == nil || !strings.Contains(err.Error(), "nowhere") {
			t.Errorf("Measure = %v, want the name of the package", err)
		}
	}
}
