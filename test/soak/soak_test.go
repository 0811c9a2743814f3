//go:build linux

package main

import (
	"bytes"
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"kith/test/soak/internal/liveheap"
)

func testRecord(stream, seq uint64, last bool) record {
	return encode(header{Stream: stream, Seq: seq, Last: last, Size: 20})
}

func wantViolation(t *testing.T, name string, err error, want bool) {
	t.Helper()
	if errors.Is(err, errViolation) != want {
		t.Errorf("%s: error = %v, want a violation: %v", name, err, want)
	}
}

func TestParseRecord_DetectsEveryChange(t *testing.T) {
	good := testRecord(1, 1, false).encoded
	if _, err := parseRecord(good); err != nil {
		t.Fatal(err)
	}
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1
		_, err := parseRecord(bad)
		wantViolation(t, "changed bit", err, true)
		_, err = parseRecord(good[:i])
		wantViolation(t, "truncated", err, true)
	}
	_, err := parseRecord(append(good, 0))
	wantViolation(t, "extra byte", err, true)
}

func TestReadStream(t *testing.T) {
	a, b, c := testRecord(1, 1, false).encoded, testRecord(1, 2, false).encoded, testRecord(1, 3, true).encoded
	for _, test := range []struct {
		name      string
		data      [][]byte
		end, want error
	}{
		{"complete", [][]byte{a, b, c}, io.EOF, nil},
		{"reported loss", [][]byte{a, b[:40]}, syscall.ECONNRESET, syscall.ECONNRESET},
		{"no data", nil, io.EOF, errTruncated},
		{"silent end between records", [][]byte{a, b}, io.EOF, errTruncated},
		{"silent end in a record", [][]byte{a, b, c[:40]}, io.EOF, errTruncated},
		{"missing record", [][]byte{a, c}, io.EOF, errViolation},
		{"missing byte", [][]byte{a, b[:35], b[36:], c}, io.EOF, errViolation},
		{"duplicated record", [][]byte{a, b, b, c}, io.EOF, errViolation},
		{"duplicated byte", [][]byte{a, b[:36], b[35:], c}, io.EOF, errViolation},
		{"wrong data before a reset", [][]byte{a, a}, syscall.ECONNRESET, errViolation},
		{"record of another connection", [][]byte{a, testRecord(2, 2, false).encoded, c}, io.EOF, errViolation},
		{"record after the last", [][]byte{a, b, c, testRecord(1, 4, true).encoded}, io.EOF, errViolation},
	} {
		in := io.MultiReader(bytes.NewReader(slices.Concat(test.data...)), iotest.ErrReader(test.end))
		if err := readStream(in, 0, func(record) error { return nil }); !errors.Is(err, test.want) {
			t.Errorf("%s: readStream = %v, want %v", test.name, err, test.want)
		}
	}
}

func TestJudgeConnection(t *testing.T) {
	running, retired := new(generation), new(generation)
	retired.retired.Store(true)
	for _, test := range []struct {
		name           string
		client, server *generation
		err            error
		violation      bool
	}{
		{"completed", running, running, nil, false},
		{"refused", running, nil, syscall.ECONNRESET, false},
		{"server killed", running, retired, syscall.ECONNRESET, false},
		{"client killed", retired, running, syscall.ECONNRESET, false},
		{"reset without a reason", running, running, syscall.ECONNRESET, true},
		{"server killed without a reset", running, retired, errTruncated, true},
	} {
		_, err := judgeConnection(test.client, test.server, test.err)
		wantViolation(t, test.name, err, test.violation)
	}
}

func TestLedger(t *testing.T) {
	var l *ledger
	r, other := testRecord(1, 1, false), testRecord(1, 2, false)
	handle := func(r record, at string) func() error { return func() error { return l.handle(r.encoded, at) } }
	reply := func(with record) func() error { return func() error { return l.finish(r, with.encoded, nil) } }
	fail := func(notRun bool) func() error {
		return func() error { return l.finish(r, nil, &nodeError{NotRun: notRun}) }
	}
	for _, test := range []struct {
		name      string
		events    []func() error
		violation bool
	}{
		{"answered", []func() error{handle(r, "b"), reply(r)}, false},
		{"reply lost", []func() error{handle(r, "b"), fail(false)}, false},
		{"handled after a timeout", []func() error{fail(false), handle(r, "b")}, false},
		{"not run", []func() error{fail(true)}, false},
		{"handled twice", []func() error{handle(r, "b"), handle(r, "b")}, true},
		{"wrong member", []func() error{handle(r, "c")}, true},
		{"never sent", []func() error{handle(other, "b")}, true},
		{"wrong reply", []func() error{handle(r, "b"), reply(other)}, true},
		{"reply without a handler", []func() error{reply(r)}, true},
		{"handled before not_run", []func() error{handle(r, "b"), fail(true)}, true},
		{"handled after not_run", []func() error{fail(true), handle(r, "b")}, true},
	} {
		l = new(ledger)
		l.send(r, "b")
		var err error
		for _, event := range test.events {
			err = errors.Join(err, event())
		}
		wantViolation(t, test.name, err, test.violation)
	}
}

func TestPosition(t *testing.T) {
	for _, test := range []struct {
		name   string
		first  uint64 // the first message after the subscription; the last one is 5
		events []int  // a message, a gap of -n messages, or 0 for a gap of unknown size
		ok     bool
	}{
		{"complete", 1, []int{1, 2, 3, 4, 5}, true},
		{"message from before the subscription", 4, []int{3, 4, 5}, true},
		{"exact gap", 1, []int{1, -3, 5}, true},
		{"unknown gap", 1, []int{1, 0, 5}, true},
		{"end in a gap", 1, []int{1, 0}, true},
		{"duplicate", 3, []int{3, 4, 4, 5}, false},
		{"duplicate after a gap", 4, []int{4, 0, 4, 5}, false},
		{"missing start", 3, []int{4, 5}, false},
		{"missing message", 3, []int{3, 5}, false},
		{"missing end", 3, []int{3, 4}, false},
		{"gap too small", 1, []int{1, -2, 5}, false},
		{"gap too large", 1, []int{1, -4, 5}, false},
		{"one gap for two losses", 1, []int{1, 0, 3, 5}, false},
	} {
		var err error
		p := position{next: test.first}
		for _, n := range test.events {
			if n > 0 {
				err = errors.Join(err, p.message(uint64(n)))
			} else {
				p.gap(uint64(-n))
			}
		}
		if ok := err == nil && p.covers(5); ok != test.ok {
			t.Errorf("%s: accepted = %v (%v), want %v", test.name, ok, err, test.ok)
		}
	}
}

func TestJobInbox(t *testing.T) {
	in, g := newJobInbox(), &generation{member: &member{name: "a"}}
	g.lastJob.Store(2)
	wantViolation(t, "unknown gap", in.gap(g, "job.*", 0), false)
	g.lastJob.Store(5)
	wantViolation(t, "message after an unknown gap", in.settle("job.a.2"), false)
	wantViolation(t, "message", in.settle("job.a.5"), false)
	wantViolation(t, "duplicate", in.settle("job.a.5"), true)
	wantViolation(t, "exact gap", in.gap(g, "job.a.4", 1), false)
	wantViolation(t, "message that was counted as lost", in.settle("job.a.4"), true)
	wantViolation(t, "gap too large", in.gap(g, "job.a.3", 2), true)
	if got := in.missing(g); !slices.Equal(got, []string{"job.a.3"}) {
		t.Errorf("missing = %v, want job.a.3", got)
	}
}

func TestSheds(t *testing.T) {
	for _, test := range []struct {
		name          string
		replies, busy int // the other calls time out
		want          bool
	}{
		{"at capacity", 30, 55, true},
		{"collapse", 2, 0, false},
		{"timeouts instead of rejections", 30, 10, false},
		{"nearly all rejected", 5, 85, false},
		{"no overload", 90, 0, false},
	} {
		if got := sheds(map[string]int{answered: test.replies, "EBUSY": test.busy}); got != test.want {
			t.Errorf("%s: sheds = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestStalled(t *testing.T) {
	members, progress := newMembers(), map[flow]uint64{}
	for _, f := range stalled(members, progress, 1) {
		progress[f] = 2
	}
	late := flow{topics, "phone", "home"}
	progress[late] = 1
	if got := stalled(members, progress, 2); len(progress) != 4*5*4+3*2 || !slices.Equal(got, []flow{late}) {
		t.Errorf("stalled = %v of %d flows, want %v of 86", got, len(progress), late)
	}
}

func TestGrowth(t *testing.T) {
	const heap, kib = 4 << 20, 1 << 10
	for _, test := range []struct {
		name   string
		sample func(i int) usage
		grows  bool
	}{
		{"noise", func(i int) usage { return usage{heap + i%7*400*kib, 28 + i%4} }, false},
		{"warm-up", func(i int) usage { return usage{heap + 400*kib*min(i, 25), 28} }, false},
		{"peak at the end", func(i int) usage { return usage{heap + i/95*10*heap, 28 + i/95*50} }, false},
		{"slowly filling tables", func(i int) usage { return usage{heap + 10*kib*i, 28} }, false},
		{"25 KiB for each fault", func(i int) usage { return usage{heap + 25*kib*i, 28} }, true},
		{"a descriptor for every fifth fault", func(i int) usage { return usage{heap, 28 + i/5} }, true},
	} {
		var samples []usage
		for i := range 100 {
			samples = append(samples, test.sample(i))
		}
		wantViolation(t, test.name, growth(samples), test.grows)
	}
}

// The test process stands in for a node, and allocates more before each sample.
func TestGrowth_LeakFailsAndGarbagePasses(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	ln, err := net.Listen("unix", "heap.sock")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	defer ln.Close()
	serving.Go(func() {
		if err := liveheap.Serve(ln); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Serve = %v, want net.ErrClosed", err)
		}
	})
	var pool sync.Pool
	var leaked [][]byte
	for _, test := range []struct {
		name  string
		use   func([]byte)
		grows bool
	}{
		{"garbage", func([]byte) {}, false},
		{"pooled buffers", func(b []byte) { pool.Put(&b) }, false},
		{"leak", func(b []byte) { leaked = append(leaked, b) }, true},
	} {
		var samples []usage
		for i := range 4 {
			test.use(make([]byte, i*spareMemory))
			memory, err := liveheap.Read(ln.Addr().String(), time.Hour)
			if err != nil {
				t.Fatal(err)
			}
			samples = append(samples, usage{memory: memory})
		}
		wantViolation(t, test.name, growth(samples), test.grows)
	}
	runtime.KeepAlive(leaked)
}

func TestSchedule(t *testing.T) {
	first := func(seed uint64) (steps []string) {
		kinds := map[string]bool{}
		for st := range schedule(seed, newMembers(), time.Minute) {
			if kinds[st.name] {
				break
			}
			kinds[st.name], steps = true, append(steps, st.String())
		}
		return steps
	}
	if a := first(1); len(a) != len(faults) || !slices.Equal(a, first(1)) || slices.Equal(a, first(2)) {
		t.Errorf("schedule(1) begins with %q, want each fault once, in an order that depends only on the seed", a)
	}
}
