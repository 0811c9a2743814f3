package backend_test

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
	"kith/control/internal/programs"
	"kith/internal/deadline"
	"kith/internal/oneway"
	"kith/p2p/p2ptest"
	"kith/port"
	"kith/topic"
)

// A poster is a program that writes each frame at once, and reads only while it waits for something.
type poster struct {
	t      *testing.T
	conn   net.Conn
	in     *frames.Reader
	lastID uint32
	room   map[uint32]int
	max    map[uint32]int
	posts  uint64
}

func newPoster(t *testing.T, p *program, query string) *poster {
	t.Helper()
	conn, err := net.Dial("unix", p.socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute))
	in, _, err := framestest.Upgrade(conn, "messages"+query, "kith-messages/1", "")
	if err != nil {
		t.Fatal(err)
	}
	return &poster{t: t, conn: conn, in: frames.NewReader(in), room: map[uint32]int{}, max: map[uint32]int{}}
}

var be = binary.BigEndian

func appendFrame(b []byte, kind frames.Type, id uint32, body string) []byte {
	return frames.Append(b, kind, id, []byte(body))
}

func (p *poster) write(kind frames.Type, id uint32, body string) {
	p.t.Helper()
	if _, err := p.conn.Write(appendFrame(nil, kind, id, body)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *poster) next() frames.Frame {
	p.t.Helper()
	f, err := p.in.Next()
	if err != nil {
		p.t.Fatal(err)
	}
	if f.Type == frames.Credit {
		p.room[f.ID] += int(int32(be.Uint32(f.Body)))
		p.max[f.ID] = int(be.Uint32(f.Body[4:]))
	}
	return f
}

// A refusal is an error frame.
type refusal struct {
	Code, Message string
	Unconfirmed   int
	NotRun        bool `json:"not_run"`
}

func (p *poster) answer(id uint32) (string, *refusal) {
	p.t.Helper()
	for {
		switch f := p.next(); {
		case f.ID == id && f.Type == frames.Result:
			return string(f.Body), nil
		case f.ID == id && f.Type == frames.Error:
			e := new(refusal)
			if err := json.Unmarshal(f.Body, e); err != nil {
				p.t.Fatal(err)
			}
			return "", e
		}
	}
}

func (p *poster) start(kind frames.Type, body string) (id uint32) {
	p.t.Helper()
	p.lastID++
	p.write(kind, p.lastID, body)
	return p.lastID
}

func (p *poster) do(op string) (string, *refusal) {
	p.t.Helper()
	return p.answer(p.start(frames.Do, op))
}

func (p *poster) open(op string) (id uint32) {
	p.t.Helper()
	if _, e := p.do(op); e != nil {
		p.t.Fatalf("%s: %+v", op, e)
	}
	return p.lastID
}

func number(n uint32) string { return string(be.AppendUint32(nil, n)) }

func (p *poster) send(op uint32, data string) *refusal {
	p.t.Helper()
	_, e := p.answer(p.start(frames.Send, number(op)+data))
	return e
}

func (p *poster) mustSend(op uint32, data string) {
	p.t.Helper()
	if e := p.send(op, data); e != nil {
		p.t.Fatalf("send: %+v", e)
	}
}

// tryPost reports whether there was credit.
func (p *poster) tryPost(op uint32, data string) bool {
	p.t.Helper()
	if p.max[op] == 0 || len(data) > p.max[op] || len(data)+128 > p.room[op] {
		return false
	}
	p.room[op] -= len(data) + 128
	p.posts++
	p.write(frames.Post, op, data)
	return true
}

func (p *poster) mustPost(op uint32, data string) {
	p.t.Helper()
	if !p.tryPost(op, data) {
		p.t.Fatalf("no credit for %d bytes: room %d, max %d", len(data), p.room[op], p.max[op])
	}
}

// call is an awaited send of a client.
func (p *poster) call(op uint32, data string) {
	p.t.Helper()
	if !p.tryPost(op, data) {
		p.mustSend(op, data)
	}
}

func (p *poster) awaitWithdrawal(op uint32) {
	p.t.Helper()
	for p.max[op] > 0 {
		p.next()
	}
}

func numbered(i, size int) string { return fmt.Sprintf("%-*d", size, i) }

// A sink counts messages, which must be those of numbered in order.
type sink struct {
	t     *testing.T
	count atomic.Int64
	gate  sync.RWMutex // the handler waits while it is locked
}

func (s *sink) add(data []byte) {
	s.gate.RLock()
	defer s.gate.RUnlock()
	if got, want := strings.TrimSpace(string(data)), fmt.Sprint(s.count.Load()); got != want {
		s.t.Errorf("received message %s, want %s", got, want)
	}
	s.count.Add(1)
}

func (s *sink) Handle(_ context.Context, m *port.Message) ([]byte, error) {
	s.add(m.Data)
	return nil, nil
}

func (s *sink) await(n int) {
	s.t.Helper()
	until(s.t, fmt.Sprintf("%d messages", n), func() bool { return s.count.Load() >= int64(n) })
}

func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !done() {
		if !deadline.Sleep(ctx, time.Millisecond) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// offer serves the service "sink" on port 7 of b, and waits until a knows it.
func offer(t *testing.T, a, b *program, mode port.Mode, h port.Handler) {
	t.Helper()
	if err := b.node.Handle(7, "sink", mode, h); err != nil {
		t.Fatal(err)
	}
	until(t, "the provider", func() bool { return len(a.node.Service("sink").Providers()) > 0 })
}

const (
	toPort    = `{"do":"connect","peer":"b","port":7,"credit":true}`
	toService = `{"do":"connect","peer":"@sink","credit":true}`
	toAll     = `{"do":"connect_all","service":"sink","credit":true}`
	toTopic   = `{"do":"publish_any","credit":true}`
)

// on returns a message for toTopic. For the other operations it is ordinary data.
func on(topic, data string) string { return number(uint32(len(topic))) + topic + data }

var toPorts = map[string]string{"port": toPort, "service": toService, "all": toAll}

func forEachTarget(t *testing.T, test func(t *testing.T, a, b *program, op string)) {
	for name, op := range toPorts {
		t.Run(name, func(t *testing.T) {
			a, b := startPair(t)
			test(t, a, b, op)
		})
	}
}

func TestCredit_PostsArriveInOrder(t *testing.T) {
	forEachTarget(t, func(t *testing.T, a, b *program, op string) {
		s := &sink{t: t}
		offer(t, a, b, port.Send, s)
		p := newPoster(t, a, "")
		to := p.open(op)
		const count = 3000
		for i := range count {
			p.call(to, numbered(i, []int{10, 300, 7000, 300, 20_000}[i%5]))
		}
		if _, e := p.do(`{"do":"confirm","timeout":60000}`); e != nil {
			t.Fatalf("confirm: %+v", e)
		}
		s.await(count)
		if p.posts < count/2 {
			t.Errorf("only %d of %d messages were posted", p.posts, count)
		}
	})
}

func TestCredit_OnlyOnRequest(t *testing.T) {
	a, b := startPair(t)
	offer(t, a, b, port.Send, &sink{t: t})
	p := newPoster(t, a, "")
	to := p.open(`{"do":"connect","peer":"b","port":7}`)
	p.mustSend(to, "0")
	p.write(frames.Post, to, "1")
	if _, e := p.answer(0); e == nil || !strings.Contains(e.Message, "has credit for 0") || len(p.room) > 0 {
		t.Errorf("a post without credit: %+v; the room is %v", e, p.room)
	}
}

// These calls must fail by themselves, so they get no credit.
func TestCredit_NoneForWhatFails(t *testing.T) {
	a, b := startPair(t)
	offer(t, a, b, port.Request, &sink{t: t})
	a.node.Topics().Allow = map[string]topic.Access{"t": {Publish: []string{"b"}}}
	p := newPoster(t, a, "")
	for op, code := range map[string]string{toPort: "EMODE", toService: "EMODE", toAll: "EMODE", toTopic: "ENOTALLOWED"} {
		to := p.open(op)
		if e := p.send(to, on("t", "0")); e == nil || (e.Code != code && e.Code != "ENOPORT") || p.max[to] != 0 {
			t.Errorf("%s: send = %+v with credit for %d bytes, want %s and none", op, e, p.max[to], code)
		}
	}
}

func TestCredit_Limits(t *testing.T) {
	a, b := startPair(t)
	offer(t, a, b, port.Unreliable, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil }))
	a.node.Topics().MaxMessage = 500
	b.node.Topics().Validate = func(topic.Message) error { return nil }
	for _, c := range []struct {
		node *program
		op   string
		want int
	}{{a, toPort, port.MaxUnreliable}, {a, toTopic, 500}, {b, toTopic, 0}} {
		p := newPoster(t, c.node, "")
		to := p.open(c.op)
		if p.mustSend(to, on("t", "0")); p.max[to] != c.want {
			t.Errorf("%s: posts may have %d bytes, want %d", c.op, p.max[to], c.want)
		}
	}
}

func TestCredit_LimitedOperations(t *testing.T) {
	a, _ := startPair(t)
	p := newPoster(t, a, "")
	credited := func() bool {
		to := p.open(toTopic)
		p.mustSend(to, on("t", "0"))
		return p.max[to] > 0
	}
	for i := range 257 {
		if got := credited(); got != (i < 256) {
			t.Fatalf("operation %d has credit: %v", i+1, got)
		}
	}
	p.write(frames.Cancel, 1, "")
	until(t, "the credit of the cancelled operation", credited)
}

func TestCredit_WithdrawnWithTheStream(t *testing.T) {
	forEachTarget(t, func(t *testing.T, a, b *program, op string) {
		offer(t, a, b, port.Send, &sink{t: t})
		p := newPoster(t, a, "")
		to := p.open(op)
		p.mustSend(to, "0")
		p.mustPost(to, "1")
		p.open(`{"do":"confirm","timeout":60000}`)
		b.node.Unhandle(7)
		p.awaitWithdrawal(to)
	})
}

func TestCredit_OneOperationOfAService(t *testing.T) {
	a, b := startPair(t)
	offer(t, a, b, port.Send, &sink{t: t})
	p := newPoster(t, a, "")
	one, all := p.open(toService), p.open(toAll)
	for i, to := range []uint32{one, all, one} {
		p.mustSend(to, numbered(i, 1))
		if other := one + all - to; p.max[to] == 0 || p.max[other] != 0 {
			t.Errorf("after message %d, its operation may post %d bytes and the other one %d; want only the first to have credit", i, p.max[to], p.max[other])
		}
	}
	if p.open(`{"do":"send_all","service":"sink","data":"Mw=="}`); p.max[one] != 0 {
		t.Error("an operation has kept the room that send_all uses")
	}
}

func TestOwnService_KeepsItsClientBesideManyNames(t *testing.T) {
	a, b := startPair(t)
	offer(t, a, b, port.Send, &sink{t: t})
	p := newPoster(t, a, "")
	p.open(`{"do":"send_all","service":"sink","data":"MA=="}`)
	for i := range 200 {
		if _, e := p.do(fmt.Sprintf(`{"do":"send_all","service":"absent%d"}`, i)); e == nil || e.Code != "ENOPORT" {
			t.Fatalf("send_all to an absent service = %+v", e)
		}
	}
	p.open(`{"do":"send_all","service":"sink","data":"MQ==","timeout":30000}`)
	if n := a.node.Stats().Ports.Clients; n != 1 {
		t.Errorf("the program has %d clients, want that it has kept the first", n)
	}
}

func TestConnect_Ordered(t *testing.T) {
	a, b := startPair(t)
	clients := make(chan uint64, 1)
	offer(t, a, b, port.Send, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
		clients <- oneway.ClientOf(ctx)
		return nil, nil
	}))
	send := func(p *poster, ordered bool) (client uint64) {
		to := p.open(fmt.Sprintf(`{"do":"connect","peer":"b","port":7,"timeout":60000,"ordered":%t}`, ordered))
		p.mustSend(to, "")
		p.write(frames.Cancel, to, "")
		return <-clients
	}
	p := newPoster(t, a, "")
	first := send(p, true)
	if next, plain, foreign := send(p, true), send(p, false), send(newPoster(t, a, ""), true); next != first || plain == first || foreign == first {
		t.Errorf("the clients are %x, then %x, %x without the option and %x in another program; want only the first two equal", first, next, plain, foreign)
	}
}

// A program that computes does not see the withdrawal.
func TestCredit_LaterRefusal(t *testing.T) {
	for name, report := range map[string]func(p *poster, to uint32) *refusal{
		"send":    func(p *poster, to uint32) *refusal { return p.send(to, "x") },
		"confirm": func(p *poster, _ uint32) *refusal { _, e := p.do(`{"do":"confirm","timeout":60000}`); return e },
		"confirm after cancel": func(p *poster, to uint32) *refusal {
			p.write(frames.Cancel, to, "")
			_, e := p.do(`{"do":"confirm","timeout":60000}`)
			return e
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachTarget(t, func(t *testing.T, a, b *program, op string) {
				p, to := postToClosedPort(t, a, b, op)
				if e := report(p, to); e == nil || e.Code != "EUNCONFIRMED" || e.Unconfirmed != 3 || !strings.Contains(e.Message, "no ") {
					t.Errorf("the error is %+v, want 3 unconfirmed messages and the cause", e)
				}
				if _, e := p.do(`{"do":"confirm"}`); e != nil {
					t.Errorf("the loss was reported again: %+v", e)
				}
			})
		})
	}
}

// postToClosedPort posts three messages that the node has to refuse.
func postToClosedPort(t *testing.T, a, b *program, op string) (p *poster, to uint32) {
	t.Helper()
	offer(t, a, b, port.Send, &sink{t: t})
	p = newPoster(t, a, "")
	to = p.open(op)
	p.mustSend(to, "0")
	p.open(`{"do":"confirm","timeout":60000}`)
	b.node.Unhandle(7)
	p.awaitWithdrawal(to)
	until(t, "the end of the service", func() bool { return len(a.node.Service("sink").Providers()) == 0 })
	for range 3 {
		p.write(frames.Post, to, "x")
	}
	return p, to
}

func TestCredit_RefusedPublications(t *testing.T) {
	a, _ := startPair(t)
	p := newPoster(t, a, "")
	to := p.open(toTopic)
	p.mustSend(to, on("t", "0"))
	if err := a.node.Topics().Close(); err != nil {
		t.Fatal(err)
	}
	p.mustPost(to, on("t", "1"))
	p.mustPost(to, on("u", "2"))
	if _, e := p.do(`{"do":"confirm"}`); e != nil {
		t.Errorf("confirm has reported publications: %+v", e)
	}
	if _, e := p.do(`{"do":"flush"}`); e == nil || e.Code != "EUNCONFIRMED" || e.Unconfirmed != 2 || p.max[to] != 0 {
		t.Errorf("flush = %+v with credit for %d bytes, want 2 unconfirmed messages and none", e, p.max[to])
	}
	p.write(frames.Post, to, on("t", "3"))
	if text, _ := p.do(`{"do":"posted"}`); !strings.Contains(text, `"publications":{"code":"EUNCONFIRMED"`) {
		t.Errorf("posted = %s, want the refusal", text)
	}
}

// A lockedLog collects the lines of a logger.
type lockedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lockedLog) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

func TestCredit_LogsForDisconnectedProgram(t *testing.T) {
	network, log := new(p2ptest.Network), new(lockedLog)
	t.Cleanup(func() { network.Close() })
	a := serveSocket(t, startMember(t, network, "a"), "a", slog.New(slog.NewTextHandler(log, nil)))
	p, _ := postToClosedPort(t, a, startNode(t, network, "b", "a:1"), toPort)
	p.conn.Close()
	until(t, "the warning", func() bool { return log.has(`"messages of a program were not delivered" messages=3`) })
}

// burst uses up the credit with one write, after an operation whose answer the node cannot write if the program exits.
func (p *poster) burst(op uint32, first int) (next int) {
	p.t.Helper()
	b := appendFrame(nil, frames.Do, 1<<30, `{"do":"get","key":"x"}`)
	for next = first; p.room[op] >= 300+128; next++ {
		b = appendFrame(b, frames.Post, op, numbered(next, 300))
		p.room[op] -= 300 + 128
	}
	if _, err := p.conn.Write(b); err != nil || next < first+100 {
		p.t.Fatalf("wrote %d posts: %v", next-first, err)
	}
	return next
}

func TestCredit_KilledProgram(t *testing.T) {
	forEachTarget(t, func(t *testing.T, a, b *program, op string) {
		s := &sink{t: t}
		offer(t, a, b, port.Send, s)
		p := newPoster(t, a, "")
		to := p.open(op)
		p.mustSend(to, "0")
		if err := p.conn.(*net.UnixConn).CloseRead(); err != nil { // so that the node's next write certainly fails
			t.Fatal(err)
		}
		count := p.burst(to, 1)
		p.conn.Close()
		s.await(count)
	})
}

// Posts never exceed the room of the stream, so they delay no request.
func TestCredit_FullReceiver(t *testing.T) {
	forEachTarget(t, func(t *testing.T, a, b *program, op string) {
		s := &sink{t: t}
		offer(t, a, b, port.Send, s)
		serve(t, b, `{"do":"serve","port":8,"mode":"request"}`, upper)
		s.gate.Lock()
		open := sync.OnceFunc(s.gate.Unlock)
		defer open()
		p := newPoster(t, a, "")
		to, other := p.open(op), p.open(`{"do":"connect","peer":"b","port":8}`)
		p.mustSend(to, "0")
		p.mustSend(to, numbered(1, 100_000)) // takes a part of the room that was granted
		count := 2
		for ; p.tryPost(to, numbered(count, 3000)); count++ {
		}
		if text, _ := p.do(`{"do":"posted","timeout":30000}`); text != `{"waiting":0}` {
			t.Fatalf("posted = %s", text)
		}
		if reply, e := p.answer(p.start(frames.Request, number(other)+number(0)+number(30_000)+"x")); e != nil {
			t.Errorf("a request beside the full receiver = %q, %+v", reply, e)
		}
		p.conn.Close()
		open()
		s.await(count)
	})
}

// stuckPosts returns a program whose posts 1 to count-1 wait in the node, because it has ignored that its room has shrunk.
func stuckPosts(t *testing.T, a, b *program, s *sink) (p *poster, count int, release func()) {
	t.Helper()
	offer(t, a, b, port.Send, s)
	s.gate.Lock()
	release = sync.OnceFunc(s.gate.Unlock)
	t.Cleanup(release)
	p = newPoster(t, a, "")
	to := p.open(toPort)
	p.mustSend(to, "0")
	room := p.room[to]
	for count = 1; count <= 20; count++ {
		p.mustSend(to, numbered(count, 10_000))
	}
	p.room[to] = room
	return p, p.burst(to, count), release
}

func TestCredit_LaterCallsFollowPosts(t *testing.T) {
	a, b := startPair(t)
	serve(t, b, `{"do":"serve","port":8,"name":"upper","mode":"request"}`, upper)
	serve(t, a, `{"do":"serve","port":8,"mode":"request"}`, upper)
	serve(t, b, `{"do":"serve","port":9,"name":"other","mode":"send"}`, upper)
	s := &sink{t: t}
	p, count, release := stuckPosts(t, a, b, s)
	request := func(peer string, ms uint32) uint32 {
		to := p.open(`{"do":"connect","peer":"` + peer + `","port":8}`)
		return p.start(frames.Request, number(to)+number(0)+number(ms)+"x")
	}
	for name, start := range map[string]func() uint32{
		"request": func() uint32 { return request("b", 50) },
		"service": func() uint32 { return request("@upper", 50) },
		"key":     func() uint32 { return p.start(frames.Do, `{"do":"call_key","service":"upper","key":"k","timeout":50}`) },
		"all":     func() uint32 { return p.start(frames.Do, `{"do":"send_all","service":"other","timeout":50}`) },
	} {
		if _, e := p.answer(start()); e == nil || e.Code != "ETIMEDOUT" || !e.NotRun || !strings.Contains(e.Message, "earlier messages") {
			t.Errorf("%s: %+v, want it to wait for the posts", name, e)
		}
	}
	if _, e := p.answer(request("self", 30_000)); e != nil {
		t.Errorf("a request to another member: %+v", e)
	}
	if text, _ := p.do(`{"do":"posted","timeout":1}`); text == `{"waiting":0}` {
		t.Errorf("posted = %s", text)
	}
	if _, e := p.do(`{"do":"confirm","timeout":50}`); e == nil || e.Unconfirmed == 0 {
		t.Errorf("confirm = %+v, want unconfirmed messages", e)
	}
	held := request("b", 60_000)
	release()
	if _, e := p.answer(held); e != nil {
		t.Errorf("a request after the posts: %+v", e)
	}
	if text, _ := p.do(`{"do":"posted"}`); text != `{"waiting":0}` {
		t.Errorf("after the request, posted = %s", text)
	}
	s.await(count)
}

// Each port of the receiver has goroutines of its own.
func TestCredit_RequestReachesProgramAfterPosts(t *testing.T) {
	a, b := startPair(t)
	p, receiver := newPoster(t, a, ""), newPoster(t, b, "?ordered=1")
	sink := receiver.open(`{"do":"serve","port":7,"mode":"send"}`)
	receiver.open(`{"do":"serve","port":8,"mode":"request"}`)
	to, commit := p.open(toPort), p.open(`{"do":"connect","peer":"b","port":8}`)
	const count = 2000 // more than the receiver's port passes on without an answer
	began := time.Now()
	for range count {
		p.call(to, "x")
	}
	p.start(frames.Request, number(commit)+number(0)+number(60_000))
	for range 3 { // lets the request arrive
		do(t, a, `{"do":"ping","peer":"b"}`, nil)
	}
	received := 0
	for f := receiver.next(); be.Uint32(f.Body) == sink; f = receiver.next() {
		received++
		receiver.write(frames.Result, f.ID, "")
	}
	if received < count && time.Since(began) < time.Second { // it may overtake an older backlog
		t.Errorf("the request has followed only %d of %d messages", received, count)
	}
}

func TestCredit_RepliesFollowPosts(t *testing.T) {
	a, b := startPair(t)
	s := &sink{t: t}
	p, _, release := stuckPosts(t, a, b, s)
	p.open(`{"do":"serve","port":8,"mode":"request"}`)
	ask := func(caller *program, timeout time.Duration) <-chan error {
		to, result := do(t, caller, `{"do":"connect","peer":"a","port":8,"timeout":60000}`, nil), make(chan error, 1)
		go func() {
			_, err := caller.Request(t.Context(), frames.RequestBody{Connect: to, Timeout: timeout})
			result <- err
		}()
		f := p.next()
		for ; f.Type != frames.Message; f = p.next() {
		}
		p.write(frames.Result, f.ID, "done")
		return result
	}
	held := ask(b, time.Minute)
	if err := <-ask(a, time.Minute); err != nil {
		t.Errorf("the request of another member: %v", err)
	}
	do(t, b, `{"do":"ping","peer":"a"}`, nil)
	if len(held) > 0 {
		t.Error("the reply has overtaken the posts")
	}
	release()
	if err := <-held; err != nil {
		t.Error(err)
	}
}

// The ports of a killed program close at once, although its posts still wait.
func TestCredit_KilledBesideFullReceiver(t *testing.T) {
	a, b := startPair(t)
	s := &sink{t: t}
	p, count, release := stuckPosts(t, a, b, s)
	p.open(`{"do":"serve","port":8,"mode":"request"}`)
	to, failed := do(t, a, `{"do":"connect","peer":"self","port":8}`, nil), make(chan error)
	go func() {
		_, err := a.Request(t.Context(), frames.RequestBody{Connect: to, Timeout: 30 * time.Second})
		failed <- err
	}()
	for p.next().Type != frames.Message {
	}
	p.conn.Close()
	wantCode(t, "a request to the killed program", <-failed, "EHANDLER", false)
	release()
	s.await(count)
}

func TestCredit_NodeStopsWithItsProgram(t *testing.T) {
	forEachTarget(t, func(t *testing.T, a, b *program, op string) {
		s := &sink{t: t}
		offer(t, a, b, port.Send, s)
		p := newPoster(t, a, "")
		to := p.open(op)
		p.mustSend(to, "0")
		count := p.burst(to, 1)
		a.server.SendPosts(t.Context())
		if err := a.node.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		s.await(count)
		p.awaitWithdrawal(to)
		go a.server.CloseAfter(programs.Stop{})
		f := p.next()
		for ; f.Type != frames.Event; f = p.next() {
		}
		if want := fmt.Sprintf(`{"posts":%d,"abandoned":[%d]}`, count-1, to); string(f.Body) != want {
			t.Errorf("the report of the stop is %s, want %s", f.Body, want)
		}
	})
}

func TestSendPosts_PassesOnWhatAKilledProgramHasWrittenToAConnection(t *testing.T) {
	a, b := startPair(t)
	ln, err := b.node.Listen(7, "upload")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("unix", a.socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, _, err := framestest.Upgrade(conn, "connect?peer=b&port=7&wait=1&timeout=2m", "kith-stream", ""); err != nil {
		t.Fatal(err)
	}
	upload, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer upload.Close()
	const size = 1000
	piece, written := append(be.AppendUint32(nil, size), make([]byte, size)...), int64(0)
	for ; conn.SetWriteDeadline(time.Now().Add(300*time.Millisecond)) == nil; written += size { // until everything is full
		if _, err := conn.Write(piece); err != nil {
			break
		}
	}
	conn.Close()

	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() {
		a.server.SendPosts(t.Context())
		if err := a.node.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
	time.Sleep(300 * time.Millisecond) // a stop that does not wait ends meanwhile
	if n, err := io.Copy(io.Discard, upload); n < written || err == nil {
		t.Errorf("%d of %d bytes have arrived, and then the error %v; want all, and a reset", n, written, err)
	}
}

func TestCredit_NodeStopsBesideFullReceiver(t *testing.T) {
	a, b := startPair(t)
	p, _, _ := stuckPosts(t, a, b, &sink{t: t})
	p.open(`{"do":"posted","timeout":1}`)
	p.conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	a.server.SendPosts(ctx)
	a.server.CloseAfter(programs.Stop{})
	if err := a.server.UnsentPosts(); err == nil {
		t.Error("the stop reports no loss")
	}
}

func TestCredit_Topic(t *testing.T) {
	a, b := startPair(t)
	sub, err := b.node.Topics().Subscribe("t")
	if err != nil {
		t.Fatal(err)
	}
	s := &sink{t: t}
	var reader sync.WaitGroup
	defer reader.Wait()
	defer sub.Close()
	reader.Go(func() {
		for m, err := range sub.Messages(t.Context()) {
			if err == nil {
				s.add(m.Data)
			}
		}
	})
	p := newPoster(t, a, "")
	do(t, a, `{"do":"ping","peer":"b"}`, nil)
	to := p.open(toTopic)
	const count = 5000
	for i := range count {
		p.call(to, on("t", numbered(i, 300)))
	}
	p.conn.Close()
	s.await(count)
	if p.posts < count*9/10 {
		t.Errorf("only %d of %d messages were posted", p.posts, count)
	}
}

func TestCredit_BadPublications(t *testing.T) {
	a, _ := startPair(t)
	p := newPoster(t, a, "")
	to := p.open(toTopic)
	for data, code := range map[string]string{
		on("", ""): "EINVAL", on("a*", ""): "EINVAL", on("\xff", ""): "EINVAL", on(numbered(0, 256), ""): "EINVAL",
		on("t", strings.Repeat(" ", topic.MaxMessage+1)): "EMSGSIZE",
	} {
		p.mustSend(to, on("t", ""))
		if e := p.send(to, data); e == nil || e.Code != code || p.max[to] != 0 {
			t.Errorf("send of %.20q = %+v with credit for %d bytes, want %s and none", data, e, p.max[to], code)
		}
	}
	for _, short := range []string{"", number(2) + "t"} {
		p := newPoster(t, a, "")
		p.start(frames.Send, number(p.open(toTopic))+short)
		if _, e := p.answer(0); e == nil {
			t.Errorf("the data %q has not ended the connection", short)
		}
	}
}

// published returns the data of what has arrived for a subscription of the publisher's own node.
func published(t *testing.T, sub *topic.Subscription) (all []string) {
	t.Helper()
	for m, ok, err := sub.TryNext(); ok || err != nil; m, ok, err = sub.TryNext() {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(m.Data))
	}
	return all
}

func TestCredit_RefusedTopicSparesOthers(t *testing.T) {
	a, _ := startPair(t)
	a.node.Topics().Allow = map[string]topic.Access{"forbidden": {Publish: []string{"b"}}}
	sub, err := a.node.Topics().Subscribe("t")
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close()
	p := newPoster(t, a, "")
	to := p.open(toTopic)
	p.mustSend(to, on("t", "0"))
	p.mustPost(to, on("forbidden", ""))
	p.awaitWithdrawal(to)
	p.write(frames.Post, to, on("t", "1")) // it has crossed the withdrawal
	if e := p.send(to, on("t", "not sent")); e == nil || e.Unconfirmed != 1 || !strings.Contains(e.Message, `"forbidden"`) {
		t.Errorf("send = %+v, want 1 unconfirmed message and its topic", e)
	}
	p.mustSend(to, on("t", "2"))
	if got := published(t, sub); !slices.Equal(got, []string{"0", "1", "2"}) {
		t.Errorf("published %q, want 0, 1 and 2", got)
	}
}
