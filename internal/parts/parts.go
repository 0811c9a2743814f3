// Package parts holds the states of what a node depends on without owning it: the services, directories and programs
// behind its ports, and the addresses and targets of its forwards. The daemon reports them to the [Table] of its node,
// which derives problems from them.
package parts

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"kith/internal/udpflow"
)

// A Kind says what a Part is.
type Kind uint8

// The kinds.
const (
	Service   Kind = iota // a TCP or UDP address or a Unix socket behind a port
	Directory             // a directory behind a port
	Program               // a program that runs for each message of a port
	Client                // a program that serves a port through the local socket
	Listener              // the local address of a forward
	Target                // the service or member to which a forward leads
)

// These errors are wrapped in that of a part which exists but does not work, and so needs another repair.
var (
	ErrUnwritable  = errors.New("files cannot be written")                          // of a Directory
	ErrUnshareable = errors.New("cannot be shared")                                 // of a Directory; the error has the next step
	ErrHung        = errors.New("the file system does not answer")                  // of a Directory or Program
	ErrReset       = errors.New("the service resets connections without answering") // of a Service
	ErrRejected    = errors.New("an access rule rejects this node")                 // of a Target
)

// A Part is something that can be missing while the rest of the node works.
type Part struct {
	Kind Kind
	// Port and Name are those of a Service, Directory, Program or Client.
	Port uint16
	Name string
	// Address is that of a Service, the path of a Directory or Program, or the local address of a forward.
	Address string
	// To is the target of a forward, such as "@web" or "db:5432".
	To string
	// Passive means that the node does not connect to a Service by itself while it is down.
	Passive bool
	// Probe tries the part once, and passes the result to Entry.Set before it returns. It may be nil.
	Probe func(context.Context)
}

// A State is what is known of a Part. One that has neither been reached nor has an error is not yet tried.
type State struct {
	Part
	Err     error     // why it is down, or nil
	Reached bool      // whether it has ever worked
	Unseen  bool      // the system shows no listener of a Service, which does not prove that it is down
	Since   time.Time // when it last went down or came back; zero if it has never been down
	Conns   CallCount // the connections that a Service has accepted, and then served or reset
}

// A Table has the parts of one node. The zero Table is ready to use.
type Table struct {
	// UDP has the counters of the forwards and exposed ports that carry UDP.
	UDP udpflow.Table

	tallies sync.Map // *Tally by port number

	mu      sync.Mutex // protects entries and their states; never held while waiting
	entries []*Entry
}

// An Entry is a Part in a Table.
type Entry struct {
	table *Table
	state State
}

// Add adds a part that is not yet tried, unless it is a Client, which has connected by itself.
func (t *Table) Add(p Part) *Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := &Entry{table: t, state: State{Part: p, Reached: p.Kind == Client}}
	t.entries = append(t.entries, e)
	return e
}

// Set records the result of an attempt to use the part: nil if it works.
func (e *Entry) Set(err error) {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	if (err == nil) != (e.state.Err == nil) {
		e.state.Since = time.Now()
	}
	e.state.Err = err
	e.state.Reached = e.state.Reached || err == nil
}

// SetUnseen records whether the listener of a Service is missing from those that the system shows.
func (e *Entry) SetUnseen(unseen bool) {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	e.state.Unseen = unseen
}

// CountConn records whether a Service has served a connection that it had accepted: err is nil if it has.
func (e *Entry) CountConn(err error) {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	if err == nil {
		e.state.Conns.addSuccess()
	} else {
		e.state.Conns.addFailure(err.Error())
	}
}

// Err returns why the part is down, or nil.
func (e *Entry) Err() error {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	return e.state.Err
}

// Remove removes the part, and so its problem. Later calls of Set do not affect the table.
func (e *Entry) Remove() {
	t := e.table
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = slices.DeleteFunc(t.entries, func(other *Entry) bool { return other == e })
}

// States returns the states in the order in which the parts were added.
func (t *Table) States() []State {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]State, len(t.entries))
	for i, e := range t.entries {
		all[i] = e.state
	}
	return all
}

// Probe tries all parts at the same time, and waits for the results.
func (t *Table) Probe(ctx context.Context) {
	var probes sync.WaitGroup
	for _, s := range t.States() {
		if s.Probe != nil {
			probes.Go(func() { s.Probe(ctx) })
		}
	}
	probes.Wait()
}
