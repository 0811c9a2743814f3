package backend_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/backend"
	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
	"kith/control/internal/locate"
	"kith/control/internal/programs"
	"kith/control/internal/tunnel"
	"kith/internal/deadline"
	"kith/p2p/p2ptest"
)

// startPair starts the members a and b on a network in memory, and returns a program connected with each.
func startPair(t *testing.T) (a, b *program) {
	t.Helper()
	network := new(p2ptest.Network)
	t.Cleanup(func() { network.Close() })
	a, b = startNode(t, network, "a"), startNode(t, network, "b", "a:1")
	for _, p := range []*program{a, b} {
		if _, err := p.node.WaitMembers(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
	}
	return a, b
}

// A program is connected with its node.
type program struct {
	*framestest.Client
	socket string
	node   *cluster.Node
	server *programs.Server
}

func startMember(t *testing.T, network *p2ptest.Network, name string, seeds ...string) *cluster.Node {
	t.Helper()
	n := &cluster.Node{
		Transport: network.Transport(name), Signer: p2ptest.Key(name), Name: name, ListenAddr: name + ":1", Seeds: seeds,
		Logger: slog.New(slog.DiscardHandler),
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

func startNode(t *testing.T, network *p2ptest.Network, name string, seeds ...string) *program {
	t.Helper()
	n := startMember(t, network, name, seeds...)
	return serveSocket(t, n, name, n.Logger)
}

// serveSocket gives a member a local socket.
func serveSocket(t *testing.T, n *cluster.Node, name string, log *slog.Logger) *program {
	t.Helper()
	dir, err := os.MkdirTemp("", "k") // short enough for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	ln, err := locate.Listen(filepath.Join(dir, "s"), n.ID().ID.String(), name)
	if err != nil {
		t.Fatal(err)
	}
	b := backend.New(n, nil, backend.Info{})
	s := &programs.Server{Backend: b, Listener: ln, Logger: log}
	s.Start()
	t.Cleanup(func() { s.Close(); b.Close() })
	c, err := framestest.Dial(ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &program{c, ln.Addr().String(), n, s}
}

// do runs an operation, which must succeed.
func do(t *testing.T, c *program, op string, result any) (id uint32) {
	t.Helper()
	id, err := c.Do(t.Context(), op, result)
	if err != nil {
		t.Fatalf("%s: %v", op, err)
	}
	return id
}

func serve(t *testing.T, c *program, op string, h framestest.Handler) (id uint32) {
	t.Helper()
	id, err := c.Serve(t.Context(), op, h)
	if err != nil {
		t.Fatalf("%s: %v", op, err)
	}
	return id
}

// wantCode checks the code of an error that the node has sent.
func wantCode(t *testing.T, what string, err error, code string, notRun bool) {
	t.Helper()
	e, ok := errors.AsType[*framestest.Error](err)
	if !ok || e.Code != code || e.NotRun != notRun {
		t.Errorf("%s: %+v, want %s, not run: %v", what, err, code, notRun)
	}
}

func upper(m *frames.MessageBody, reply func([]byte, error)) {
	if len(m.Data) == 0 {
		reply(nil, errors.New("no text"))
		return
	}
	reply(fmt.Appendf(nil, "%s %d %v", bytes.ToUpper(m.Data), m.Index, m.Timeout > 0), nil)
}

func TestMessages_Request(t *testing.T) {
	a, b := startPair(t)
	served := serve(t, b, `{"do":"serve","port":7,"name":"upper","mode":"request"}`, upper)
	var to programs.Connected
	connect := do(t, a, `{"do":"connect","peer":"b","port":7}`, &to)
	if to.Port != 7 || to.Name != "upper" || to.Mode != "request" || to.MaxMessage != 16<<20 || !strings.Contains(to.ID, "/") {
		t.Errorf("connect returned %+v", to)
	}
	ask := func(data string) (string, error) {
		reply, err := a.Request(t.Context(), frames.RequestBody{Connect: connect, Index: 5, Data: []byte(data)})
		return string(reply), err
	}
	if reply, err := ask("hello"); reply != "HELLO 5 true" || err != nil {
		t.Errorf("request returned %q, %v", reply, err)
	}
	if reply, err := ask(strings.Repeat("x", 1<<20)); len(reply) < 1<<20 || err != nil {
		t.Errorf("a large request returned %d bytes, %v", len(reply), err)
	}
	_, err := ask("")
	wantCode(t, "a handler that fails", err, "EHANDLER", false)
	if !strings.Contains(err.Error(), "no text") {
		t.Errorf("a handler that fails: %v", err)
	}
	b.Cancel(served)
	serve(t, b, `{"do":"serve","port":7,"name":"again","mode":"send"}`, upper)
	if _, err = ask("x"); strings.Contains(err.Error(), "ENOPORT") { // a knows only that the port was closed
		_, err = ask("x")
	}
	wantCode(t, "after the port has changed", err, "EMODE", true)
	a.Cancel(connect)
	_, err = ask("x")
	wantCode(t, "after cancel", err, "ECLOSED", true)
}

func TestMessages_ServiceIndex(t *testing.T) {
	a, _ := startPair(t)
	serve(t, a, `{"do":"serve","port":7,"name":"upper","mode":"request"}`, upper)
	to := do(t, a, `{"do":"connect","peer":"@upper"}`, nil)
	reply, err := a.Request(t.Context(), frames.RequestBody{Connect: to, Index: 5, Data: []byte("x")})
	if string(reply) != "X 5 true" || err != nil {
		t.Errorf("request returned %q, %v", reply, err)
	}
}

// A program sends messages to its own port through its node. Its handler replies after a request of its own.
func TestMessages_ProgramCallsItself(t *testing.T) {
	a, _ := startPair(t)
	var self uint32
	ready := make(chan struct{})
	serve(t, a, `{"do":"serve","port":7,"mode":"request"}`, func(m *frames.MessageBody, reply func([]byte, error)) {
		data := slices.Clone(m.Data)
		if len(data) == 1 {
			reply(data, nil)
			return
		}
		go func() {
			<-ready
			inner, err := a.Request(t.Context(), frames.RequestBody{Connect: self, Data: data[1:]})
			reply(append(inner, data[0]), err)
		}()
	})
	self = do(t, a, `{"do":"connect","peer":"self","port":7}`, nil)
	close(ready)
	var calls sync.WaitGroup
	for range 50 {
		calls.Go(func() {
			reply, err := a.Request(t.Context(), frames.RequestBody{Connect: self, Data: []byte("abcdef")})
			if string(reply) != "fedcba" || err != nil {
				t.Errorf("request returned %q, %v", reply, err)
			}
		})
	}
	calls.Wait()
}

func TestMessages_Send(t *testing.T) {
	a, b := startPair(t)
	const count = 5000 // more than may be unanswered
	got := make(chan string, count)
	serve(t, b, `{"do":"serve","port":7,"mode":"send"}`, func(m *frames.MessageBody, reply func([]byte, error)) {
		got <- string(m.Data)
		reply(nil, nil)
	})
	to := do(t, a, `{"do":"connect","peer":"b","port":7}`, nil)
	for i := range count {
		if err := a.Send(t.Context(), to, fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range count {
		if data := <-got; data != fmt.Sprint(i) {
			t.Fatalf("message %d is %q", i, data)
		}
	}
}

func TestMessages_Errors(t *testing.T) {
	a, b := startPair(t)
	for _, c := range []struct {
		do, code string
		notRun   bool
	}{
		{`{"do":"connect","peer":"b","port":7}`, "ENOPORT", true},
		{`{"do":"connect","peer":"nobody","port":7,"timeout":1}`, "ENOMEMBER", true},
		{`{"do":"connect","peer":"b"}`, "EINVAL", false},
		{`{"do":"serve","port":0,"mode":"request"}`, "EINVAL", false},
		{`{"do":"serve","port":70000,"mode":"request"}`, "EINVAL", false},
		{`{"do":"serve","port":7,"mode":"loud"}`, "EINVAL", false},
		{`{"do":"set","key":"","value":""}`, "EINVAL", false},
		{`{"do":"get","key":"k","peer":"nobody"}`, "ENOMEMBER", true},
		{`{"do":"set","key":"k","value":"","peer":"b"}`, "EINVAL", false},
		{`{"do":"ready","timeout":-1}`, "EINVAL", false},
		{`{"do":"connect","peer":"b","port":7,"timeout":1e300}`, "ENOPORT", true},
		{`{"do":"nothing"}`, "EINVAL", false},
		{`[`, "EINVAL", false},
	} {
		_, err := a.Do(t.Context(), c.do, nil)
		wantCode(t, c.do, err, c.code, c.notRun)
	}
	serve(t, b, `{"do":"serve","port":7,"mode":"request"}`, upper)
	_, err := b.Serve(t.Context(), `{"do":"serve","port":7,"mode":"request"}`, upper)
	wantCode(t, "a port that is in use", err, "EADDRINUSE", false)
}

func TestMessages_Timeout(t *testing.T) {
	a, b := startPair(t)
	arrived := make(chan struct{}, 1)
	serve(t, b, `{"do":"serve","port":7,"mode":"request"}`, func(m *frames.MessageBody, _ func([]byte, error)) {
		if m.Index == 1 { // the first request may arrive after its timeout, or not at all
			arrived <- struct{}{}
		}
	})
	to := do(t, a, `{"do":"connect","peer":"b","port":7}`, nil)
	_, err := a.Request(t.Context(), frames.RequestBody{Connect: to, Timeout: 1e6})
	if e, ok := errors.AsType[*framestest.Error](err); !ok || e.Code != "ETIMEDOUT" {
		t.Errorf("request without a reply: %v", err)
	}
	// The calls fail when the program that serves the port disconnects.
	go func() {
		<-arrived
		b.Close()
	}()
	_, err = a.Request(context.Background(), frames.RequestBody{Connect: to, Index: 1, Timeout: 1e12})
	wantCode(t, "after the program has ended", err, "EHANDLER", false)
}

func TestMessages_Members(t *testing.T) {
	a, b := startPair(t)
	var ready struct{ Joined bool }
	do(t, b, `{"do":"ready","timeout":60000}`, &ready)
	if !ready.Joined {
		t.Error("b has not joined")
	}
	changed := make(chan []byte, 100)
	var first admin.Members
	watch, err := a.Watch(t.Context(), `{"do":"members","watch":true}`, &first, func(doc []byte) { changed <- doc })
	if err != nil || len(first.Members) == 0 {
		t.Fatalf("members returned %+v, %v", first, err)
	}
	do(t, b, `{"do":"set","key":"role","value":"ZGI="}`, nil)
	for !bytes.Contains(<-changed, []byte(`"meta":{"role":"ZGI="}`)) {
	}
	a.Cancel(watch)
	var got struct{ Value []byte }
	do(t, a, `{"do":"get","key":"role","peer":"b"}`, &got)
	if string(got.Value) != "db" {
		t.Errorf("get returned %q", got.Value)
	}
}

func TestMessages_Events(t *testing.T) {
	network := new(p2ptest.Network)
	t.Cleanup(func() { network.Close() })
	a := startNode(t, network, "a")
	events := make(chan []byte, 100)
	if _, err := a.Watch(t.Context(), `{"do":"events"}`, nil, func(doc []byte) { events <- doc }); err != nil {
		t.Fatal(err)
	}
	startNode(t, network, "b", "a:1")
	if doc := <-events; !bytes.Contains(doc, []byte(`"kind":"joined"`)) || !bytes.Contains(doc, []byte(`"name":"b"`)) ||
		!bytes.Contains(doc, []byte(`"state":"alive"`)) {
		t.Errorf("the first event is %s", doc)
	}
}

// stream opens a connection whose bytes follow a request.
func (p *program) stream(t *testing.T, request string) (*tunnel.Stream, http.Header, error) {
	t.Helper()
	conn, err := net.Dial("unix", p.socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	in, header, err := framestest.Upgrade(conn, request, "kith-stream", "")
	return tunnel.NewStream(conn, in), header, err
}

func TestMessages_Written(t *testing.T) {
	a, b := startPair(t)
	tokens := make(chan string, 1)
	serve(t, b, `{"do":"serve","port":7,"name":"sink","mode":"stream"}`, func(m *frames.MessageBody, _ func([]byte, error)) { tokens <- string(m.Data) })
	conn, header, err := a.stream(t, "connect?peer=b&port=7&wait=1")
	if err != nil {
		t.Fatal(err)
	}
	peer, _, err := b.stream(t, "accept?connection="+<-tokens)
	if err != nil {
		t.Fatal(err)
	}
	number := header.Get("Kith-Connection")
	await := func(step error, want string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var got json.RawMessage
		err := deadline.Poll(ctx, time.Millisecond, func() bool {
			do(t, a, `{"do":"written","connections":[`+number+`,999]}`, &got)
			return string(got) == want
		})
		if err := errors.Join(step, err); err != nil {
			t.Fatalf("written = %s, want %s: %v", got, want, err)
		}
	}
	_, err = conn.Write([]byte("hello"))
	await(err, `{"`+number+`":{"bytes":5,"ended":false}}`)
	await(conn.CloseWrite(), `{"`+number+`":{"bytes":5,"ended":true}}`)
	await(peer.CloseWrite(), `{}`)
}

func TestMessages_Connections(t *testing.T) {
	a, b := startPair(t)
	tokens, answers := make(chan string, 1), make(chan func([]byte, error), 1)
	accept := func(m *frames.MessageBody, reply func([]byte, error)) { tokens <- string(m.Data); answers <- reply }
	served := serve(t, b, `{"do":"serve","port":7,"name":"echo","mode":"stream"}`, accept)
	dialled, header, err := a.stream(t, "connect?peer=b&port=7&wait=1")
	if err != nil {
		t.Fatal(err)
	}
	var status admin.Status
	do(t, b, `{"do":"status"}`, &status)
	if peer, number := header.Get("Kith-Peer"), header.Get("Kith-Port"); !strings.HasPrefix(peer, status.ID+"/") || number != "7" {
		t.Errorf("connected with port %s of %s, want 7 of %s", number, peer, status.ID)
	}
	token := <-tokens
	accepted, _, err := b.stream(t, "accept?connection="+token)
	if err != nil {
		t.Fatal(err)
	}
	(<-answers)(nil, nil)
	_, _, err = b.stream(t, "accept?connection="+token)
	wantCode(t, "a connection that was accepted", err, "ECLOSED", false)
	_, _, err = a.stream(t, "connect?peer=nobody&port=7&wait=1&timeout=1ms")
	wantCode(t, "a connection to an unknown member", err, "ENOMEMBER", true)
	_, _, err = a.stream(t, "connect?peer=b&port=8")
	wantCode(t, "a connection to a closed port", err, "ENOPORT", true)
	for _, s := range []*tunnel.Stream{dialled, accepted} {
		if _, err := s.Write([]byte("hello")); err != nil {
			t.Error(err)
		}
		if err := s.CloseWrite(); err != nil {
			t.Error(err)
		}
	}
	for _, s := range []*tunnel.Stream{dialled, accepted} {
		if got, err := io.ReadAll(s); string(got) != "hello" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	}

	refused, _, err := a.stream(t, "connect?peer=b&port=7&wait=1")
	if err != nil {
		t.Fatal(err)
	}
	<-tokens
	(<-answers)(nil, errors.New("not today"))
	if _, err := io.ReadAll(refused); err == nil || !strings.Contains(err.Error(), "not today") {
		t.Errorf("a refused connection ended with %v", err)
	}

	b.Cancel(served)
	serve(t, b, `{"do":"serve","port":7,"name":"echo","mode":"stream"}`, accept)
}
