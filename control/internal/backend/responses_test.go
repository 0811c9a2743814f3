package backend_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/control/internal/admin/admintest"
	"kith/control/internal/backend"
	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
	"kith/control/internal/opennet"
	"kith/control/internal/programs"
	"kith/crypto"
	"kith/p2p/p2ptest"
	"kith/port"
)

var update = flag.Bool("update", false, "record testdata/responses.txt again, and write the tables of operations in docs")

const responsesFile = "testdata/responses.txt"

// The comment at the beginning of the file describes its format.
func TestResponses(t *testing.T) {
	text, err := os.ReadFile(responsesFile)
	if err != nil {
		t.Fatal(err)
	}
	var recorded strings.Builder
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		for len(lines) > 0 {
			request := lines[0]
			var want []string
			for lines = lines[1:]; len(lines) > 0 && strings.HasPrefix(lines[0], "\t"); lines = lines[1:] {
				want = append(want, lines[0][1:])
			}
			got := r.run(request)
			if !*update && !slices.EqualFunc(got, want, isCompatible) {
				t.Errorf("%s\n got: %s\nwant: %s", request, strings.Join(got, "\n      "), strings.Join(want, "\n      "))
			}
			fmt.Fprintln(&recorded, strings.Join(append([]string{request}, got...), "\n\t"))
		}
	})
	if *update {
		if err := os.WriteFile(responsesFile, []byte(recorded.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// isCompatible reports whether two responses are equal, apart from new fields in a result.
func isCompatible(got, want string) bool {
	gotKind, gotText, _ := strings.Cut(got, " ")
	wantKind, wantText, _ := strings.Cut(want, " ")
	var g, w any
	isResult := gotKind == wantKind && slices.Contains([]string{"200", "result", "event"}, gotKind)
	return got == want || isResult && json.Unmarshal([]byte(gotText), &g) == nil && json.Unmarshal([]byte(wantText), &w) == nil && contains(g, w)
}

func contains(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		got, ok := got.(map[string]any)
		for key, w := range want {
			g, has := got[key]
			ok = ok && has && contains(g, w)
		}
		return ok
	case []any:
		got, ok := got.([]any)
		return ok && slices.EqualFunc(got, want, contains)
	}
	return reflect.DeepEqual(got, want)
}

// volatile are the fields whose values depend on the machine or on the order of goroutines.
var volatile = strings.Fields("pid time since seen phi mean_s rtt_ms loss limit_s sure_s bytes_in bytes_out inbound address protocols capabilities checks health rate buffered_bytes")

// masked returns a body with sorted keys, and without the values of volatile fields.
func masked(body []byte) string {
	var doc any
	d := json.NewDecoder(bytes.NewReader(body))
	if d.UseNumber(); !json.Valid(body) || d.Decode(&doc) != nil {
		return strconv.Quote(string(body))
	}
	mask(doc)
	text, _ := json.Marshal(doc) // it was JSON before
	return string(text)
}

func mask(doc any) {
	switch doc := doc.(type) {
	case map[string]any:
		for key, value := range doc {
			if mask(value); slices.Contains(volatile, key) {
				doc[key] = "*"
			}
		}
	case []any:
		for _, value := range doc {
			mask(value)
		}
	}
}

// A rig has the members a and b in virtual time, and sends requests to the socket of a.
type rig struct {
	t        *testing.T
	network  *p2ptest.Network
	b        *cluster.Node
	http     *http.Client
	program  *framestest.Client
	connects map[string]uint32 // by peer and port
	changes  int
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, network: new(p2ptest.Network)}
	t.Cleanup(func() { r.network.Close() })
	a := startMember(t, r.network, "a")
	r.b = startMember(t, r.network, "b", "a:1")
	fail := func(err error) port.HandlerFunc {
		return func(context.Context, *port.Message) ([]byte, error) { return nil, err }
	}
	echo := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return slices.Clone(m.Data), nil })
	never := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { <-t.Context().Done(); return nil, nil })
	_, err := r.b.Listen(8, "stream")
	err = errors.Join(err,
		r.b.Handle(1, "echo", port.Request, echo), r.b.Handle(2, "send", port.Send, echo), r.b.Handle(3, "dgram", port.Unreliable, echo),
		r.b.Handle(4, "never", port.Request, never), r.b.Handle(5, "fail", port.Request, fail(errors.New("boom"))),
		r.b.Handle(6, "busy", port.Request, fail(port.ErrBusy)), r.b.Handle(7, "private", port.Request, echo))
	if err != nil {
		t.Fatal(err)
	}
	r.b.SetAllow(7, []string{"z"})
	time.Sleep(time.Minute)
	r.attach(backend.New(a, nil, backend.Info{Admin: "pipe"}))
	return r
}

// attach sends the following requests to b.
func (r *rig) attach(b *backend.Backend) {
	l := &pipeListener{make(chan net.Conn), make(chan struct{})}
	s := &programs.Server{Backend: b, Listener: admintest.InMemory(l), Logger: slog.New(slog.DiscardHandler)}
	s.Start()
	program, err := framestest.Open(l.dial(), "")
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { program.Close(); s.Close(); b.Close() })
	r.program, r.connects = program, make(map[string]uint32)
	r.http = &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return l.dial(), nil },
	}}
}

// run returns the responses to a line of the file.
func (r *rig) run(line string) []string {
	verb, rest, _ := strings.Cut(line, " ")
	switch verb {
	case "", "#":
	case "GET", "POST":
		return r.request(verb, rest)
	case "do":
		return r.do(rest)
	case "request", "send":
		return r.message(verb, rest)
	case "drain":
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		_ = r.b.Drain(ctx) // the handler of port 4 does not return
	case "kill":
		r.network.Kill("b")
		time.Sleep(time.Millisecond)
	case "open":
		r.attach(backend.New(nil, r.openNode(), backend.Info{Admin: "pipe"}))
	case "both":
		r.attach(backend.New(startMember(r.t, r.network, "c"), r.openNode(), backend.Info{Admin: "pipe"}))
	default:
		r.t.Fatalf("invalid line %q", line)
	}
	return nil
}

func (r *rig) openNode() *opennet.Node {
	key, err := crypto.ParseKey(bytes.Repeat([]byte{1}, 32))
	if err != nil {
		r.t.Fatal(err)
	}
	o, err := opennet.New(&cluster.Open{Name: "o"}, key, slog.New(slog.DiscardHandler))
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { o.Close() })
	return o
}

// change causes one further document in a stream.
func (r *rig) change() {
	r.changes++
	if err := r.b.SetMeta("change", []byte{byte(r.changes)}); err != nil {
		r.t.Fatal(err)
	}
	time.Sleep(10 * time.Second)
}

func body(text string) []byte {
	if text == "LARGE" {
		return make([]byte, 16<<20+1)
	}
	return []byte(text)
}

func (r *rig) request(method, rest string) []string {
	path, data, _ := strings.Cut(rest, " ")
	request, err := http.NewRequest(method, "http://kith"+path, bytes.NewReader(body(data)))
	if err != nil {
		r.t.Fatal(err)
	}
	if strings.Contains(path, "?") && (strings.HasPrefix(path, "/v1/connect") || strings.HasPrefix(path, "/v1/accept")) {
		request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"kith-stream"}}
	}
	answer, err := r.http.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer answer.Body.Close()
	var text json.RawMessage
	switch {
	case answer.StatusCode == http.StatusSwitchingProtocols:
	case answer.Header.Get("Content-Type") == "application/x-ndjson":
		r.change()
		err = json.NewDecoder(answer.Body).Decode(&text)
	default:
		text, err = io.ReadAll(answer.Body)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return []string{fmt.Sprint(answer.StatusCode, " ", masked(text))}
}

func frameResponse(result []byte, err error) []string {
	if err != nil {
		text, _ := json.Marshal(err) // a *framestest.Error
		return []string{"error " + masked(text)}
	}
	return []string{"result " + masked(result)}
}

func (r *rig) do(operation string) []string {
	var result json.RawMessage
	events := make(chan []byte, 100)
	id, err := r.program.Watch(r.t.Context(), operation, &result, func(doc []byte) { events <- doc })
	responses := frameResponse(result, err)
	if strings.Contains(operation, `"serve"`) {
		return responses
	}
	defer r.program.Cancel(id)
	if err == nil && (strings.Contains(operation, `"events"`) || strings.Contains(operation, `"watch"`)) {
		r.change()
		responses = append(responses, "event "+masked(<-events))
	}
	return responses
}

func (r *rig) message(verb, rest string) []string {
	words := strings.Fields(rest) // peer, port, data
	to := fmt.Sprintf(`{"do":"connect","peer":%q,"port":%s}`, words[0], words[1])
	if r.connects[to] == 0 {
		id, err := r.program.Do(r.t.Context(), to, nil)
		if err != nil {
			return frameResponse(nil, err)
		}
		r.connects[to] = id
	}
	if verb == "send" {
		return frameResponse(nil, r.program.Send(r.t.Context(), r.connects[to], body(words[2])))
	}
	return frameResponse(r.program.Request(r.t.Context(), frames.RequestBody{Connect: r.connects[to], Timeout: time.Second, Data: body(words[2])}))
}

// A pipeListener accepts connections in memory, so that virtual time passes while they wait.
type pipeListener struct {
	conns chan net.Conn
	done  chan struct{}
}

func (l *pipeListener) dial() net.Conn {
	ours, theirs := net.Pipe()
	l.conns <- theirs
	return ours
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	select {
	case <-l.done:
	default:
		close(l.done)
	}
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "unix"} }
