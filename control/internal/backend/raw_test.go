package backend_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
	"kith/port"
)

func TestRaw_CallsToGroups(t *testing.T) {
	a, b := startPair(t)
	offer(t, a, b, port.Request, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		if string(m.Data) == "fail" {
			return nil, &port.Error{Code: 4, Message: "no\x00"}
		}
		return m.Data, nil
	}))
	p := newPoster(t, a, "?raw=1")
	for _, data := range []string{"", "\x00a\x00\xff", strings.Repeat("x", 13<<20)} {
		for _, op := range []string{`{"do":"call_key","service":"sink","key":"k"}`, `{"do":"call_to","service":"sink","peer":"b"}`} {
			if got, e := p.do(op + "\x00" + data); got != "{}\x00"+data {
				t.Errorf("%s with %d bytes = %.20q, %+v", op, len(data), got, e)
			}
		}
		text, got, isRaw := strings.Cut(p.firstEvent(`{"do":"call_all","service":"sink"}`+"\x00"+data), "\x00")
		if !isRaw || got != data || !strings.Contains(text, `"name":"b"`) || strings.Contains(text, `"data"`) {
			t.Errorf("call_all with %d bytes = %.200s and %d bytes", len(data), text, len(got))
		}
	}
	if got := p.firstEvent(`{"do":"call_all","service":"sink"}` + "\x00fail"); strings.Contains(got, "\x00") || !strings.Contains(got, `"app_code":4`) {
		t.Errorf("the event of a member that fails is %q", got)
	}
	for _, op := range []string{`{"do":"status"}`, `{"do":"call_all","service":"sink","data":"eA=="}`} {
		if _, e := p.do(op + "\x00x"); e == nil || e.Code != "EINVAL" {
			t.Errorf("%s with raw data: %+v", op, e)
		}
	}
	if got, e := newPoster(t, a, "").do(`{"do":"call_key","service":"sink","key":"k","data":"eA=="}`); got != `{"data":"eA=="}` {
		t.Errorf("without raw=1, the result is %q, %+v", got, e)
	}
}

func (p *poster) firstEvent(op string) string {
	p.t.Helper()
	id := p.start(frames.Do, op)
	f := p.next()
	if f.ID != id || f.Type != frames.Event {
		p.t.Fatalf("the first frame has the type %d: %.200s", f.Type, f.Body)
	}
	event := string(f.Body)
	p.answer(id)
	return event
}

func TestRaw_IsConfirmed(t *testing.T) {
	a, _ := startPair(t)
	conn, err := net.Dial("unix", a.socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, header, err := framestest.Upgrade(conn, "messages?raw=1", "kith-messages/1", ""); header.Get("Kith-Raw") != "1" {
		t.Errorf("the answer has the header %v, %v", header, err)
	}
}
