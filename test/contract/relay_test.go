//go:build unix

package contract

import (
	"bytes"
	"io"
	"net"
	"path/filepath"
	"sync"

	"kith/internal/proctest"
)

// A socketRelay is between a program and its node, and decides which of the last frames arrive, and when.
type socketRelay struct {
	ln       net.Listener
	loops    sync.WaitGroup
	released chan struct{} // closed by release

	mu        sync.Mutex // protects the fields below
	isDeaf    bool       // the node gets no further bytes
	discarded int        // of those
	refusals  int        // that wait for release
}

// attachThroughRelay replaces the program with one that reaches its node through a relay.
func (s *stage) attachThroughRelay() *socketRelay {
	s.succeed(s.fromProgram(order{Do: "close"}))
	s.expectEnd("closed", 0)
	node := s.socket
	ln, err := net.Listen("unix", filepath.Join(proctest.SocketDir(s), "relay.sock"))
	check(s.T, err)
	r := &socketRelay{ln: ln, released: make(chan struct{})}
	r.loops.Go(func() {
		for program, err := ln.Accept(); err == nil; program, err = ln.Accept() {
			r.loops.Go(func() { r.join(s, program.(*net.UnixConn), node) })
		}
	})
	s.Cleanup(func() { // after the program is killed
		_ = ln.Close() // fails after release
		r.loops.Wait()
	})
	s.socket = ln.Addr().String()
	s.program = s.start("program", s.face)
	s.socket = node
	return r
}

// join copies both directions. A failure ends its direction, which the program and the node notice.
func (r *socketRelay) join(s *stage, program *net.UnixConn, path string) {
	defer program.Close()
	node, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
	if err != nil {
		return
	}
	defer node.Close()
	r.loops.Go(func() {
		r.copyAnswers(s, program, node)
		_ = program.CloseWrite()
	})
	_, _ = io.Copy(&toNode{r, node}, program)
}

type toNode struct {
	relay *socketRelay
	node  net.Conn
}

// Write never fails, so that the program's socket stays open until it has read the last frames.
func (w *toNode) Write(b []byte) (int, error) {
	r := w.relay
	r.mu.Lock()
	isDeaf := r.isDeaf
	if isDeaf {
		r.discarded += len(b)
	}
	r.mu.Unlock()
	if !isDeaf {
		_, _ = w.node.Write(b)
	}
	return len(b), nil
}

// copyAnswers holds back everything from the first refusal until release.
func (r *socketRelay) copyAnswers(s *stage, program io.Writer, node io.Reader) {
	var held []byte
	chunk := make([]byte, 64<<10)
	for {
		n, err := node.Read(chunk)
		refusals := bytes.Count(chunk[:n], []byte(`"ESHUTDOWN"`))
		if held != nil || refusals > 0 {
			held = append(held, chunk[:n]...)
			r.mu.Lock()
			r.refusals += refusals
			r.mu.Unlock()
		} else {
			_, _ = program.Write(chunk[:n])
		}
		if err != nil || bytes.HasPrefix(held, []byte("HTTP/")) { // the node keeps the connection of a refused dial open
			break
		}
	}
	if held != nil {
		select {
		case <-r.released:
			_, _ = program.Write(held)
		case <-s.Context().Done():
		}
	}
}

func (r *socketRelay) deafen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isDeaf = true
}

// beginUnanswered begins the next prepared call, and returns when the relay has kept back its frame or its refusal.
func (r *socketRelay) beginUnanswered(s *stage) {
	kept := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.discarded + r.refusals
	}
	before := kept()
	s.beginPrepared()
	s.await(s.program, "the relay has the call", func() bool { return kept() > before })
}

// release passes on the refusals of a node that has exited, and leaves its own path to the next node.
func (r *socketRelay) release(s *stage) {
	s.socket = r.ln.Addr().String()
	check(s.T, r.ln.Close())
	close(r.released)
}
