//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"time"

	"kith/bench/load"
	"kith/bench/report"
	"kith/cluster"
	"kith/internal/netlab"
)

// An end is the client or the server process. It writes a greeting, reads the time at which the load starts,
// and writes a sample. Its goroutines and connections last until the lab exits.
type end struct {
	order
	benchCase
	meter *meter
	node  *cluster.Node // the last one of this process; nil for other systems
	// overloaded reports whether the status of the server shows the overload. It is nil if there is no status.
	overloaded func() bool
}

// A greeting means that an end is ready. Only the server sets the fields.
type greeting struct {
	Addr     string
	Capacity float64 // calls per second; only for overload
}

func (e *end) runServer() {
	if e.handler.steps > 0 {
		runtime.GOMAXPROCS(1) // the client needs a core too, or it would not keep its rate
	}
	var hello greeting
	if e.overload > 0 {
		hello.Capacity = e.handler.capacity()
	}
	hello.Addr = e.system().serve(e)
	if e.used() {
		e.serveHistory()
	}
	start := greet(hello)
	noticed := make(chan float64)
	go func() { noticed <- e.awaitProblem(start) }()
	s := e.measure(start)
	s.Noticed = <-noticed
	finish(s)
}

// awaitProblem returns the seconds until the status shows the overload, or 0 if that does not apply.
func (e *end) awaitProblem(start time.Time) float64 {
	if e.overload == 0 || e.overloaded == nil {
		return 0
	}
	for time.Since(start) < problemWait {
		time.Sleep(100 * ms)
		if e.overloaded() {
			return time.Since(start).Seconds()
		}
	}
	return report.Never
}

func (e *end) runClient() {
	var nodes []call
	for i := range e.clients() {
		nodes = append(nodes, e.system().dial(e, 1+i))
	}
	if e.used() {
		e.makeHistory(nodes[0])
	}
	start := greet(greeting{})
	go e.generate(context.Background(), nodes)
	finish(e.measure(start))
}

func (e *end) measure(start time.Time) sample {
	time.Sleep(time.Until(start.Add(e.Span.Warm)))
	if e.Profile != "" {
		stop := e.startProfile()
		defer stop()
	}
	before := get(load.Spent())
	s, seconds := e.meter.measure(e.Span.Time)
	after := get(load.Spent())
	s.Cores = (after.CPU - before.CPU).Seconds() / seconds
	s.Allocs = float64(after.Allocs-before.Allocs) / seconds
	return s
}

func (e *end) startProfile() (stop func()) {
	must(os.MkdirAll(e.Profile, 0o777))
	name := fmt.Sprintf("%s-%s-%s.pprof", strings.ReplaceAll(e.Case, "/", "-"), e.System, e.Role)
	f := get(os.Create(filepath.Join(e.Profile, name)))
	must(pprof.StartCPUProfile(f))
	return func() {
		pprof.StopCPUProfile()
		must(f.Close())
	}
}

func (e *end) system() system { return systems[strings.TrimSuffix(e.System, report.UsedSystem)] }

// host returns the IP address of this end.
func (e *end) host() string {
	switch {
	case !e.far():
		return "127.0.0.1"
	case e.Role == serverRole:
		return netlab.FarHost
	}
	return netlab.NearHost
}

func reply(v any) { must(json.NewEncoder(os.Stdout).Encode(v)) }

func greet(hello greeting) (start time.Time) {
	reply(hello)
	must(json.NewDecoder(os.Stdin).Decode(&start))
	return start
}

// finish writes the sample and waits for the lab, because the other end may still be measuring.
func finish(s sample) {
	reply(s)
	get(io.Copy(io.Discard, os.Stdin))
}
