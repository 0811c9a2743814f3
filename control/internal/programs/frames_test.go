package programs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
	"kith/internal/oneway"
)

// A discarder is a topic that takes every other message at once.
type discarder struct {
	Sender
	calls int
}

func (*discarder) Send(context.Context, []byte) error { return nil }

func (d *discarder) TrySend([]byte) bool {
	d.calls++
	return d.calls%2 == 0
}

func (*discarder) RequestIndex(context.Context, uint32, []byte) ([]byte, error) { return nil, nil }

// No frames make the node panic or hang, or accept posts beyond the credit. Operation 1 is open, and has credit.
// So has operation 3, whose messages name their topic.
func FuzzProgramConn(f *testing.F) {
	header := frames.Append(nil, frames.Header, 1, []byte(`{"a":"b"}`))
	f.Add(frames.Append(frames.Append(header, frames.Trace, 1, []byte(`{"c":"d"}`)), frames.Post, 1, []byte("x")))
	f.Add(bytes.Repeat(frames.Append(nil, frames.Post, 1, nil), 10))
	f.Add(frames.Append(frames.Append(nil, frames.Cancel, 1, nil), frames.Post, 1, nil))
	f.Add(frames.Append(nil, frames.Send, 2, []byte("\x00\x00\x00\x01x")))
	f.Add(frames.Append(nil, frames.Do, 2, []byte(`{"do":"echo"}`+"\x00raw\x00")))
	f.Add(frames.Append(nil, frames.Post, 3, []byte("\x00\x00\x00\x01tx")))
	f.Add(frames.Append(nil, frames.Send, 2, []byte("\x00\x00\x00\x03\xff\xff\xff\xfft")))
	type echoArgs struct {
		Data admin.Data `json:"data"`
	}
	echo := admin.Operation{Name: "echo", Func: admin.Bind(func(_ context.Context, a echoArgs) (echoArgs, error) { return a, nil })}
	server := &Server{table: newTable([]admin.Operation{echo}), Logger: slog.New(slog.DiscardHandler)}
	f.Fuzz(func(t *testing.T, input []byte) {
		conn, _ := net.Pipe()
		defer conn.Close()
		c := &programConn{server: server, ctx: t.Context(), out: frames.NewWriter(conn), workers: newWorkers(), socket: new(socketReader)}
		c.posts.ctx = t.Context()
		room := func() oneway.Room { return oneway.Room{Bytes: 1000, MaxMessage: 100} }
		topic := &Remote{Sender: new(discarder), Room: room, Close: func() {}, Explain: func(err error) error { return err }}
		topics := *topic
		topics.Topic = func(string) Sender { return topic.Sender }
		if err := errors.Join(c.openNow(1, topic, true), c.openNow(3, &topics, true)); err != nil {
			t.Fatal(err)
		}
		r := c.operations.remoteOf(1)
		c.grant(r)
		c.grant(c.operations.remoteOf(3))
		err := c.run(frames.NewReader(bytes.NewReader(input)))
		c.operations.cancelAll()
		c.workers.close()
		c.loops.Wait()
		c.sending.Wait()
		if _, invalid := errors.AsType[*frames.FormatError](err); !invalid && err != io.EOF && err != io.ErrUnexpectedEOF {
			t.Errorf("run = %v", err)
		}
		if r.credit.used > r.credit.highest || r.credit.passed != r.credit.used || c.posts.waiting.Load() != 0 {
			t.Errorf("the credit is %+v, and %d posts wait", r.credit, c.posts.waiting.Load())
		}
	})
}
