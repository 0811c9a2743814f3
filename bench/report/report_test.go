package report

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kith/bench/conns"
	"kith/bench/load"
)

func TestMedian(t *testing.T) {
	for _, test := range []struct {
		values []float64
		want   float64
		ok     bool
	}{
		{nil, 0, false},
		{[]float64{7}, 7, true},
		{[]float64{9, 1, 5}, 5, true},
		{[]float64{8, 2, 4, 100}, 6, true},
	} {
		if got, ok := Median(test.values); got != test.want || ok != test.ok {
			t.Errorf("Median(%v) = %v, %v, want %v, %v", test.values, got, ok, test.want, test.ok)
		}
	}
}

// testReport returns a report of two systems and three rounds. Both are half as fast in the second
// round, and the first has no result in the third.
func testReport() *Report {
	result := func(system string, round int, cpu, rate float64) Result {
		return Result{System: system, Case: "echo/64B/64", Round: round, Values: load.Values{load.CPU: cpu, load.Rate: rate}}
	}
	return &Report{Command: "go run ./cmd/bench", Date: "2026-01-02", Results: []Result{
		result("kith", 0, 2, 400), result("grpc", 0, 20, 50),
		result("kith", 1, 4, 200), result("grpc", 1, 40, 25),
		{System: "kith", Case: "echo/64B/64", Round: 2, Err: "it | hangs"},
		result("grpc", 2, 20, 50),
	}}
}

func TestReport_Ratio(t *testing.T) {
	r := testReport()
	us, them := Term{"kith", "echo/64B/64", load.CPU}, Term{"grpc", "echo/64B/64", load.CPU}
	if got, ok := r.Ratio(us, them); !ok || got != 0.15 {
		t.Errorf("Ratio = %v, %v, want 0.15, the ratio of the medians", got, ok)
	}
	if got, ok := r.Median(us); !ok || got != 3 {
		t.Errorf("Median = %v, %v, want 3", got, ok)
	}
	them.System = "unknown"
	if got, ok := r.Ratio(us, them); ok {
		t.Errorf("Ratio to a system without results = %v, want none", got)
	}
}

func TestReport_Check(t *testing.T) {
	const name = "echo/64B/64"
	r := testReport()
	for _, test := range []struct {
		target Target
		want   string
	}{
		{ratio(name, load.CPU, "kith", "grpc").most(0.15), OK},
		{ratio(name, load.CPU, "kith", "grpc").most(0.14), Missed},
		{ratio(name, load.Rate, "kith", "grpc").least(6), OK},
		{ratio(name, load.Rate, "kith", "grpc").least(6.1), Missed},
		{value("kith", name, load.CPU).most(3), OK},
		{value("kith", name, load.CPU).most(2.9), Missed},
		{ratio(name, load.Rate, "kith", "nats").least(1), NotMeasured},
		{value("kith", name, load.Allocs).most(2), NotMeasured},
	} {
		if got := r.Check([]Target{test.target})[0]; got.State != test.want {
			t.Errorf("Check(%v) = %s at %v, want %s", test.target, got.State, got.Value, test.want)
		}
	}
}

func TestTargets(t *testing.T) {
	known := map[string]bool{
		"weight": true, NodeBatches: true, NodeAwaited: true, Link + "cable": true, StartAtOnce: true, StartInTurn: true,
		NodeSendBursts: true, NodeUnreliableBursts: true, NodePublishBursts: true, NodePublishSingle: true,
		Link + "pool/50": true, Link + "pool/100": true, Link + "wrk/close": true, Link + "redis/1": true,
		Link + "homes": true, Link + "far/1/6": true, Link + "proxy/10": true, Link + "proxy/1000": true, Deliveries + "10": true, Deliveries + "10000": true,
		IdleCase(10): true, IdleCase(50): true, IdleCase(100): true, Settled: true, HeaderCase: true,
		MeshRequest + quic: true, MeshBulk + quic: true,
		MeshFirst + "near": true, MeshFirst + "far": true, MeshSize: true,
		FleetIdle + "1000": true, FleetRestart + "1000": true,
	}
	for _, target := range ServiceTargets() {
		known[target.Of.Case] = true // cmd/services tests that it measures them
	}
	for _, c := range append(load.Cases(), conns.Cases()...) {
		known[c.Name()] = true
	}
	seen := map[string]bool{}
	for _, target := range Targets() {
		if !known[target.Of.Case] || target.Per.Case != "" && !known[target.Per.Case] {
			t.Errorf("%v: unknown case", target)
		}
		if (target.Most == 0) == (target.Least == 0) {
			t.Errorf("%v: want exactly one bound", target)
		}
		if describeCase(target.Of.Case) == target.Of.Case || metricWords[target.Of.Metric] == "" {
			t.Errorf("%v: words.go does not describe the case or the metric", target)
		}
		if seen[target.String()] {
			t.Errorf("%v: duplicate", target)
		}
		seen[target.String()] = true
	}
}

type fakeRunner struct {
	name string
	log  *[]string
	err  error
}

func (f fakeRunner) Name() string { return f.name }
func (f fakeRunner) Close() error { return nil }

func (f fakeRunner) Measure(_ context.Context, c load.Case, _ load.Span) (load.Values, error) {
	*f.log = append(*f.log, f.name)
	if f.err != nil {
		return nil, f.err
	}
	return load.Values{load.Rate: 1}, nil
}

func TestPlan_RoundsAreInterleaved(t *testing.T) {
	var log []string
	p := Plan{
		Runners: []load.Runner{
			fakeRunner{"a", &log, nil}, fakeRunner{"b", &log, errors.New("broken")}, fakeRunner{"c", &log, load.ErrUnsupported}, fakeRunner{"d", &log, nil},
		},
		Cases:  []load.Case{{Kind: load.Echo, Size: 64}},
		Rounds: 3,
		Only:   regexp.MustCompile("echo/64B/1 [abc]"),
	}
	results := p.Run(t.Context())
	if want := []string{"a", "b", "c", "b", "a", "a", "b"}; !slices.Equal(log, want) {
		t.Errorf("order = %v, want %v", log, want)
	}
	if len(results) != 6 {
		t.Errorf("got %d results, want those of a and b in each round", len(results))
	}
	for _, r := range results {
		if (r.Err == "broken") != (r.System == "b") {
			t.Errorf("%s: Err = %q", r.System, r.Err)
		}
	}
}

func TestReport_Tables(t *testing.T) {
	r := testReport()
	r.Results = append(r.Results,
		Result{System: "kith", Case: "echo/1KiB/1", Values: load.Values{load.CPU: 8, load.Rate: 12345}},
		Result{System: "nats", Case: "echo/1KiB/1", Values: load.Values{load.CPU: 9}},
		Result{System: "kith", Case: "conn/idle", Values: load.Values{load.Memory: 1140}})
	var b bytes.Buffer
	for _, table := range r.Tables() {
		if err := table.Text(&b); err != nil {
			t.Fatal(err)
		}
	}
	const want = `Requests: medians
case         system  cpu_us  per_s
echo/64B/64  kith    3.00    300
echo/64B/64  grpc    20.0    50.0
echo/1KiB/1  kith    8.00    12.3k
echo/1KiB/1  nats    9.00    -

Connections: medians
case       system  bytes
conn/idle  kith    1140

`
	if b.String() != want {
		t.Errorf("Tables =\n%s\nwant\n%s", &b, want)
	}
}

func TestNew(t *testing.T) {
	if _, err := New(); err == nil {
		t.Error("New succeeded outside the directory of the module")
	}
	t.Chdir("..")
	if r, err := New(); err != nil || r.Kith == "" || r.Date == "" || !strings.Contains(r.Machine, " core") {
		t.Errorf("New = %+v, %v, want the version, the date and the machine", r, err)
	}
	const want = "go run ./cmd/wan -only '^home ' -kith kith"
	if got := command([]string{"/cache/exe/wan", "-only", "^home ", "-kith", "/opt/kith"}); got != want {
		t.Errorf("command = %s, want %s", got, want)
	}
}

func TestReport_JSON(t *testing.T) {
	var b bytes.Buffer
	if err := testReport().JSON(&b, Targets()); err != nil {
		t.Fatal(err)
	}
	var got struct {
		Schema  int
		Results []Result
		Targets []Finding
	}
	if err := json.Unmarshal(b.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if got.Schema != 2 || len(got.Results) != 6 || len(got.Targets) != len(Targets()) || got.Results[0].Values[load.CPU] != 2 {
		t.Errorf("JSON = %+v", got)
	}
}

func TestShort(t *testing.T) {
	for v, want := range map[float64]string{0: "0.00", 0.0054: "0.0054", 0.54: "0.54", 3.14159: "3.14", 31.4: "31.4", 314.2: "314", 5000: "5000", 56789: "56.8k", 1.5e6: "1.50M"} {
		if got := Short(v); got != want {
			t.Errorf("Short(%v) = %s, want %s", v, got, want)
		}
	}
}

func TestNumber(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 0.0054: "0.0054", 3.14159: "3.14", 19: "19", 999.7: "1,000", -5611: "-5,610", 285400: "285,000", 1.5e6: "1,500,000"} {
		if got := number(v, 3); got != want {
			t.Errorf("number(%v, 3) = %s, want %s", v, got, want)
		}
	}
}
