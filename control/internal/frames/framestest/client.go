// Package framestest has a program that exchanges messages with a node, for tests and benchmarks.
package framestest

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"net"
	"net/http"
	"sync"
	"time"

	"kith/control/internal/frames"
)

// A Client is a connection to a node. Methods that wait for an answer return an *Error if the node sends one.
type Client struct {
	conn net.Conn
	in   *bufio.Reader
	out  *frames.Writer
	loop sync.WaitGroup

	mu     sync.Mutex // protects the fields below
	lastID uint32
	open   map[uint32]*operation
	err    error // why the connection was closed
}

type operation struct {
	answers chan answer
	handle  Handler
	events  func([]byte)
}

type answer struct {
	result []byte
	err    error
}

// A Handler answers a message with one call of reply, at once or later. It must not wait, because the Client
// reads nothing in the meantime. The data is valid until it returns.
type Handler func(m *frames.MessageBody, reply func([]byte, error))

// An Error is the answer to an operation that has failed.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	NotRun  bool   `json:"not_run"`
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Dial connects to the socket of a node.
func Dial(path string) (*Client, error) {
	conn, err := net.Dial("unix", path)
	if err != nil {
		return nil, err
	}
	c, err := Open(conn, "")
	if err != nil {
		conn.Close()
	}
	return c, err
}

// Open begins to exchange messages on a connection with a node. The token is that of a token file.
func Open(conn net.Conn, token string) (*Client, error) {
	in, _, err := Upgrade(conn, "messages", "kith-messages/1", token)
	if err != nil {
		return nil, err
	}
	c := &Client{conn: conn, in: in, out: frames.NewWriter(conn), open: make(map[uint32]*operation)}
	c.loop.Go(func() { _ = c.out.Run() }) // the reader notices a failure
	c.loop.Go(c.read)
	return c, nil
}

// Upgrade sends a request of the local socket whose connection then has another protocol. It returns the header
// of the answer.
func Upgrade(conn net.Conn, request, protocol, token string) (in *bufio.Reader, header http.Header, err error) {
	r, err := http.NewRequest(http.MethodPost, "http://kith/v1/"+request, nil)
	if err != nil {
		return nil, nil, err
	}
	r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {protocol}, "Authorization": {"Bearer " + token}}
	if err := r.Write(conn); err != nil {
		return nil, nil, err
	}
	in = bufio.NewReader(conn)
	answer, err := http.ReadResponse(in, r)
	if err != nil {
		return nil, nil, err
	}
	if answer.StatusCode == http.StatusSwitchingProtocols {
		return in, answer.Header, nil
	}
	defer answer.Body.Close()
	var failed struct {
		Error struct {
			Name, Message string
			NotRun        bool `json:"not_run"`
		}
	}
	err = json.NewDecoder(answer.Body).Decode(&failed)
	return nil, nil, errors.Join(err, &Error{failed.Error.Name, failed.Error.Message, failed.Error.NotRun})
}

// Close disconnects.
func (c *Client) Close() {
	c.out.Close()
	c.conn.Close()
	c.loop.Wait()
}

// Done waits until the node has closed the connection, and returns the reason that it has sent.
func (c *Client) Done() error {
	c.loop.Wait()
	return c.err
}

func (c *Client) read() {
	defer c.out.Close()
	r := frames.NewReader(c.in)
	for {
		f, err := r.Next()
		if err == nil {
			err = c.receive(&f)
		}
		if err != nil {
			c.end(err)
			return
		}
	}
}

func (c *Client) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
	for _, op := range c.open {
		op.answers <- answer{err: err}
	}
	c.open = nil
}

func (c *Client) receive(f *frames.Frame) error {
	switch f.Type {
	case frames.Message:
		m := parseMessage(f.Body)
		c.mu.Lock()
		op := c.open[m.Serve]
		c.mu.Unlock()
		if op != nil { // nil if the message was on its way during Cancel
			op.handle(&m, func(reply []byte, err error) { c.reply(f.ID, reply, err) })
		}
	case frames.Event, frames.Publication:
		c.mu.Lock()
		op := c.open[f.ID]
		c.mu.Unlock()
		if op != nil {
			op.events(f.Keep())
		}
	case frames.Result:
		c.answer(f.ID, answer{result: f.Keep()})
	case frames.Error:
		e := new(Error)
		if err := json.Unmarshal(f.Body, e); err != nil || f.ID == 0 {
			return errors.Join(err, e)
		}
		c.answer(f.ID, answer{err: e})
	}
	return nil
}

// parseMessage panics if the node has sent an invalid message, which fails the test.
func parseMessage(b []byte) frames.MessageBody {
	from := b[13:][:b[12]]
	rest := b[13+len(from):]
	return frames.MessageBody{
		Serve: be.Uint32(b), Index: be.Uint32(b[4:]), Timeout: time.Duration(be.Uint32(b[8:])) * time.Millisecond,
		From: string(from), Caller: string(rest[1:][:rest[0]]), Data: rest[1+int(rest[0]):],
	}
}

var be = binary.BigEndian

func (c *Client) reply(id uint32, reply []byte, err error) {
	if err == nil {
		c.out.Add(frames.Result, id, nil, reply)
		return
	}
	e, ok := errors.AsType[*Error](err)
	if !ok {
		e = &Error{Code: "EFAILED", Message: err.Error()}
	}
	text, _ := json.Marshal(e) // never fails for texts
	c.out.Add(frames.Error, id, nil, text)
}

func (c *Client) answer(id uint32, a answer) {
	c.mu.Lock()
	op := c.open[id]
	if op != nil && op.handle == nil && op.events == nil {
		delete(c.open, id)
	}
	c.mu.Unlock()
	if op != nil {
		op.answers <- a
	}
}

// call sends a frame and waits for the answer.
func (c *Client) call(ctx context.Context, t frames.Type, head, data []byte, op *operation) (id uint32, result []byte, err error) {
	op.answers = make(chan answer, 1)
	c.mu.Lock()
	if c.open == nil {
		c.mu.Unlock()
		return 0, nil, c.err
	}
	c.lastID++
	id = c.lastID
	c.open[id] = op
	c.mu.Unlock()
	c.out.Add(t, id, head, data)
	select {
	case a := <-op.answers:
		return id, a.result, a.err
	case <-ctx.Done():
		c.Cancel(id)
		return id, nil, ctx.Err()
	}
}

// Cancel stops an operation.
func (c *Client) Cancel(id uint32) {
	c.mu.Lock()
	delete(c.open, id)
	c.mu.Unlock()
	c.out.Add(frames.Cancel, id, nil, nil)
}

// Do runs an operation such as {"do":"status"}, and stores its result in result unless that is nil.
func (c *Client) Do(ctx context.Context, do string, result any) (id uint32, err error) {
	return c.do(ctx, do, result, new(operation))
}

// Watch runs an operation that stays open. It calls event for each further document, and for the body of
// each publication.
func (c *Client) Watch(ctx context.Context, do string, result any, event func([]byte)) (id uint32, err error) {
	return c.do(ctx, do, result, &operation{events: event})
}

// Ack acknowledges bytes of a subscription.
func (c *Client) Ack(id uint32, size int) {
	c.out.Add(frames.Ack, id, binary.BigEndian.AppendUint32(nil, uint32(size)), nil)
}

// Serve runs a serve operation.
func (c *Client) Serve(ctx context.Context, do string, h Handler) (id uint32, err error) {
	return c.do(ctx, do, nil, &operation{handle: h})
}

func (c *Client) do(ctx context.Context, do string, result any, op *operation) (id uint32, err error) {
	id, text, err := c.call(ctx, frames.Do, nil, []byte(do), op)
	if err == nil && result != nil {
		err = json.Unmarshal(text, result)
	}
	return id, err
}

// Request sends a request to the port of a connect operation.
func (c *Client) Request(ctx context.Context, r frames.RequestBody) ([]byte, error) {
	head := be.AppendUint32(be.AppendUint32(make([]byte, 0, 12), r.Connect), r.Index)
	ms := uint32(min(r.Timeout.Milliseconds(), math.MaxUint32))
	_, reply, err := c.call(ctx, frames.Request, be.AppendUint32(head, ms), r.Data, new(operation))
	return reply, err
}

// Send sends a message to the port of a connect operation.
func (c *Client) Send(ctx context.Context, connect uint32, data []byte) error {
	_, _, err := c.call(ctx, frames.Send, be.AppendUint32(nil, connect), data, new(operation))
	return err
}
