package backend_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
)

// sibling returns another program that is connected with the same node.
func (p *program) sibling(t *testing.T) *program {
	t.Helper()
	c, err := framestest.Dial(p.socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &program{c, p.socket, p.node, p.server}
}

func shared(mode string) string {
	return fmt.Sprintf(`{"do":"serve","port":7,"name":"work","mode":%q,"share":"app"}`, mode)
}

func replyWith(text string, err error) framestest.Handler {
	return func(_ *frames.MessageBody, reply func([]byte, error)) { reply([]byte(text), err) }
}

// replies returns how often each reply to 12 requests occurs. Errors count by their code.
func replies(t *testing.T, c *program, connect uint32) string {
	t.Helper()
	count := make(map[string]int)
	for range 12 {
		reply, err := c.Request(t.Context(), frames.RequestBody{Connect: connect})
		if e, ok := errors.AsType[*framestest.Error](err); ok {
			reply = []byte(e.Code)
		}
		count[string(reply)]++
	}
	return fmt.Sprint(count)
}

func TestShare_Requests(t *testing.T) {
	a, first := startPair(t)
	second, third := first.sibling(t), first.sibling(t)
	one := serve(t, first, shared("request"), replyWith("1", nil))
	two := serve(t, second, shared("request"), replyWith("2", nil))
	to := do(t, a, `{"do":"connect","peer":"b","port":7}`, nil)
	check := func(when, want string) {
		t.Helper()
		if got := replies(t, a, to); got != want {
			t.Errorf("%s: replies = %s, want %s", when, got, want)
		}
	}
	cancel := func(c *program, id uint32) {
		c.Cancel(id)
		do(t, c, `{"do":"get","key":"k"}`, nil) // the node handles frames in order
	}
	check("two programs", "map[1:6 2:6]")
	three := serve(t, third, shared("request"), replyWith("", errors.New("broken")))
	check("one of three fails", "map[1:4 2:4 EHANDLER:4]")
	cancel(third, three)
	cancel(first, one)
	check("the first has left", "map[2:12]")
	three = serve(t, third, shared("request"), replyWith("", &framestest.Error{Code: "EBUSY"}))
	check("one is busy", "map[2:12]")
	cancel(second, two)
	check("all are busy", "map[EBUSY:12]")
	cancel(third, three)
	serve(t, first, `{"do":"serve","port":7,"mode":"send"}`, upper) // the port is free
}

func TestShare_Conflicts(t *testing.T) {
	_, b := startPair(t)
	other := b.sibling(t)
	serve(t, b, shared("request"), upper)
	serve(t, b, `{"do":"serve","port":8,"name":"work","mode":"request"}`, upper)
	for _, c := range []struct {
		by       *program
		op, want string
	}{
		{other, `{"do":"serve","port":7,"name":"work","mode":"request"}`, "in use"},
		{other, `{"do":"serve","port":7,"name":"work","mode":"request","share":"other"}`, `shared as "app"`},
		{other, `{"do":"serve","port":7,"name":"rest","mode":"request","share":"app"}`, `the name "work"`},
		{other, shared("stream"), "the mode request"},
		{other, `{"do":"serve","port":8,"name":"work","mode":"request","share":"app"}`, "does not share"},
		{b, shared("request"), "serves it already"},
	} {
		_, err := c.by.Serve(t.Context(), c.op, upper)
		wantCode(t, c.op, err, "EADDRINUSE", false)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %q", c.op, err, c.want)
		}
	}
}

// A client stays with its program until that disconnects. A program that does not answer gets only a window of its messages.
func TestShare_ClientStaysWithOneProgram(t *testing.T) {
	a, b := startPair(t)
	const count, window = 3000, 1024
	got := make(chan *program, count)
	for _, p := range []*program{b.sibling(t), b.sibling(t)} {
		serve(t, p, shared("send"), func(*frames.MessageBody, func([]byte, error)) { got <- p })
	}
	to := do(t, a, `{"do":"connect","peer":"b","port":7}`, nil)
	for range count {
		if err := a.Send(t.Context(), to, nil); err != nil {
			t.Fatal(err)
		}
	}
	var previous *program
	for range 2 {
		p := <-got
		for i := 1; i < window; i++ {
			if <-got != p || p == previous {
				t.Fatalf("message %d of a window has reached the wrong program", i)
			}
		}
		p.Close()
		previous = p
	}
}

// A connection goes to another program if the first one exits before it accepts.
func TestShare_Connections(t *testing.T) {
	a, b := startPair(t)
	type offer struct {
		to    *program
		token string
	}
	offers := make(chan offer, 2)
	for _, p := range []*program{b, b.sibling(t)} {
		serve(t, p, shared("stream"), func(m *frames.MessageBody, _ func([]byte, error)) { offers <- offer{p, string(m.Data)} })
	}
	dialled, _, err := a.stream(t, "connect?peer=b&port=7&wait=1")
	if err != nil {
		t.Fatal(err)
	}
	(<-offers).to.Close()
	second := <-offers
	accepted, _, err := second.to.stream(t, "accept?connection="+second.token)
	if err != nil {
		t.Fatal(err)
	}
	_, err = accepted.Write([]byte("hello"))
	if err := errors.Join(err, accepted.CloseWrite()); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(dialled); string(got) != "hello" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestShare_ChosenNumber(t *testing.T) {
	_, first := startPair(t)
	open := func(c *program, share string) uint16 {
		var result struct{ Port uint16 }
		do(t, c, fmt.Sprintf(`{"do":"serve","port":0,"name":"work","mode":"request","share":%q}`, share), &result)
		return result.Port
	}
	number := open(first, "app")
	if got := open(first.sibling(t), "app"); got != number || number < 49152 {
		t.Errorf("two programs with one share have the ports %d and %d, want the same one from 49152", number, got)
	}
	for _, share := range []string{"other", ""} {
		if got := open(first.sibling(t), share); got == number || got < 49152 {
			t.Errorf("the share %q has port %d, want one of its own", share, got)
		}
	}
}
