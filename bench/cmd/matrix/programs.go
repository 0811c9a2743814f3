//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"kith/bench/load"
)

// A program runs twice: as the server, whose member is a, and as the caller. Each posts an outcome to
// the lab when it is ready, and gets its next order as the answer. This is HTTP because kith run has no
// standard input. The programs know only their API, and how to make the calls of an order.
//
// The server counts the bytes of one-way messages. Its operation take gets "COUNTER BYTES MILLISECONDS". It
// waits until that many bytes have arrived or the time has passed, removes up to that many from the counter,
// and returns their number.
type program struct {
	script, api   string
	broker, nodes bool // what must run before it
}

const (
	inNodeJS = `node "$BENCH/node/program.js" "$1"`
	inPython = `python3 "$BENCH/python/program.py" "$1"`
	inGo     = `program "$1"`
)

var programs = map[string]program{
	"run":        {script: `kith run --allow-fetch --turn 10m "$BENCH/node/program.js" "$1"`, api: "p2pnat"},
	"p2pnat":     {script: `node --require "${KITH_BINARY%/*}/npm/lib/register.js" "$BENCH/node/program.js" "$1"`, api: "p2pnat"},
	"node":       {script: inNodeJS, api: "node"},
	"python":     {script: inPython, nodes: true},
	"go":         {script: inGo, api: "kith"},
	"kithgrpc":   {script: inGo, api: "kithgrpc"},
	"grpc-go":    {script: inGo, api: "grpc"},
	"nats.js":    {script: inNodeJS, api: "nats", broker: true},
	"node:tls":   {script: inNodeJS, api: "nats", broker: true},
	"nats.go":    {script: inGo, api: "nats", broker: true},
	"crypto/tls": {script: inGo, api: "nats", broker: true},
}

// arguments is the only argument of a program, as JSON.
type arguments struct {
	API        string `json:"api"`
	Serves     bool   `json:"serves"`
	Address    string `json:"address"`    // of the server or the broker
	StreamPort int    `json:"streamPort"` // of a peer's TLS server
	Socket     string `json:"socket"`     // of the node to attach to
	NPM        string `json:"npm"`        // the directory of the package
	Control    string `json:"control"`    // the URL for outcomes
}

// An order asks for Count calls. If they have a Counter, the caller makes Window calls at a time, and then
// takes those of the window before, so two windows are on their way. All systems drop messages for a
// subscriber that is far behind.
type order struct {
	Op       string `json:"op"`
	Size     int    `json:"size"`
	Pace     string `json:"pace"`
	Callers  int    `json:"callers"`
	Count    int    `json:"count"`
	Counter  string `json:"counter"`
	Window   int    `json:"window"`
	Patience int64  `json:"patience"` // of take, in milliseconds
}

func newOrder(c cell, count int) *order {
	messages, wait := 1000, 20*time.Second
	if c.op == "unreliable" {
		messages, wait = 500, time.Second // two windows must fit into a port's queue
	}
	window := max(1, min(messages, 2_000_000/c.size))
	return &order{c.op, c.size, c.variant, c.callers(), count, oneWay[c.op], window, wait.Milliseconds()}
}

// An outcome has the bytes that have reached their handlers, or have come back in replies.
type outcome struct {
	Bytes int    `json:"bytes"`
	Error string `json:"error"`
}

// A mailbox connects the lab with one process of a program.
type mailbox struct {
	orders   chan *order
	outcomes chan outcome
}

// ServeHTTP answers null before the client gives up, and the program then posts null.
func (m mailbox) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var done *outcome
	if err := json.NewDecoder(r.Body).Decode(&done); err != nil {
		done = &outcome{Error: err.Error()}
	}
	if done != nil {
		m.outcomes <- *done
	}
	var next *order
	select {
	case next = <-m.orders:
	case <-time.After(20 * time.Second):
	}
	_ = json.NewEncoder(w).Encode(next) // the system notices if the program has exited
}

func (s *system) receive(m mailbox) (int, error) {
	hangs := time.AfterFunc(patience, func() { s.fail(s.explain("the program", errors.New("no answer"))) })
	defer hangs.Stop()
	select {
	case done := <-m.outcomes:
		if done.Error != "" {
			return 0, errors.New(done.Error)
		}
		return done.Bytes, nil
	case <-s.ctx.Done():
		return 0, context.Cause(s.ctx)
	}
}

// startProgram returns when the process is ready.
func (s *system) startProgram(p program, args arguments) (mailbox, error) {
	m, path := mailbox{make(chan *order, 1), make(chan outcome, 1)}, fmt.Sprint("/", s.port())
	s.web.Handle(path, m)
	args.Control = "http://" + webAddr + path
	text, err := json.Marshal(args)
	if err != nil {
		return m, err
	}
	if err := s.start(p.script, string(text)); err != nil {
		return m, err
	}
	_, err = s.receive(m)
	return m, err
}

// startServer returns the arguments for the caller.
func (s *system) startServer(p program) (args arguments, err error) {
	args = arguments{API: p.api, Serves: true, Address: s.addr(), StreamPort: s.port(), NPM: filepath.Join(s.bin, "npm"), Socket: "a.sock"}
	switch {
	case p.broker:
		err = s.startBroker(args.Address)
	case p.nodes:
		err = s.startNodes()
	}
	if err == nil {
		_, err = s.startProgram(p, args)
	}
	args.Serves, args.Socket = false, "b.sock"
	return args, err
}

// A pair is a server and its caller.
type pair struct {
	*system
	caller mailbox
	counts map[cell]int // how many calls take the time of a run
}

func (s *system) startPair(p program) (meter, error) {
	args, err := s.startServer(p)
	if err != nil {
		return nil, err
	}
	caller, err := s.startProgram(p, args)
	return (&pair{s, caller, map[cell]int{}}).measure, err
}

func (p *pair) measure(c cell, span load.Span) (load.Values, error) {
	var warm time.Duration
	switch {
	case len(p.counts) == 0:
		warm = 8 * span.Warm // Node.js compiles most of its code for the first cell
	case p.counts[c] == 0:
		warm = span.Warm
	}
	for warm > 0 {
		_, spent, err := p.run(c, span)
		if err != nil {
			return nil, err
		}
		warm -= spent
	}
	values, _, err := p.run(c, span)
	return values, err
}

// run gives the caller one order, and adjusts the count of the next.
func (p *pair) run(c cell, span load.Span) (_ load.Values, spent time.Duration, _ error) {
	count := max(2, p.counts[c])
	values, err := p.timed(count, func() (int, error) {
		p.caller.orders <- newOrder(c, count)
		bytes, err := p.receive(p.caller)
		return bytes / c.size, err
	})
	if err != nil {
		return nil, 0, err
	}
	if values[lost] > 0 && c.op != "unreliable" {
		return nil, 0, fmt.Errorf("%v of %d messages did not arrive", values[lost], count)
	}
	each := values[load.CPU] * 1e3
	p.counts[c] = max(2, min(32*count, int(float64(span.Time)/each)))
	return values, time.Duration(each * float64(count)), nil
}
