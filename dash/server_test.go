package dash

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"kith/cluster"
	"kith/node"
	"kith/p2p/p2ptest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func listening(t *testing.T, s *Server) *Server {
	t.Helper()
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func get(t *testing.T, method, url, token string) (status int, header http.Header, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, answer.Header, string(text)
}

func TestServer_Endpoints(t *testing.T) {
	const token = "a token with spaces & #"
	s := listening(t, &Server{Node: new(cluster.Node), Addr: "localhost:0", Token: token})
	page, fragment, _ := strings.Cut(s.URL(), "#")
	if !strings.HasPrefix(page, "http://127.0.0.1:") || fragment != "token=a+token+with+spaces+%26+%23" {
		t.Errorf("URL() = %s", s.URL())
	}
	for _, test := range []struct {
		method, path string
		status       int
		text         string
	}{
		{"GET", "", 200, "<!doctype html>"},
		{"HEAD", "", 200, ""},
		{"HEAD", "api/v1/stream", 200, ""},
		{"GET", "api/v1/overview", 200, `"text":"The node is not running"`},
		{"GET", "api/v1/members/nonsense/observers", 400, "id"},
		{"GET", "api/v1/members/7wbaQUmaCrTFtDxhpX6ojCBHrbLTVQcZf6LnyAibeJLW/observers", 503, "not started"},
		{"GET", "livez", 503, "not ok\n"},
		{"GET", "readyz", 503, "not ok\n"},
		{"GET", "metrics", 404, ""},
		{"GET", "api", 404, ""},
		{"POST", "api/v1/overview", 405, ""},
		{"OPTIONS", "", 405, ""},
	} {
		status, header, body := get(t, test.method, page+test.path, token)
		if status != test.status || !strings.Contains(body, test.text) {
			t.Errorf("%s /%s: %d %.200s; want %d with %q", test.method, test.path, status, body, test.status, test.text)
		}
		if header.Get("X-Content-Type-Options") != "nosniff" || !strings.Contains(header.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s /%s: headers %v", test.method, test.path, header)
		}
	}
	if status, _, _ := get(t, "GET", page+"api/v1/overview", "wrong"); status != 401 {
		t.Errorf("with a wrong token: status %d, want 401", status)
	}
}

func TestServer_StartFails(t *testing.T) {
	s := &Server{Node: new(cluster.Node), Addr: "0.0.0.0:0"}
	if err := s.Start(); !errors.Is(err, ErrNoToken) {
		t.Errorf("Start at all addresses without a token = %v, want ErrNoToken", err)
	}
	s.Addr = "127.0.0.1:0"
	listening(t, s) // a failed Start may be repeated
	other := &Server{Node: s.Node, Addr: s.listen.Addr().String()}
	err := other.Start()
	if op, ok := errors.AsType[*net.OpError](err); !ok || !errors.Is(err, syscall.EADDRINUSE) && op.Op != "listen" {
		t.Errorf("Start at a busy port = %v", err)
	}
	if err := other.Close(); err != nil {
		t.Errorf("Close after a failed Start = %v", err)
	}
	if err := other.Start(); !errors.Is(err, ErrClosed) {
		t.Errorf("Start after Close = %v, want ErrClosed", err)
	}
}

func TestServer_Streams(t *testing.T) {
	s := listening(t, &Server{Node: new(cluster.Node), Addr: "127.0.0.1:0"})
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	for i := range maxStreams + 1 {
		answer, err := (&http.Client{Transport: transport}).Get(s.URL() + "api/v1/stream")
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		if want := map[bool]int{true: 200, false: 503}[i < maxStreams]; answer.StatusCode != want {
			t.Fatalf("stream %d: status %d, want %d", i+1, answer.StatusCode, want)
		}
	}
	s.Close() // stops all streams
}

// The browser runs only the one script that the policy names.
func TestPage_OneScript(t *testing.T) {
	for _, tag := range []string{"script", "style"} {
		if n := strings.Count(string(page), "<"+tag); n != 1 {
			t.Errorf("page.html has %d elements %s, want 1", n, tag)
		}
	}
	if found := regexp.MustCompile(`\sstyle="|\son\w+="|innerHTML|https?://(?:[^w]|www\.[^w])`).FindAll(page, -1); found != nil {
		t.Errorf("page.html has %q, which the policy forbids", found)
	}
}

// A reader is a browser that reads a stream on virtual time.
type reader struct {
	header http.Header
	pipe   *io.PipeWriter
}

func (r *reader) Header() http.Header         { return r.header }
func (r *reader) WriteHeader(int)             {}
func (r *reader) Write(p []byte) (int, error) { return r.pipe.Write(p) }
func (r *reader) Flush()                      {}

type received struct {
	kind, id string
	doc      Overview
}

// open returns the events of a stream until ctx is cancelled.
func open(ctx context.Context, t *testing.T, s *Server, lastID string) <-chan received {
	in, out := io.Pipe()
	r := httptest.NewRequestWithContext(ctx, "GET", "/api/v1/stream", nil)
	r.Header.Set("Last-Event-ID", lastID)
	go func() {
		s.Handler().ServeHTTP(&reader{make(http.Header), out}, r)
		out.Close()
	}()
	events := make(chan received, 1000)
	go func() {
		defer close(events)
		var e received
		for lines := bufio.NewReader(in); ; {
			line, err := lines.ReadString('\n')
			if err != nil {
				return
			}
			name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
			switch name {
			case "event":
				e = received{kind: value}
			case "id":
				e.id = value
			case "data":
				if err := json.Unmarshal([]byte(value), &e.doc); err != nil {
					t.Error(err)
				}
				events <- e
			}
		}
	}()
	return events
}

func drain(events <-chan received) (all []received) {
	for {
		select {
		case e := <-events:
			all = append(all, e)
		default:
			return all
		}
	}
}

// A reader knows of a death within 10 s, and continues where it has stopped.
func TestStream_MemberDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := &p2ptest.Network{Seed: 1, Delay: time.Millisecond}
		defer net.Close()
		var nodes []*cluster.Node
		for _, name := range []string{"a", "b", "c"} {
			n := &cluster.Node{
				Transport: net.Transport(name), Signer: p2ptest.Key(name), Name: name, ListenAddr: name + ":1",
				Seeds: []string{"a:1"}, Logger: slog.New(slog.DiscardHandler),
			}
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			nodes = append(nodes, n)
		}
		time.Sleep(10 * time.Second)
		s := &Server{Node: nodes[0]}
		ctx, cancel := context.WithCancel(t.Context())
		events := open(ctx, t, s, "")
		synctest.Wait()
		first := drain(events)
		if len(first) != 1 || first[0].kind != "overview" || len(first[0].doc.Members) != 3 || first[0].doc.Headline.Level != OK {
			t.Fatalf("first events = %+v, want a healthy overview", first)
		}
		net.Crash("c")
		time.Sleep(10 * time.Second)
		var last string
		died := false
		for _, e := range drain(events) {
			last = e.id
			died = died || e.doc.Headline != nil && e.doc.Headline.Text == "c is dead" && len(e.doc.Problems) == 1
		}
		if !died {
			t.Error("the stream did not report the death within 10 s")
		}
		cancel()
		synctest.Wait()
		if s.streams.Load() != 0 {
			t.Error("the stream is still open")
		}
		ctx, cancel = context.WithCancel(t.Context())
		defer cancel()
		again := <-open(ctx, t, s, last)
		if again.doc.After.IsZero() || len(again.doc.Samples) > 1 || len(again.doc.Members) != 3 {
			t.Errorf("resumed with %+v, want only what is new", again.doc)
		}
		cancel()
		synctest.Wait()
	})
}

// A member that takes the place of another one has a certificate too.
func TestLatest_ReplacedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(p2ptest.Network)
		defer net.Close()
		n := &cluster.Node{Transport: net.Transport("a"), Signer: p2ptest.Key("a"), ListenAddr: "a:1", Logger: slog.New(slog.DiscardHandler)}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		s := &Server{Node: n, shared: snapshots{expires: map[node.ID]validity{{1}: {until: start}}, expiresAt: time.Now()}}
		s.shared.latest(s)
		if _, ok := s.shared.expires[n.ID().ID]; !ok {
			t.Error("the certificate of a new member was not read")
		}
	})
}
