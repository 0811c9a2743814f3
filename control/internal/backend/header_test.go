package backend_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/port"
)

// offerHeaders serves "sink" in a mode, and returns the header and the data of each message as a text.
func offerHeaders(t *testing.T, a, b *program, mode port.Mode) <-chan string {
	got := make(chan string, 100)
	offer(t, a, b, mode, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		got <- fmt.Sprintf("%v %s", m.Header, m.Data)
		return nil, nil
	}))
	return got
}

func wantNext(t *testing.T, what string, got <-chan string, want string) {
	t.Helper()
	select {
	case text := <-got:
		if text != want {
			t.Errorf("%s: the handler got %s, want %s", what, text, want)
		}
	case <-time.After(time.Minute):
		t.Fatalf("%s: the handler got nothing", what)
	}
}

// headed starts a call behind a Header and a Trace frame, unless these are empty.
func (p *poster) headed(header, trace string, kind frames.Type, body string) *refusal {
	p.t.Helper()
	if header != "" {
		p.write(frames.Header, p.lastID+1, header)
	}
	if trace != "" {
		p.write(frames.Trace, p.lastID+1, trace)
	}
	_, e := p.answer(p.start(kind, body))
	return e
}

func TestHeader_Requests(t *testing.T) {
	a, b := startPair(t)
	got := offerHeaders(t, a, b, port.Request)
	p := newPoster(t, a, "")
	for name, c := range map[string]struct {
		kind frames.Type
		body string
	}{
		"port":     {frames.Request, number(p.open(toPort)) + number(0) + number(0) + "x"},
		"service":  {frames.Request, number(p.open(toService)) + number(0) + number(0) + "x"},
		"call_key": {frames.Do, `{"do":"call_key","service":"sink","key":"k","data":"eA=="}`},
		"call_to":  {frames.Do, `{"do":"call_to","service":"sink","peer":"b","data":"eA=="}`},
		"call_all": {frames.Do, `{"do":"call_all","service":"sink","data":"eA=="}`},
	} {
		if e := p.headed(`{"tenant":"t1"}`, `{"Span":"s","no key":"v"}`, c.kind, c.body); e != nil {
			t.Fatalf("%s: %+v", name, e)
		}
		wantNext(t, name, got, "map[span:s tenant:t1] x")
		if e := p.headed("", "", c.kind, c.body); e != nil {
			t.Fatalf("%s: %+v", name, e)
		}
		wantNext(t, name+" without a header", got, "map[] x")
	}
	e := p.headed(`{"Tenant":"secret"}`, "", frames.Request, number(p.open(toPort))+number(0)+number(0))
	if e == nil || e.Code != "EINVAL" || !e.NotRun || strings.Contains(e.Message, "secret") {
		t.Errorf("an invalid key: %+v", e)
	}
}

func TestHeader_OneWayMessages(t *testing.T) {
	forEachTarget(t, func(t *testing.T, a, b *program, op string) {
		got := offerHeaders(t, a, b, port.Send)
		p := newPoster(t, a, "")
		to := p.open(op)
		for _, data := range []string{"first", "with an open stream"} {
			if e := p.headed(`{"n":"1"}`, "", frames.Send, number(to)+data); e != nil {
				t.Fatalf("send: %+v", e)
			}
			wantNext(t, "send", got, "map[n:1] "+data)
		}
		p.write(frames.Trace, to, `{"n":"2"}`)
		p.mustPost(to, "y")
		p.mustPost(to, "z")
		wantNext(t, "post", got, "map[n:2] y")
		wantNext(t, "the next post", got, "map[] z")
		if e := p.headed(`{"n":"3"}`, "", frames.Do, `{"do":"send_all","service":"sink"}`); e != nil {
			t.Fatalf("send_all: %+v", e)
		}
		wantNext(t, "send_all", got, "map[n:3] ")
	})
}

func TestHeader_WhereThereIsNone(t *testing.T) {
	a, b := startPair(t)
	offerHeaders(t, a, b, port.Unreliable)
	p := newPoster(t, a, "")
	for name, c := range map[string]struct {
		kind frames.Type
		body string
	}{
		"unreliable": {frames.Send, number(p.open(toPort))},
		"topic":      {frames.Send, number(p.open(toTopic)) + on("t", "")},
		"status":     {frames.Do, `{"do":"status"}`},
	} {
		if e := p.headed(`{"a":"b"}`, "", c.kind, c.body); e == nil || e.Code != "EINVAL" {
			t.Errorf("%s with a header: %+v, want EINVAL", name, e)
		}
		if e := p.headed("", `{"a":"b"}`, c.kind, c.body); e != nil {
			t.Errorf("%s with a tracer: %+v", name, e)
		}
	}
}

func TestHeader_InvalidFrames(t *testing.T) {
	a, _ := startPair(t)
	header := appendFrame(nil, frames.Header, 1, `{"a":"b"}`)
	for want, text := range map[string]string{
		"not a JSON object": string(appendFrame(nil, frames.Header, 1, `{"a":1}`)),
		"a second header":   string(header) + string(header),
		"is not followed":   string(header) + string(appendFrame(nil, frames.Do, 2, `{"do":"status"}`)),
	} {
		p := newPoster(t, a, "")
		if _, err := io.WriteString(p.conn, text); err != nil {
			t.Fatal(err)
		}
		if _, e := p.answer(0); e == nil || !strings.Contains(e.Message, want) {
			t.Errorf("the connection ended with %+v, want %q", e, want)
		}
	}
}

func TestHeader_ReachesProgram(t *testing.T) {
	for _, mode := range []port.Mode{port.Request, port.Send} {
		a, _ := startPair(t)
		p := newPoster(t, a, "")
		p.open(fmt.Sprintf(`{"do":"serve","port":7,"mode":"%v"}`, mode))
		to := p.open(`{"do":"connect","peer":"self","port":7}`)
		p.write(frames.Header, p.lastID+1, `{"a":"b"}`)
		if mode == port.Request {
			p.start(frames.Request, number(to)+number(0)+number(0)+"data")
		} else {
			p.start(frames.Send, number(to)+"data")
		}
		h := p.next()
		for ; h.Type != frames.Header; h = p.next() {
		}
		text := string(h.Body)
		if m := p.next(); text != `{"a":"b"}` || m.Type != frames.Message || m.ID != h.ID || !strings.HasSuffix(string(m.Body), "data") {
			t.Errorf("mode %v: the header %s precedes %+v", mode, text, m)
		}
	}
}

func TestHeader_Command(t *testing.T) {
	ctx, sink := port.WithHeader(t.Context(), port.Header{"a": " b=c&d ", "e": ""}), admin.Target{Peer: "@sink"}
	for mode, calls := range map[port.Mode]map[string]func(*admin.Client) error{
		port.Request: {
			"Call":    func(c *admin.Client) error { _, err := c.Call(ctx, sink, nil, time.Minute); return err },
			"CallKey": func(c *admin.Client) error { _, err := c.CallKey(ctx, "sink", "k", nil, time.Minute); return err },
			"CallAll": func(c *admin.Client) error {
				return c.CallAll(ctx, "sink", nil, time.Minute, func(*admin.MemberReply) error { return nil })
			},
		},
		port.Send: {
			"Send":    func(c *admin.Client) error { return c.Send(ctx, admin.Target{Peer: "b", Port: 7}, nil, time.Minute) },
			"SendAll": func(c *admin.Client) error { return c.SendAll(ctx, "sink", nil, time.Minute) },
		},
	} {
		a, b := startPair(t)
		got, c := offerHeaders(t, a, b, mode), admin.Open(a.socket)
		defer c.Close()
		for name, call := range calls {
			if err := call(c); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			wantNext(t, name, got, "map[a: b=c&d  e:] ")
		}
		if err := c.Send(port.WithHeader(ctx, port.Header{"k=": "v"}), sink, nil, time.Minute); exit.CodeOf(err) != exit.Usage {
			t.Errorf("a key with = causes %v", err)
		}
	}
}

func TestHeader_InvalidParameters(t *testing.T) {
	a, _ := startPair(t)
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", a.socket) }
	client := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	for _, request := range []string{
		"call?peer=@sink&header=secret", "call?peer=@sink&header=A=secret", "call_all?service=sink&header=a=secret&header=a=",
		"dgram?peer=b&port=7&header=a=secret", "publish?topic=t&header=a=secret",
	} {
		answer, err := client.Post("http://kith/v1/"+request, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		if err = errors.Join(err, answer.Body.Close()); err != nil || answer.StatusCode != http.StatusBadRequest || strings.Contains(string(text), "secret") {
			t.Errorf("%s: %s %s, %v", request, answer.Status, text, err)
		}
	}
}
