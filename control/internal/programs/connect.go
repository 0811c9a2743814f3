package programs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"kith/control/internal/admin"
	"kith/control/internal/tunnel"
	"kith/internal/udpflow"
	"kith/port"
)

func (s *Server) connect(w http.ResponseWriter, r *http.Request) error {
	peer, notices, err := s.dial(r.Context(), r)
	if err != nil {
		return err
	}
	return s.join(w, r, peer, notices)
}

func (s *Server) dial(ctx context.Context, r *http.Request) (tunnel.Conn, *tunnel.NoticeQueue, error) {
	notices := new(tunnel.NoticeQueue)
	to, err := admin.ConnectParams(r, notices.Add)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := to.Timeout.Context(ctx, admin.DefaultTimeout)
	defer cancel()
	peer, err := s.Backend.Connect(ctx, to)
	return peer, notices, err
}

// connectUDP serves a kith forward that keeps its UDP socket. A stop does not wait for its data.
func (s *Server) connectUDP(w http.ResponseWriter, r *http.Request) error {
	peer, notices, err := s.dial(udpflow.Request(r.Context()), r)
	if err != nil {
		return err
	}
	conn, in, done, err := s.http.Hijack(w)
	if err != nil {
		tunnel.Reset(peer, err)
		return err
	}
	defer done()
	admin.SwitchProtocol(conn, admin.StreamProtocol, "")
	stream := tunnel.NewStream(conn, in)
	stream.SendNotices(notices)
	defer notices.Close()
	tunnel.JoinUDP(r.Context(), stream, peer)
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
	conn, in, done, err := s.http.Hijack(w)
	if err != nil {
		tunnel.Reset(peer, err)
		return err
	}
	defer done()
	socket := newSocketReader(conn)
	counted, header, remove := s.conns.add(peer, socket) // before the program can write, so that a stop waits for its data
	defer remove()
	admin.SwitchProtocol(conn, admin.StreamProtocol, "Kith-Confirm: 1\r\n"+header+peerHeaders(peer))
	stream := tunnel.NewStream(conn, bufio.NewReader(socket.after(in)))
	stream.SendNotices(notices)
	defer notices.Close()
	// Both sides have seen any error. A reset by the program is how its handler fails, so an accepting port counts it.
	if reset, ok := errors.AsType[tunnel.ResetError](tunnel.Join(r.Context(), stream, counted)); ok {
		tunnel.Fail(peer, reset)
	}
	return nil
}
