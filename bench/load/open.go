package load

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

// The kinds of load for an Opener.
const (
	Decoded Kind = "decoded" // like OneWay, but the sender encodes a value and the handler decodes it
	Idle    Kind = "idle"    // idle connections
	Work    Kind = "work"    // one operation, repeated in one goroutine
)

// The operations, which are also the names of their cases.
const (
	Handshake        = "rlpx/handshake" // both sides
	EncodeHeader     = "rlp/header/encode"
	DecodeHeader     = "rlp/header/decode"
	EncodeNeighbours = "rlp/neighbours/encode"
	DecodeNeighbours = "rlp/neighbours/decode"
	EncodePing4      = "discv4/ping/encode" // signing the packet, or recovering the key from the signature
	DecodePing4      = "discv4/ping/decode"
	EncodeNeighbors  = "discv4/neighbors/encode"
	DecodeNeighbors  = "discv4/neighbors/decode"
	EncodePing       = "discv5/ping/encode" // a packet within a session
	DecodePing       = "discv5/ping/decode"
	Meeting          = "discv5/handshake"  // both sides, up to the first answer
	GetNode          = "discv5/table/get"  // finds one of TableNodes nodes by its ID
	HearNode         = "discv5/table/hear" // updates a node in the table
)

// Neighbors is the number of nodes in a neighbors packet.
const Neighbors = 12

// TableNodes is how many nodes are added to a table before the measurement. Some are rejected.
const TableNodes = 2000

// IdleNodes is the number of nodes that are all connected with each other for the kind Idle.
const IdleNodes = 24

// The memory and goroutines of one end of an idle connection.
const (
	Heap       Metric = "heap_bytes"
	Stack      Metric = "stack_bytes"
	Goroutines Metric = "goroutines"
)

// An Opener is a System of open networks, for the cases with Open.
type Opener interface {
	System
	// Open does nothing.
	Open()
}

// A Valuer sends a list of a number and the payload.
type Valuer interface {
	Value(ctx context.Context, number uint64, payload []byte) error
}

// A Worker performs operations.
type Worker interface {
	// Work returns the function to measure, or ErrUnsupported.
	Work(name string) (func() error, error)
}

// A Mesher can start several nodes in this process.
type Mesher interface {
	// Mesh starts n nodes without connections.
	Mesh(n int) (Mesh, error)
}

// A Mesh is a group of nodes.
type Mesh interface {
	// Connect connects all nodes with each other.
	Connect(ctx context.Context) error
	Close() error
}

// OpenCases returns the cases of open networks.
func OpenCases() []Case {
	var cases []Case
	for _, size := range []int{256, 1 << 10, 16 << 10, 1 << 20} {
		cases = append(cases, Case{Kind: OneWay, Size: size, Open: true})
	}
	cases = append(cases,
		Case{Kind: Decoded, Size: 256, Open: true},
		Case{Kind: Echo, Size: 64, Callers: 1, Open: true},
		Case{Kind: Idle, Open: true},
	)
	for _, work := range []string{
		Handshake, EncodeHeader, DecodeHeader, EncodeNeighbours, DecodeNeighbours,
		EncodePing4, DecodePing4, EncodeNeighbors, DecodeNeighbors, EncodePing, DecodePing, Meeting, GetNode, HearNode,
	} {
		cases = append(cases, Case{Kind: Work, Work: work, Open: true})
	}
	return cases
}

func alone(ctx context.Context, sys System, c Case, span Span) (Values, error) {
	if s, ok := sys.(Scripter); ok {
		return newVMs(ctx, s)
	}
	if c.Kind == Idle {
		m, ok := sys.(Mesher)
		if !ok {
			return nil, ErrUnsupported
		}
		return idle(ctx, m)
	}
	op, err := operation(sys, c)
	if err != nil {
		return nil, err
	}
	return work(ctx, op, span)
}

func operation(sys System, c Case) (func() error, error) {
	if w, ok := sys.(Worker); ok && c.Kind == Work {
		return w.Work(c.Work)
	}
	if codec, ok := sys.(Codec); ok && c.Kind != Work {
		return coding(codec, c)
	}
	return nil, ErrUnsupported
}

// batchTime is the minimum time between two readings of the clock.
const batchTime = time.Millisecond

func work(ctx context.Context, op func() error, span Span) (Values, error) {
	batch := 1
	run := func(most time.Duration) (n int64, err error) {
		for begin := time.Now(); time.Since(begin) < most && ctx.Err() == nil; {
			before := time.Now()
			for range batch {
				if err := op(); err != nil {
					return n, fmt.Errorf("load: work: %w", err)
				}
			}
			n += int64(batch)
			if time.Since(before) < batchTime/2 {
				batch *= 2
			}
		}
		return n, ctx.Err()
	}
	if _, err := run(span.Warm); err != nil {
		return nil, err
	}
	before, err := Spent()
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	n, err := run(span.Time)
	if err != nil {
		return nil, err
	}
	wall := time.Since(begin)
	after, err := Spent()
	return cost(n, wall, after.minus(before)), err
}

// idle measures the ends of IdleNodes*(IdleNodes-1)/2 connections with a protocol that waits for a
// message.
func idle(ctx context.Context, sys Mesher) (_ Values, err error) {
	mesh, err := sys.Mesh(IdleNodes)
	if err != nil {
		return nil, fmt.Errorf("load: mesh: %w", err)
	}
	defer func() {
		if shut := bounded(mesh.Close); err == nil {
			err = shut
		}
	}()
	heap, stack, goroutines := held()
	if err := mesh.Connect(ctx); err != nil {
		return nil, fmt.Errorf("load: connect: %w", err)
	}
	heap2, stack2, goroutines2 := held()
	const ends = IdleNodes * (IdleNodes - 1)
	return Values{
		Heap:       (heap2 - heap) / ends,
		Stack:      (stack2 - stack) / ends,
		Goroutines: (goroutines2 - goroutines) / ends,
	}, nil
}

func held() (heap, stack, goroutines float64) {
	time.Sleep(200 * time.Millisecond) // lets temporary goroutines exit
	runtime.GC()
	runtime.GC() // the second run frees what pools kept during the first
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc), float64(m.StackInuse), float64(runtime.NumGoroutine())
}
