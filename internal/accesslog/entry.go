// Package accesslog records which members have used the ports of a node.
//
// Package port and the file server pass entries to a [Log], which queues them and never waits. The Log's goroutine
// writes them as JSON lines to a file or a stream, and passes them to a callback. Requests are only counted, and become
// one entry for each caller, port and minute. [Read] returns the entries of a file.
//
// A file is rotated at 10 MB, or at 100 MB if archives of logrotate or a similar program are beside it. If the node may
// not give the new file the owner and group of the old one, as under the system unit, it copies and empties the file
// instead, so a collector that lags can miss lines. A directory with that group and the setgid bit avoids this.
package accesslog

import (
	"time"

	"kith/internal/safetext"
)

// An Entry is a line of the log. It has the fields of cluster.AccessEvent, which describes them.
type Entry struct {
	Time     time.Time     `json:"time"`
	Event    string        `json:"event"`
	Member   string        `json:"member,omitempty"`
	SPIFFEID string        `json:"spiffe_id,omitempty"`
	ID       string        `json:"id,omitempty"`
	Port     uint16        `json:"port,omitempty"`
	Service  string        `json:"service,omitempty"`
	Count    uint64        `json:"count,omitempty"`
	BytesIn  uint64        `json:"bytes_in,omitempty"`
	BytesOut uint64        `json:"bytes_out,omitempty"`
	Duration time.Duration `json:"duration_ns,omitempty"`
	Path     string        `json:"path,omitempty"`
	Reason   string        `json:"reason,omitempty"`
}

// The values of Entry.Event.
const (
	Accepted = "accepted"
	Closed   = "closed"
	Refused  = "refused"
	Requests = "requests"
	Download = "download"
	Upload   = "upload"
	List     = "list"
	Lost     = "lost"
)

// The limits of texts, in characters. JSON needs at most 6 bytes for each, so a line is shorter than maxLine.
const (
	maxText = 256
	maxPath = 1024
	maxLine = 16 << 10
)

// clean makes the texts short and safe to print.
func (e *Entry) clean() {
	for _, text := range []*string{&e.Event, &e.Member, &e.SPIFFEID, &e.ID, &e.Service, &e.Reason} {
		*text = safetext.Line(*text, maxText)
	}
	e.Path = safetext.Line(e.Path, maxPath)
}

// A Caller is a member at one port.
type Caller struct {
	Member, SPIFFEID, ID string
	Port                 uint16
	Service              string
}

// Entry returns an entry about the caller.
func (c Caller) Entry(event string) Entry {
	return Entry{Event: event, Member: c.Member, SPIFFEID: c.SPIFFEID, ID: c.ID, Port: c.Port, Service: c.Service}
}
