//go:build unix

package contract

import (
	"errors"
	"io"
	"slices"
	"strings"
	"syscall"
)

var stops = []situation{
	{promise: "Closing the node completes the accepted calls and the sends", run: func(s *stage) {
		s.checkOrderlyStop(func() { s.succeed(s.fromProgram(order{Do: "close"})) })
		s.expectNotes(s.program, "closed")
	}},
	{
		promise: "SIGTERM does the same as closing the node",
		run:     func(s *stage) { s.checkOrderlyStop(func() { s.signal(s.program, syscall.SIGTERM) }) },
		except: []exception{{inGo | nodeAPI | python, "the program must handle it, or running calls fail. In Node.js, it is `register` that handles it, for both APIs, unless the program listens for it", func(s *stage) {
			s.checkSuddenStop(func() { s.signal(s.program, syscall.SIGTERM) })
		}}},
	},
	{promise: "A program that exits fails its calls and resets its connections", run: func(s *stage) {
		s.checkSuddenStop(func() { s.fromProgram(order{Do: "exit"}) }) // it does not reply
	}},
	{promise: "A program with an uncaught error resets its connections, and exits with a failure", run: func(s *stage) {
		s.checkSuddenStop(func() { s.fromProgram(order{Do: "crash"}) }) // it may not reply
		if s.exitCode(s.program) == 0 {
			s.Error("the exit code is 0")
		}
	}},
	{promise: "A program that is killed fails its calls and resets its connections", run: func(s *stage) {
		s.checkSuddenStop(func() { s.signal(s.program, syscall.SIGKILL) })
	}},
}

// registeredStops are for the API Node, whose driver otherwise runs without register.
var registeredStops = []situation{
	{promise: "With register, SIGTERM does the same as closing the node", run: func(s *stage) {
		s.checkOrderlyStop(func() { s.signal(s.program, syscall.SIGTERM) })
	}},
}

func (s *stage) signal(m *member, signal syscall.Signal) {
	check(s.T, m.process.Process.Signal(signal))
}

// checkOrderlyStop stops the program while two handlers sleep, one of them with further messages behind it.
func (s *stage) checkOrderlyStop(stop func()) {
	s.succeed(s.fromProgram(order{Do: "send", Port: sendPort, Data: numbered, Count: 100}))
	s.succeed(s.fromPeer(order{Do: "send", Port: sendPort, Data: act{Do: "sleep", Size: 500}.String()}))
	s.succeed(s.fromPeer(order{Do: "send", Port: sendPort, Data: numbered, Count: 100}))
	s.succeed(s.fromPeer(order{Do: "flush"}))
	s.expectNotes(s.program, "sleeping")
	wait := inBackground(s.fromPeer, order{Do: "request", Port: requestPort, Data: act{Do: "sleep", Size: 500}.String()})
	s.await(s.program, "the request has begun", func() bool { return strings.Contains(s.program.notes.unread(), "sleeping") })
	stop()
	s.succeed(wait())
	s.expectNotes(s.peer, numbers(100)...)
	if got := slices.DeleteFunc(s.takeNotes(s.program, 101), func(note string) bool { return note == "sleeping" }); !slices.Equal(got, numbers(100)) {
		s.Errorf("the program has handled %q, want all 100 messages in order", got)
	}
	if code := s.exitCode(s.program); code != 0 {
		s.Errorf("the exit code is %d, want 0", code)
	}
}

// checkSuddenStop stops the program during a request, and while it has dialled one connection and accepted another.
func (s *stage) checkSuddenStop(stop func()) {
	s.succeed(s.fromProgram(order{Do: "upload", How: "hold", Port: streamPort, Data: act{Do: "read"}.String()}))
	wait := inBackground(s.fromPeer, order{Do: "request", Port: requestPort, Data: act{Do: "wait"}.String()})
	s.expectNotes(s.program, "waiting")
	accepted := s.dial(act{Do: "read"})
	_, err := io.ReadFull(accepted, make([]byte, 1))
	check(s.T, err)
	stop()
	s.expectNotes(s.peer, "reset")
	if _, err := io.ReadAll(accepted); !errors.Is(err, syscall.ECONNRESET) {
		s.Errorf("reading from the program ends with %v, want a reset", err)
	}
	if r := wait(); r.Code == "" || r.Code == "ETIMEDOUT" || r.NotRun {
		s.Errorf("the request has the result %v, want the prompt failure of a call that has run", r)
	}
	s.exitCode(s.program)
}
