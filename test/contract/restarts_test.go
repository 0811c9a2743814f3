//go:build unix

package contract

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"kith/gossip"
	"kith/test/internal/fixture"
)

// In these situations, the program has attached to a kith up, which the test stops and starts.

var restarts = []situation{
	{promise: "An attached program gets its ports, metadata, subscriptions and clients back after a restart", run: func(s *stage) {
		s.succeed(s.fromProgram(order{Do: "set", Key: "role", Data: "cook"}))
		s.succeed(s.fromProgram(order{Do: "subscribe", Key: "news"}))
		s.checkBothDirections()
		for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
			s.stopNode(signal)
			s.startNode("pki/program")
			self := s.awaitReturn()
			if role := string(self.Meta["role"]); role != "cook" {
				s.Errorf("the metadata is %q, want cook", role)
			}
			s.expectNotes(s.program, "gap")
			s.checkBothDirections()
			s.succeed(s.fromProgram(order{Do: "publish", Key: "news", Data: "fresh"}))
			s.expectNotes(s.program, "news program fresh")
			s.succeed(s.fromProgram(order{Do: "flush"}))
		}
		s.succeed(s.fromProgram(order{Do: "close"}))
		s.expectEnd("closed", 0)
	}},
	{promise: "A restart fails the calls and connections in progress", run: func(s *stage) {
		s.succeed(s.fromProgram(order{Do: "upload", How: "hold", Port: streamPort, Data: act{Do: "read"}.String()}))
		s.prepare(order{Do: "request", Port: requestPort, Data: act{Do: "wait"}.String()})
		s.beginPrepared()
		s.expectNotes(s.peer, "waiting")
		s.crashNode()
		s.expect(s.preparedResult(), result{Code: "ECLOSED"})
		if notes := slices.Sorted(slices.Values(s.takeNotes(s.peer, 2))); !slices.Equal(notes, []string{"cancelled", "reset"}) {
			s.Errorf("the peer has noted %q, want a cancelled call and a reset connection", notes)
		}
		s.startNode("pki/program")
		s.awaitReturn()
		s.checkBothDirections() // the request is not repeated
	}},
	{promise: "New calls wait for the node within their timeouts", run: func(s *stage) {
		late := act{Do: "note", Text: "too late"}.String()
		s.prepare(order{Do: "request", Port: requestPort, Data: late, Timeout: 100})
		s.prepare(order{Do: "upload", How: "end", Port: streamPort, Data: late, Timeout: 100})
		waiting := []order{
			{Do: "send", Port: sendPort, Data: numbered, Count: 2000},
			{Do: "request", Port: requestPort, Data: act{Do: "reply"}.String()},
			{Do: "request", Peer: "program", Port: requestPort, Data: act{Do: "reply"}.String()},
			{Do: "send", How: "service", Port: sendPort, Data: act{Do: "nothing"}.String()},
			{Do: "send", How: "all", Port: sendPort, Data: act{Do: "nothing"}.String()},
			{Do: "publish", Key: "news"},
			{Do: "set", Key: "role", Data: "cook"},
			{Do: "flush"},
		}
		for _, o := range waiting {
			s.prepare(o)
		}
		s.crashNode()
		for range 2 {
			s.beginPrepared()
			s.expect(s.preparedResult(), result{Code: "ETIMEDOUT", NotRun: true})
		}
		for range waiting {
			s.beginPrepared()
		}
		s.startNode("pki/program")
		for range waiting {
			s.succeed(s.preparedResult())
		}
		s.expectNotes(s.peer, numbers(2000)...)
		s.awaitReturn()
		s.checkBothDirections()
	}},
	{promise: "The next node gets the requests and dials that a stopping node has refused, but no such message", run: func(s *stage) {
		relay := s.attachThroughRelay() // a refusal that the program gets earlier begins a wait of only 3 s
		s.prepare(order{Do: "upload", How: "end", Peer: "self", Port: streamPort, Data: act{Do: "read"}.String()})
		s.prepareLastCalls()
		finishStop := s.holdStop()
		for range 3 {
			relay.beginUnanswered(s)
		}
		finishStop()
		relay.release(s)
		s.expect(s.preparedResult(), result{Code: "ESHUTDOWN", NotRun: true}) // of the send
		s.expectRepeated("once", "half complete")
	}},
	{promise: "The next node gets the requests that a stopping node has not read, but no such message", run: func(s *stage) {
		relay := s.attachThroughRelay()
		s.prepare(order{Do: "request", Peer: "program", Port: requestPort, Data: act{Do: "note", Text: "after a lookup"}.String()})
		s.prepareLastCalls()
		relay.deafen()
		for range 3 {
			relay.beginUnanswered(s)
		}
		s.stopNode(syscall.SIGTERM)
		relay.release(s)
		s.expect(s.preparedResult(), result{Code: "ECLOSED", NotRun: true}) // of the send
		s.expectRepeated("once", "after a lookup")
	}},
	{promise: "Messages that were unconfirmed at a restart are reported once, and not sent again", run: func(s *stage) {
		for range 2 {
			s.succeed(s.fromProgram(order{Do: "send", Port: sendPort, Data: numbered, Count: 5}))
			s.expectNotes(s.peer, numbers(5)...)
			s.crashNode()
			s.expectLog("up to 5 one-way messages are unconfirmed")
			s.startNode("pki/program")
			s.awaitReturn()
		}
		s.expect(s.fromProgram(order{Do: "flush"}), result{Code: "EUNCONFIRMED", Unconfirmed: 10})
		s.checkBothDirections()
	}},
	{promise: "An attached program uses no node with another name or CA", run: func(s *stage) {
		fixture.Certificates(s.T, filepath.Join(s.dir, "foreign"), "program")
		others := []string{"pki/other", "foreign/program"}
		for range others {
			s.prepare(order{Do: "request", Peer: "self", Port: requestPort, Data: act{Do: "reply"}.String(), Timeout: 1000})
		}
		s.crashNode()
		for _, certificate := range others {
			s.startNode(certificate)
			s.beginPrepared()
			s.expect(s.preparedResult(), result{Code: "ETIMEDOUT", NotRun: true})
			s.stopNode(syscall.SIGKILL)
		}
		s.startNode("pki/program")
		s.awaitReturn()
		s.checkBothDirections()
	}},
	{promise: "An attached program ends if it cannot get a port back", run: func(s *stage) {
		s.signal(s.program, syscall.SIGSTOP)
		s.stopNode(syscall.SIGTERM)
		s.startNode("pki/program")
		rival := s.launch("rival", []string{s.kith, "--node", s.socket, "serve", "2", "--", "cat"}, nil)
		s.await(rival, "it has the port", func() bool { return strings.Contains(rival.log.unread(), "Ctrl-C") })
		s.signal(s.program, syscall.SIGCONT)
		s.expectEnd("lost EADDRINUSE", 0)
	}},
	{promise: "Closing does not wait for an absent node", run: func(s *stage) {
		s.prepare(order{Do: "request", Port: requestPort, Data: act{Do: "reply"}.String()})
		s.prepare(order{Do: "close"})
		s.crashNode()
		s.beginPrepared()
		began := time.Now()
		s.signal(s.program, syscall.SIGUSR2)
		if code, took := s.exitCode(s.program), time.Since(began); code != 0 || took > returnTimeout/2 {
			s.Errorf("the program has exited with %d after %v, want 0 at once", code, took)
		}
		if notes := s.program.notes.unread(); !strings.Contains(notes, "closed\n") || !strings.Contains(notes, `"ECLOSED"`) {
			s.Errorf("its notes are %q, want a successful close and a request that has failed with ECLOSED", notes)
		}
	}},
}

// returnTimeout is how long a program waits for its node.
const returnTimeout = time.Minute

var slowRestarts = []situation{
	{promise: "For 3 s after the return of the node, calls wait for a missing provider", run: func(s *stage) {
		s.prepare(order{Do: "send", How: "service", Peer: "nobody", Port: sendPort})
		s.crashNode()
		s.beginPrepared()
		began := time.Now()
		s.startNode("pki/program")
		s.expect(s.preparedResult(), result{Code: "ENOPORT", NotRun: true})
		if took := time.Since(began); took < 3*time.Second {
			s.Errorf("the call has failed after %v", took)
		}
	}},
	{promise: "An attached program ends if its node has not returned after a minute", run: func(s *stage) {
		s.prepare(order{Do: "request", Port: requestPort, Data: act{Do: "reply"}.String(), Timeout: 600_000})
		began := time.Now()
		s.crashNode()
		s.beginPrepared()
		time.Sleep(returnTimeout / 2) // the rest is within patience
		s.exitCode(s.program)
		if took := time.Since(began); took < returnTimeout {
			s.Errorf("the program has exited after %v", took)
		}
		if notes := s.program.notes.unread(); !strings.Contains(notes, "lost ECLOSED\n") || !strings.Contains(notes, `"ECLOSED"`) {
			s.Errorf("its notes are %q, want the end of the node and a request that has failed with ECLOSED", notes)
		}
	}},
}

// startNode runs kith up at the socket of the program, with a certificate such as pki/program.
func (s *stage) startNode(certificate string) {
	file := filepath.Join(s.dir, "node.json")
	check(s.T, os.WriteFile(file, s.config(certificate), 0o600))
	s.node = s.launch("node", []string{s.kith, "up", "-c", file, "--admin", s.socket, "-o", "json"}, nil)
	var status struct{ Generation uint64 }
	check(s.T, json.Unmarshal([]byte(s.takeNotes(s.node, 1)[0]), &status))
	s.generation = status.Generation
}

func (s *stage) stopNode(signal syscall.Signal) {
	s.signal(s.node, signal)
	s.exitCode(s.node)
}

// prepareLastCalls prepares a request and a send to the program itself. It has looked up their ports, but has no credit.
func (s *stage) prepareLastCalls() {
	s.succeed(s.fromProgram(order{Do: "request", Peer: "self", Port: requestPort, Data: act{Do: "reply"}.String()}))
	s.expect(s.fromProgram(order{Do: "request", Peer: "self", Port: sendPort}), result{Code: "EMODE", NotRun: true})
	s.prepare(order{Do: "request", Peer: "self", Port: requestPort, Data: act{Do: "note", Text: "once"}.String()})
	s.prepare(order{Do: "send", Peer: "self", Port: sendPort, Data: act{Do: "note", Text: "never"}.String()})
}

// expectRepeated starts the next node, at which a prepared call for each note must succeed. No handler may note anything else.
func (s *stage) expectRepeated(notes ...string) {
	s.startNode("pki/program")
	for _, note := range notes {
		s.await(s.program, "it has noted "+note, func() bool { return s.program.notes.remove(note + "\n") })
	}
	for range notes {
		s.succeed(s.preparedResult())
	}
	s.awaitReturn()
	s.checkBothDirections()
}

// holdStop begins an orderly stop of the node, and returns when that refuses calls to the program. The node then waits for
// a frozen member to confirm a message. release returns when the node has exited.
func (s *stage) holdStop() (release func()) {
	command, env := s.command(inGo)
	other := s.launch("other", append(command, "other", string(s.config("pki/other"))), env)
	s.expectNotes(other, "ready")
	message := order{Do: "send", Peer: "other", Port: sendPort, Data: act{Do: "nothing"}.String()}
	s.await(other, "the program can send to it", func() bool { return s.fromProgram(message).Code == "" })
	s.freeze(other)
	s.succeed(s.fromProgram(message))
	s.signal(s.node, syscall.SIGTERM)
	s.await(s.node, "it refuses calls", func() bool {
		probe := s.launch("probe", []string{s.kith, "--node", s.socket, "call", "self", "2", act{Do: "reply"}.String()}, nil)
		return s.exitCode(probe) != 0
	})
	return func() {
		s.signal(other, syscall.SIGCONT)
		s.exitCode(s.node)
	}
}

// crashNode kills the node, and returns when the program has noticed that: it cancels its handlers.
func (s *stage) crashNode() {
	wait := inBackground(s.fromPeer, order{Do: "request", Port: requestPort, Data: act{Do: "wait"}.String()})
	s.expectNotes(s.program, "waiting")
	s.stopNode(syscall.SIGKILL)
	s.await(s.program, "its handler is cancelled", func() bool { return s.program.notes.remove("cancelled\n") })
	if r := wait(); r.Code == "" || r.NotRun {
		s.Errorf("the request to the program has the result %v, want the failure of a call that has run", r)
	}
}

// awaitReturn returns the member of the current node when the peer knows all its ports.
func (s *stage) awaitReturn() (self gossip.Member) {
	s.Helper()
	s.await(s.program, "the peer knows its ports", func() bool {
		return slices.ContainsFunc(s.driver.node.Members(), func(m gossip.Member) bool {
			self = m
			return m.Name == "program" && m.Generation == s.generation && m.State == gossip.Alive && len(m.Ports) == int(streamPort)
		})
	})
	return self
}

// checkBothDirections uses a port of each mode of the peer and of the program.
func (s *stage) checkBothDirections() {
	s.Helper()
	s.checkRecovery(s.peer)
	for _, o := range []order{{Do: "request", Port: requestPort}, {Do: "send", Port: sendPort}, {Do: "send", Port: unreliablePort}} {
		o.Data = act{Do: "note", Text: o.Do}.String()
		s.succeed(s.fromPeer(o))
		s.expectNotes(s.program, o.Do)
	}
	s.succeed(s.fromPeer(order{Do: "flush"}))
	s.succeed(s.fromPeer(order{Do: "upload", How: "end", Port: streamPort, Data: act{Do: "read"}.String()}))
	s.expectNotes(s.program, "half complete")
}

// prepare gives the program an order for the time in which the peer cannot reach it.
func (s *stage) prepare(o order) {
	s.Helper()
	s.succeed(s.fromProgram(order{Do: "prepare", Data: string(encode(o.withDefaults("peer")))}))
}

func (s *stage) beginPrepared() {
	s.Helper()
	s.signal(s.program, syscall.SIGUSR2)
	s.expectNotes(s.program, "begun")
}

func (s *stage) preparedResult() (r result) {
	s.Helper()
	note := s.takeNotes(s.program, 1)[0]
	if err := json.Unmarshal([]byte(note), &r); err != nil {
		s.Fatalf("the note %q is no result: %v", note, err)
	}
	return r
}

func (s *stage) expectEnd(note string, code int) {
	s.Helper()
	if got := s.exitCode(s.program); got != code || !strings.Contains(s.program.notes.unread(), note+"\n") {
		s.Errorf("the program has exited with %d and the notes %q, want %d and %q", got, s.program.notes.unread(), code, note)
	}
}

// remove takes the first such text out of the unread part, and reports whether there was one.
func (t *transcript) remove(text string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := strings.Index(string(t.text[t.read:]), text)
	if at >= 0 {
		t.text = slices.Delete(t.text, t.read+at, t.read+at+len(text))
	}
	return at >= 0
}
