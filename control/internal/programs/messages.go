package programs

import (
	"context"
	"errors"
	"hash/maphash"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/internal/deadline"
)

// lastWrites is how long a program has to read what was sent before the end.
const lastWrites = time.Second

// A programConn is a connection that carries messages between a program and the node.
//
// run starts an operation for each frame that it reads. It does not wait for the network or for answers of the
// program, so that a program can call itself. operation.go counts the operations and answers them, do.go has those that
// are requested with JSON, remote.go those that use ports of other nodes (posts.go without an answer), and delivery.go carries messages
// to the ports that the program serves, alone or with others (share.go).
type programConn struct {
	server     *Server
	ctx        context.Context // cancelled when the connection closes
	out        *frames.Writer
	operations operations
	deliveries deliveries
	order      order
	raw        bool // the data of a reply follows its JSON after a byte 0
	sent       sentMessages
	posts      posts
	toAll      laneQueues    // of all connect_all operations
	socket     *socketReader // nil if the program can get no credit
	services   OwnServices
	seed       maphash.Seed // of the orders of its clients; see connectArgs.Ordered
	senders    refTexts
	header     callHeader // of the frame that run is handling
	workers    workers
	loops      sync.WaitGroup // all operations
	sending    sync.WaitGroup // what remotes do, also after the end of their operation
}

// messages turns a request into a connection that carries messages.
func (s *Server) messages(w http.ResponseWriter, r *http.Request) error {
	if asked := r.Header.Get("Upgrade"); asked != admin.MessagesVersion {
		return exit.Errorf(exit.Usage, "", "the request has the header Upgrade: %s; this node has %s", asked, admin.MessagesVersion)
	}
	raw, confirmation := r.URL.Query().Get("raw") == "1", ""
	if raw {
		confirmation = "Kith-Raw: 1\r\n"
	}
	conn, in, done, err := s.http.Hijack(w)
	if err != nil {
		return err
	}
	defer done()
	defer conn.Close()
	admin.SwitchProtocol(conn, admin.MessagesVersion, confirmation)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	c := s.newProgramConn(ctx, conn)
	c.raw = raw
	c.order.wanted = r.URL.Query().Get("ordered") == "1"
	c.socket = newSocketReader(conn)
	s.programs.Store(c, nil)
	defer s.programs.Delete(c)
	c.serve(cancel, conn, c.socket.after(in))
	return nil
}

func (s *Server) newProgramConn(ctx context.Context, conn net.Conn) *programConn {
	c := &programConn{server: s, out: frames.NewWriter(conn), workers: newWorkers(), seed: maphash.MakeSeed()}
	c.ctx = c.services.addTo(ctx)
	return c
}

// lastReads limits the reading after a write has failed, because a program may have closed only one direction.
const lastReads = time.Minute

// serve returns when the connection is no longer in use and all its operations have finished.
func (c *programConn) serve(cancel func(), conn net.Conn, in io.Reader) {
	postsCtx, giveUp := context.WithCancel(c.server.ctx)
	defer giveUp()
	c.posts.ctx = postsCtx
	var writer sync.WaitGroup
	writer.Go(func() {
		if c.out.Run() != nil { // the program has disconnected, but its last posts may still be in the socket
			deadline.Sleep(c.ctx, lastReads)
			cancel()
		}
	})
	stop := context.AfterFunc(c.ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) }) // makes run return
	defer stop()
	err := c.run(frames.NewReader(in))
	c.socket.end()
	cancel()
	abandoned := c.operations.cancelAll()
	c.workers.close()
	c.loops.Wait()
	if n := c.deliveries.abandon(); n > 0 {
		c.server.log().Warn("a program has disconnected without confirming messages; they may be lost", "messages", n)
	}
	c.finishPosts(giveUp)
	c.sending.Wait()
	c.reportStop(abandoned)
	c.services.release()
	if _, ok := errors.AsType[*frames.FormatError](err); ok {
		c.answer(0, nil, exit.With(err, exit.Usage, ""))
	}
	_ = conn.SetDeadline(time.Now().Add(lastWrites)) // fails only if the program has disconnected
	c.out.Close()
	writer.Wait()
	c.awaitReportRead(conn)
}

// run handles the frames of the program until the connection is closed or fails. It reads no more while the
// program does not read the answers.
func (c *programConn) run(r *frames.Reader) error {
	for {
		if err := c.out.WaitForRoom(c.ctx); err != nil && !errors.Is(err, net.ErrClosed) { // then nothing is queued any more
			return err
		}
		f, err := r.Next()
		if err == nil {
			err = c.handle(&f)
		}
		if err != nil {
			return err
		}
	}
}

// handle returns the errors that close the connection.
func (c *programConn) handle(f *frames.Frame) (err error) {
	if err := c.header.checkNext(f); err != nil {
		return err
	}
	switch f.Type {
	case frames.Header, frames.Trace:
		return c.header.add(f)
	case frames.Do:
		err = c.do(f)
	case frames.Request:
		err = c.request(f)
	case frames.Send:
		err = c.send(f)
	case frames.Post:
		err = c.post(f)
	case frames.Result:
		c.deliveries.end(f.ID, delivered{reply: f.Keep(), earlier: c.posts.toMembers(nil)})
	case frames.Error:
		c.deliveries.end(f.ID, delivered{err: admin.ReadFrameError(f.Body), earlier: c.posts.toMembers(nil)})
	case frames.Yield:
		c.deliveries.yield(f.ID)
	case frames.Ack:
		err = c.ack(f)
	case frames.Cancel:
		c.operations.cancel(f.ID)
	}
	c.header = callHeader{}
	return err
}
