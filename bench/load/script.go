package load

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"
)

// NewVM is the load of a Scripter that starts VMs one after another.
const NewVM Kind = "vm"

// A Scripter is a System whose handlers may be scripts, for the cases with Script.
type Scripter interface {
	System
	// Maker returns ErrUnsupported if the system has no VMs.
	Maker() (Maker, error)
}

// A Maker starts VMs.
type Maker interface {
	// Make starts a VM with a loaded handler. It runs until Close.
	Make(ctx context.Context) error
	Close() error
}

// ScriptCases returns the cases of scripts.
func ScriptCases() []Case {
	cases := []Case{
		{Kind: Echo, Size: 64, Callers: 1},
		{Kind: Echo, Size: 64, Callers: 64},
		{Kind: Echo, Size: 64 << 10, Callers: 16},
		{Kind: NewVM},
	}
	for i := range cases {
		cases[i].Script = true
	}
	return cases
}

const (
	warmVMs     = 8  // started before the measurement
	measuredVMs = 64 // started during the measurement
)

func newVMs(ctx context.Context, sys Scripter) (_ Values, err error) {
	m, err := sys.Maker()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, bounded(m.Close)) }()
	var before Usage
	var begin time.Time
	var memory float64
	for i := range warmVMs + measuredVMs {
		if i == warmVMs {
			memory = footprint()
			if before, err = Spent(); err != nil {
				return nil, err
			}
			begin = time.Now()
		}
		if err := m.Make(ctx); err != nil {
			return nil, fmt.Errorf("load: make a VM: %w", err)
		}
	}
	wall := time.Since(begin)
	after, err := Spent()
	if err != nil {
		return nil, err
	}
	values := cost(measuredVMs, wall, after.minus(before))
	if now := footprint(); now != 0 {
		values[Memory] = (now - memory) / measuredVMs
	}
	return values, nil
}

func footprint() float64 {
	runtime.GC()
	debug.FreeOSMemory() // also runs the garbage collector again
	return resident()
}
