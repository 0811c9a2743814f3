package dash

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxStreams = 32
	// changeInterval is how often a stream looks for changes.
	changeInterval = time.Second
	// writeTimeout closes the stream of a reader that has stopped reading.
	writeTimeout = 10 * time.Second
	// eventDelay is more than an event can take from its time until it is in the history.
	eventDelay = 10 * time.Second
)

// serveStream sends server-sent events: "overview" with an Overview, then "change" with what has changed. A
// comment each second shows that the node still answers.
//
// The id of an event is the generation of the node and the time of the last sample that the reader has. With the
// header Last-Event-ID, the first event omits older samples.
func (s *Server) serveStream(w http.ResponseWriter, r *http.Request) {
	defer s.streams.Add(-1)
	if s.streams.Add(1) > maxStreams {
		http.Error(w, fmt.Sprintf("%d pages are open already; close one", maxStreams), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	if r.Method == http.MethodHead {
		return
	}
	sent := s.shared.latest(s)
	err := writeEvent(w, "overview", sent.after(resumeTime(r, sent)))
	ticks := time.NewTicker(changeInterval)
	defer ticks.Stop()
	for err == nil {
		select {
		case <-r.Context().Done():
			return
		case <-ticks.C:
		}
		now := s.shared.latest(s)
		err = writeEvent(w, "change", now.since(sent))
		sent = now
	}
}

// writeEvent sends a document, or a comment if it is nil.
func writeEvent(w http.ResponseWriter, kind string, o *Overview) error {
	var b bytes.Buffer
	if o == nil {
		b.WriteString(":\n\n")
	} else {
		data, err := json.Marshal(o) // on one line
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "event: %s\nid: %d-%d\ndata: %s\n\n", kind, o.run, o.sampled.UnixMilli(), data)
	}
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // not every ResponseWriter supports it
	if _, err := w.Write(b.Bytes()); err != nil {
		return err
	}
	return control.Flush()
}

// resumeTime returns the time of the last sample that the reader has, or zero if it needs everything.
func resumeTime(r *http.Request, now *Overview) time.Time {
	run, sampled, _ := strings.Cut(r.Header.Get("Last-Event-ID"), "-")
	ms, err := strconv.ParseInt(sampled, 10, 64)
	if err != nil || run != strconv.FormatUint(now.run, 10) {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// after returns o for a reader that has all samples until t.
func (o *Overview) after(t time.Time) *Overview {
	if t.IsZero() {
		return o
	}
	out := *o
	out.After = t
	out.Samples = o.samplesAfter(t)
	out.Events = slices.DeleteFunc(slices.Clone(o.Events), func(e Event) bool { return e.Time.Before(t.Add(-eventDelay)) })
	return &out
}

func (o *Overview) samplesAfter(t time.Time) []Sample {
	return slices.DeleteFunc(slices.Clone(o.Samples), func(s Sample) bool { return !s.Time.After(t) })
}

// since returns what has changed since old, or nil. The measurements of members and ports are included only after
// a new sample.
func (o *Overview) since(old *Overview) *Overview {
	out := &Overview{Schema: Schema, Now: o.Now, run: o.run, sampled: o.sampled}
	empty := *out
	out.Node = ifChanged(o.Node, old.Node)
	out.Headline = ifChanged(o.Headline, old.Headline)
	out.Problems = ifChanged(o.Problems, old.Problems)
	out.Steps = ifChanged(o.Steps, old.Steps)
	out.Fleet = ifChanged(o.Fleet, old.Fleet)
	out.Calls = ifChanged(o.Calls, old.Calls)
	out.Links = ifChanged(o.Links, old.Links)
	out.Connections = ifChanged(o.Connections, old.Connections)
	out.UDP = ifChanged(o.UDP, old.UDP)
	out.ProblemEvents = ifChanged(o.ProblemEvents, old.ProblemEvents)
	out.ServiceEvents = ifChanged(o.ServiceEvents, old.ServiceEvents)
	sampled := o.sampled.After(old.sampled)
	if sampled {
		out.Samples = o.samplesAfter(old.sampled)
	}
	if sampled || !slices.EqualFunc(o.Ports, old.Ports, func(a, b Port) bool { return a.Health == b.Health }) {
		out.Ports = o.Ports
	}
	if !reflect.DeepEqual(o.Services, old.Services) || o.MoreServices != old.MoreServices {
		out.Services, out.MoreServices = o.Services, o.MoreServices
	}
	if !slices.Equal(o.Topics, old.Topics) || o.MoreTopics != old.MoreTopics {
		out.Topics, out.MoreTopics = o.Topics, o.MoreTopics
	}
	out.Members, out.Gone = changedMembers(old.Members, o.Members, sampled)
	out.Events = newEvents(old.Events, o.Events)
	if reflect.DeepEqual(*out, empty) {
		return nil
	}
	return out
}

// ifChanged returns now, or the zero value if it equals old.
func ifChanged[T any](now, old T) (changed T) {
	if !reflect.DeepEqual(now, old) {
		changed = now
	}
	return changed
}

// changedMembers returns the new and changed members, and the ids of those that are no longer listed.
func changedMembers(old, now []Member, measured bool) (changed []Member, gone []string) {
	before := make(map[string]*Member, len(old))
	for i := range old {
		before[old[i].ID] = &old[i]
	}
	for _, m := range now {
		was, ok := before[m.ID]
		delete(before, m.ID)
		if !ok || (measured && m.Measured != was.Measured) || steady(m) != steady(*was) {
			changed = append(changed, m)
		}
	}
	for _, m := range old {
		if before[m.ID] != nil {
			gone = append(gone, m.ID)
		}
	}
	return changed, gone
}

func steady(m Member) Member {
	m.Measured = Measured{}
	return m
}

// newEvents returns the events after the last old one.
func newEvents(old, now []Event) []Event {
	first := 0
	if len(old) > 0 {
		first = slices.Index(now, old[len(old)-1]) + 1
	}
	if first == len(now) {
		return nil
	}
	return now[first:]
}
