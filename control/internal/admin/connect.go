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
	"kith/port"
)

// Connect opens a connection to a port of mode stream. It needs no Client afterwards. When the request
// /v1/connect has succeeded, its connection is a tunnel.Stream.
func (c *Client) Connect(ctx context.Context, to Target, timeout time.Duration) (*tunnel.Stream, error) {
	conn, in, header, err := c.upgrade(ctx, "connect", to.query(timeout), streamProtocol, timeout+answerTimeout)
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

const streamProtocol = "kith-stream"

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

func (s *Server) connect(w http.ResponseWriter, r *http.Request) error {
	to, err := connectionParams(r, streamProtocol)
	if err != nil {
		return err
	}
	notices := new(tunnel.NoticeQueue)
	if wantsNotices(r.URL.Query()) {
		to.Resume.Notify = notices.Add
	}
	ctx, cancel := to.Timeout.Context(r.Context(), DefaultTimeout)
	defer cancel()
	peer, err := s.Backend.Connect(ctx, to)
	if err != nil {
		return err
	}
	return s.join(w, r, peer, notices)
}

// connectionParams reads the target of a request that opens connections.
func connectionParams(r *http.Request, protocol string) (to Target, err error) {
	if to, err = targetParams(r); err != nil {
		return to, err
	}
	if to.Resume, err = resumeParams(r.URL.Query()); err != nil {
		return to, err
	}
	return to, checkUpgrade(r, protocol)
}

func checkUpgrade(r *http.Request, protocol string) error {
	if r.Header.Get("Upgrade") != protocol {
		return exit.Errorf(exit.Usage, "", "the request needs the header Upgrade: %s", protocol)
	}
	return nil
}

// peerHeaders identifies the peer at the other end of a connection. The texts are escaped like a part of a URL.
func peerHeaders(peer tunnel.Conn) string {
	c, ok := peer.(*port.Conn)
	if !ok {
		return ""
	}
	local, remote := c.LocalAddr().(port.Addr), c.RemoteAddr().(port.Addr)
	headers := fmt.Sprintf("Kith-Peer: %s\r\nKith-Name: %s\r\nKith-Port: %d\r\n",
		remote.Node, url.PathEscape(remote.Name), max(local.Port, remote.Port)) // the end that has dialled has port 0
	if remote.SPIFFEID != "" {
		headers += "Kith-Spiffe-Id: " + url.PathEscape(remote.SPIFFEID) + "\r\n"
	}
	return headers
}

// join turns the connection of a request into one with peer. It returns when that is closed.
func (s *Server) join(w http.ResponseWriter, r *http.Request, peer tunnel.Conn, notices *tunnel.NoticeQueue) error {
	conn, in, err := s.hijack(w)
	if err != nil {
		tunnel.Reset(peer, err)
		return err
	}
	defer s.loop.Done()
	socket := newSocketReader(conn)
	counted, header, remove := s.conns.add(peer, socket) // before the program can write, so that a stop waits for its data
	defer remove()
	switchProtocol(conn, streamProtocol, "Kith-Confirm: 1\r\n"+header+peerHeaders(peer))
	stream := tunnel.NewStream(conn, bufio.NewReader(socket.after(in)))
	stream.SendNotices(notices)
	defer notices.Close()
	// Both sides have seen any error. A reset by the program is how its handler fails, so an accepting port counts it.
	if reset, ok := errors.AsType[tunnel.ResetError](tunnel.Join(r.Context(), stream, counted)); ok {
		tunnel.Fail(peer, reset)
	}
	return nil
}

// takeOver answers a request and returns its connection, on which the protocol follows. The caller must call
// s.loop.Done when the connection is closed, because http.Server does not wait for it any longer.
func (s *Server) takeOver(w http.ResponseWriter, protocol, headers string) (net.Conn, *bufio.Reader, error) {
	conn, in, err := s.hijack(w)
	if err == nil {
		switchProtocol(conn, protocol, headers)
	}
	return conn, in, err
}

// hijack is takeOver without the answer.
func (s *Server) hijack(w http.ResponseWriter) (net.Conn, *bufio.Reader, error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, nil, fmt.Errorf("take over the connection: %w", err)
	}
	s.loop.Add(1)
	return conn, buffered.Reader, nil
}

func switchProtocol(conn net.Conn, protocol, headers string) {
	// If the program has disconnected, the first read notices it.
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+protocol+"\r\n"+headers+"\r\n")
}
