//go:build unix

package contract

import (
	"slices"
	"strings"
	"time"

	"kith/port"
)

var calls = []situation{
	{promise: "A request gets its reply or the handler's error", run: func(s *stage) {
		s.expect(s.request(act{Do: "reply", Text: "hello"}), result{Data: "hello"})
		s.expect(s.request(act{Do: "expected", Text: "no such user"}), result{Code: "EHANDLER", AppCode: 404, HandlerMessage: "no such user"})
		s.expect(s.request(act{Do: "refuse"}), result{Code: "EBUSY", NotRun: true})
		s.expect(s.request(act{Do: "bug", Text: "planned"}), handlerFailed)
	}},
	{promise: "A call that finds no port has not run", run: func(s *stage) {
		for _, do := range []string{"request", "send", "upload"} {
			s.expect(s.fromProgram(order{Do: do, Port: 99}), result{Code: "ENOPORT", NotRun: true})
		}
	}},
	{promise: "A call waits for an unknown member only until its timeout, and has not run", run: func(s *stage) {
		for _, do := range []string{"request", "upload"} {
			s.expect(s.fromProgram(order{Do: do, Peer: "nobody", Port: requestPort, Timeout: 50}), result{Code: "ENOMEMBER", NotRun: true})
		}
	}},
	{promise: "A call in the wrong mode has not run", run: func(s *stage) {
		for do, number := range map[string]uint16{"request": sendPort, "send": requestPort, "upload": requestPort} {
			s.expect(s.fromProgram(order{Do: do, Port: number}), result{Code: "EMODE", NotRun: true})
		}
	}},
	{promise: "A request ends at its timeout, which cancels its handler", run: func(s *stage) {
		// On a busy machine, the time can be up before the request has reached the handler.
		for timeout := 100; ; timeout *= 2 {
			r := s.fromProgram(order{Do: "request", Port: requestPort, Data: act{Do: "wait"}.String(), Timeout: timeout})
			if r.Code != "ETIMEDOUT" {
				s.Fatalf("got %v, want ETIMEDOUT", r)
			}
			if s.peer.notes.unread() != "" {
				s.expect(r, result{Code: "ETIMEDOUT"})
				break
			}
		}
		s.await(s.peer, "all handlers are cancelled", s.peer.allCancelled)
		s.peer.notes.skip(len(s.peer.notes.unread()))
	}},
	{
		promise: "A caller can cancel a request",
		run: func(s *stage) {
			wait := inBackground(s.fromProgram, order{Do: "request", Port: requestPort, Data: act{Do: "wait"}.String()})
			s.expectNotes(s.peer, "waiting")
			s.succeed(s.fromProgram(order{Do: "cancel"}))
			s.expect(wait(), result{Code: "cancelled"})
			s.expectNotes(s.peer, "cancelled")
		},
	},
	{promise: "One-way messages arrive in the order of their calls", run: func(s *stage) {
		for _, how := range []string{"", "service", "all"} {
			s.succeed(s.fromProgram(order{Do: "send", How: how, Port: sendPort, Data: numbered, Count: 300}))
			s.expectNotes(s.peer, numbers(300)...)
		}
		s.succeed(s.fromProgram(order{Do: "flush"}))
	}},
	{promise: "One-way messages that wait for room keep their order", run: func(s *stage) {
		for _, how := range []string{"", "service", "all"} {
			s.succeed(s.fromProgram(order{Do: "send", How: how, Port: sendPort, Data: numbered, Count: 100, Size: 70_000}))
			s.expectNotes(s.peer, numbers(100)...)
		}
	}},
	{promise: "More one-way messages than a node holds wait for a slow handler", run: expectBurst(20_000, 1000)},
	{
		promise: "Requests and one-way messages can have a [header](../TRACING.md)",
		run: func(s *stage) {
			for _, o := range slices.Repeat(callsWithHeader, 2) { // the second message need not wait for a stream
				s.succeed(s.fromProgram(o))
				s.succeed(s.fromPeer(o))
				limited := map[string]string{"request": "true", "send": "false"}[o.Do]
				s.expectNotes(s.peer, "program [t1] "+limited)
				s.expectNotes(s.program, "peer [t1] "+limited)
			}
			for _, o := range callsWithHeader {
				o.Header = map[string]string{"tenant": "line\nbreak"}
				s.expect(s.fromProgram(o), invalid)
			}
		},
	},
	{promise: "A message above its limit fails its own call", run: func(s *stage) {
		tooLarge, note := result{Code: "EMSGSIZE", NotRun: true}, act{Do: "note", Text: "fits"}.String()
		s.expect(s.fromProgram(order{Do: "request", Port: requestPort, Size: maxMessage + 1}), tooLarge)
		s.expect(s.fromProgram(order{Do: "send", Port: sendPort, Size: maxMessage + 1}), tooLarge)
		s.expect(s.fromProgram(order{Do: "send", Port: unreliablePort, Size: port.MaxUnreliable + 1}), tooLarge)
		s.expect(s.fromProgram(order{Do: "publish", Key: "news", Size: 1<<20 + 1}), tooLarge)
		s.succeed(s.fromProgram(order{Do: "send", Port: unreliablePort, Data: note, Size: port.MaxUnreliable}))
		s.succeed(s.fromProgram(order{Do: "send", Port: sendPort, Data: note}))
		s.succeed(s.fromProgram(order{Do: "flush"}))
		s.expectNotes(s.peer, "fits", "fits")
	}},
}

var slowCalls = []situation{
	{promise: "More bytes of one-way messages than a node holds wait for a slow handler", run: expectBurst(80, 1<<20)},
}

// expectBurst returns a check of concurrent sends. A node holds 16,384 messages of a program, and 64 MiB.
func expectBurst(count, size int) func(*stage) {
	return func(s *stage) {
		s.blockHandler("")
		wait := inBackground(s.fromProgram, order{Do: "send", Port: sendPort, Data: numbered, Count: count, Size: size})
		time.Sleep(time.Second)
		s.succeed(s.fromProgram(order{Do: "set", Key: "burst"})) // its answer follows the sends that have begun
		s.succeed(s.fromPeer(order{Do: "release"}))
		s.succeed(wait())
		s.expectNotes(s.peer, append([]string{"released"}, numbers(count)...)...)
	}
}

var callsWithHeader = []order{
	{Do: "request", Port: requestPort, Data: describe, Header: tenant},
	{Do: "send", Port: sendPort, Data: describe, Header: tenant},
	{Do: "send", How: "service", Port: sendPort, Data: describe, Header: tenant},
	{Do: "send", How: "all", Port: sendPort, Data: describe, Header: tenant},
}

var (
	describe = act{Do: "describe"}.String()
	tenant   = map[string]string{"tenant": "t1"}
)

// request makes the program send a request to the peer.
func (s *stage) request(a act) result {
	return s.fromProgram(order{Do: "request", Port: requestPort, Data: a.String()})
}

func (m *member) allCancelled() bool {
	notes := m.notes.unread()
	return strings.Count(notes, "waiting") == strings.Count(notes, "cancelled")
}
