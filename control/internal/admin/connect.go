package admin

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"kith/control/internal/exit"
	"kith/control/internal/tunnel"
	"kith/internal/deadline"
	"kith/internal/udpflow"
)

// Connect opens a connection to a port of mode stream. It needs no Client afterwards. When the request
// /v1/connect has succeeded, its connection is a tunnel.Stream. With udpflow.Request, that has the datagrams of a UDP forward.
func (c *Client) Connect(ctx context.Context, to Target, timeout time.Duration) (*tunnel.Stream, error) {
	op := "connect"
	if udpflow.Requested(ctx) {
		op = "connect_udp" // a node of 0.9.0 would ignore an argument, and send the datagrams to a TCP service
	}
	conn, in, header, err := c.upgrade(ctx, op, to.query(timeout), StreamProtocol, timeout+AnswerTimeout)
	if op == "connect_udp" && errors.Is(err, ErrNoOperation) {
		return nil, errors.New("the running node is too old to carry UDP; restart it with this version of kith")
	}
	if err != nil {
		return nil, err
	}
	stream := tunnel.NewStream(conn, in)
	stream.Confirms = header.Get("Kith-Confirm") == "1"
	if to.Resume != nil {
		stream.Notify = to.Resume.Notify
	}
	return stream, nil
}

// StreamProtocol is the Upgrade header of a connection to a port.
const StreamProtocol = "kith-stream"

// upgrade sends a request on a connection of its own, which then carries another protocol. in reads from it.
func (c *Client) upgrade(
	ctx context.Context, what string, params url.Values, protocol string, timeout time.Duration,
) (conn net.Conn, in *bufio.Reader, header http.Header, err error) {
	r, err := c.newRequest(ctx, "POST", what, params, nil)
	if err != nil {
		return nil, nil, nil, err
	}
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", protocol)
	if conn, err = c.dial(ctx); err != nil {
		return nil, nil, nil, plainError(err)
	}
	in = bufio.NewReader(conn)
	var answer *http.Response
	err = deadline.Call(ctx, timeout, conn, func() error {
		if err := r.Write(conn); err != nil {
			return err
		}
		answer, err = http.ReadResponse(in, r)
		if err == nil && answer.StatusCode != http.StatusSwitchingProtocols {
			err = readError(answer)
		}
		return err
	})
	if err != nil {
		conn.Close()
		return nil, nil, nil, plainError(err)
	}
	return conn, in, answer.Header, nil
}

// ConnectParams reads the request of Client.Connect. The target has notify if the request asks for notices.
func ConnectParams(r *http.Request, notify func(tunnel.Notice)) (Target, error) {
	to, err := connectionParams(r, StreamProtocol)
	if err == nil && wantsNotices(r.URL.Query()) {
		to.Resume.Notify = notify
	}
	return to, err
}

// connectionParams reads the target of a request that opens connections.
func connectionParams(r *http.Request, protocol string) (to Target, err error) {
	if to, err = targetParams(r); err != nil {
		return to, err
	}
	if to.Resume, err = resumeParams(r.URL.Query()); err != nil {
		return to, err
	}
	return to, CheckUpgrade(r, protocol)
}

// CheckUpgrade returns an error unless the request asks for this protocol.
func CheckUpgrade(r *http.Request, protocol string) error {
	if r.Header.Get("Upgrade") != protocol {
		return exit.Errorf(exit.Usage, "", "the request needs the header Upgrade: %s", protocol)
	}
	return nil
}

// Hijack returns the connection of a request, which has no answer yet. The caller must call done when the connection
// is closed. Close waits for that, which http.Server does not.
func (s *Server) Hijack(w http.ResponseWriter) (conn net.Conn, in *bufio.Reader, done func(), err error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, nil, nil, fmt.Errorf("take over the connection: %w", err)
	}
	s.loop.Add(1)
	return conn, buffered.Reader, s.loop.Done, nil
}

// SwitchProtocol answers a request after Hijack. Each line of headers ends with CRLF.
func SwitchProtocol(conn net.Conn, protocol, headers string) {
	// If the program has disconnected, the first read notices it.
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+protocol+"\r\n"+headers+"\r\n")
}
