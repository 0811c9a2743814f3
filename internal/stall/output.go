package stall

import (
	"io"
	"slices"
	"sync/atomic"
	"time"
)

// maxPiece divides a long write, so that a slow reader shows progress. It is the capacity of a pipe on Linux.
const maxPiece = 64 << 10

// An Output passes data on unchanged, and knows how long a write has waited for the reader.
type Output struct {
	out   io.WriteCloser
	turn  chan struct{}             // full during a Write, so that its pieces stay together
	began atomic.Pointer[time.Time] // of the current piece; nil if there is none
}

// NewOutput returns an Output that writes to out.
func NewOutput(out io.WriteCloser) *Output { return &Output{out: out, turn: make(chan struct{}, 1)} }

func (o *Output) Write(b []byte) (written int, err error) {
	o.turn <- struct{}{}
	defer func() { <-o.turn }()
	defer o.began.Store(nil)
	for piece := range slices.Chunk(b, maxPiece) {
		o.began.Store(new(time.Now()))
		n, err := o.out.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Close closes the underlying writer.
func (o *Output) Close() error { return o.out.Close() }

// Blocked returns how long the current write has made no progress, or 0 if there is none.
func (o *Output) Blocked() time.Duration {
	if began := o.began.Load(); began != nil {
		return time.Since(*began)
	}
	return 0
}
