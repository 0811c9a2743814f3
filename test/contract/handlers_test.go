//go:build unix

package contract

import (
	"fmt"
	"strings"
)

const maxMessage = 16 << 20

var handlers = []situation{
	// This situation needs an empty log.
	{promise: "An expected error keeps its code, and neither it nor the result of a one-way handler is logged", run: func(s *stage) {
		for _, do := range []string{"expected", "group"} {
			s.expect(s.ask(act{Do: do, Text: "no such user"}), result{Code: "EHANDLER", AppCode: 404, HandlerMessage: "no such user"})
		}
		for _, number := range []uint16{sendPort, unreliablePort} {
			s.succeed(s.fromPeer(order{Do: "send", Port: number, Data: act{Do: "one"}.String()}))
			s.checkPortWorks(number)
		}
		s.expectNoLog("no such user", "must be bytes", "want an ArrayBuffer")
	}},
	{promise: "A handler's result is the reply", run: func(s *stage) {
		for _, size := range []int{0, 5, 70_000} {
			s.expect(s.ask(act{Do: "reply", Size: size}), result{Data: strings.Repeat(" ", size)})
		}
	}},
	{
		promise: "A handler that returns nothing sends an empty reply",
		run:     func(s *stage) { s.succeed(s.ask(act{Do: "nothing"})) },
		except: []exception{{p2pnat, "the request fails", func(s *stage) {
			s.expect(s.ask(act{Do: "nothing"}), handlerFailed)
		}}},
	},
	{
		promise: "A reply of the wrong type fails the request, whatever its value",
		run: func(s *stage) {
			s.expect(s.ask(act{Do: "zero"}), handlerFailed)
			s.expect(s.ask(act{Do: "one"}), handlerFailed)
		},
		except: []exception{{inGo, "it does not compile", nil}},
	},
	{promise: "A reply above the limit fails the request", run: func(s *stage) {
		s.expect(s.ask(act{Do: "reply", Size: maxMessage + 1<<20}), result{Code: "EMSGSIZE"})
	}},
	{
		promise: "A handler can [reject a call](../../npm/README.md#errors), which then has not run",
		run:     func(s *stage) { s.expect(s.ask(act{Do: "refuse"}), result{Code: "EBUSY", NotRun: true}) },
		except: []exception{{kithRun, "the caller gets `ERR_HANDLER_FAILED`", func(s *stage) {
			s.expect(s.ask(act{Do: "refuse"}), handlerFailed)
		}}},
	},
	{promise: "A handler that passes on the rejection of its own call has run", run: func(s *stage) {
		s.expect(s.ask(act{Do: "nested"}), handlerFailed)
	}},
	{
		promise: "A bug in a handler fails only its own call, and is logged with its stack",
		run:     func(s *stage) { s.checkBugs(true) },
		except: []exception{{inGo, "only the first panic of each port is a warning, and errors are only counted", func(s *stage) {
			s.checkBugs(false)
		}}},
	},
	{promise: "An error of any length fails only its own request", run: func(s *stage) {
		s.expect(s.ask(act{Do: "bug", Text: "long", Size: maxMessage + 1<<20}), handlerFailed)
		s.checkPortWorks(sendPort)
	}},
	{promise: "A handler that ends without an ordinary error fails its request", run: func(s *stage) {
		s.expect(s.ask(act{Do: "unusual"}), handlerFailed)
	}},
	{promise: "An error without a text does not get its code as one", run: func(s *stage) {
		for _, do := range []string{"bug", "expected"} {
			if r := s.ask(act{Do: do}); r.Code != "EHANDLER" || r.HandlerMessage == r.Code {
				s.Errorf("%s: got %v, want a failure without such a text", do, r)
			}
		}
	}},
	{
		promise: "A handler is cancelled when its caller gives up",
		run: func(s *stage) {
			s.abandonRequest()
			s.expectNotes(s.program, "cancelled")
		},
	},
	{promise: "A handler learns the caller and its deadline", run: func(s *stage) {
		s.succeed(s.ask(act{Do: "describe"}))
		s.succeed(s.fromPeer(order{Do: "send", Port: sendPort, Data: act{Do: "describe"}.String()}))
		s.expectNotes(s.program, "peer [] true", "peer [] false")
	}},
	{promise: "A port handles one message of a client at a time", run: func(s *stage) {
		s.succeed(s.fromPeer(order{Do: "send", Port: sendPort, Data: act{Do: "wait"}.String()}))
		s.succeed(s.fromPeer(order{Do: "send", Port: sendPort, Data: numbered, Count: 100}))
		s.succeed(s.fromPeer(order{Do: "flush"}))
		s.expectNotes(s.program, "waiting")
		s.succeed(s.fromProgram(order{Do: "release"}))
		s.expectNotes(s.program, append([]string{"released"}, numbers(100)...)...)
	}},
}

var handlerFailed = result{Code: "EHANDLER"}

// numbered is the data of messages whose handler notes their numbers.
var numbered = act{Do: "note", Text: "#"}.String()

func numbers(count int) []string {
	all := make([]string, count)
	for i := range all {
		all[i] = fmt.Sprint(i)
	}
	return all
}

// ask sends a request to the program.
func (s *stage) ask(a act) result {
	return s.fromPeer(order{Do: "request", Port: requestPort, Data: a.String()})
}

// checkBugs expects a stack in the log for all bugs, or only for the first of each one-way port. Other situations have caused the
// first of a request.
func (s *stage) checkBugs(all bool) {
	for _, number := range []uint16{requestPort, sendPort, unreliablePort} {
		for i, do := range []string{"bug", "cancelled"} {
			a := act{Do: do, Text: "planned"}
			if number == requestPort {
				s.expect(s.ask(a), handlerFailed)
			} else {
				s.succeed(s.fromPeer(order{Do: "send", Port: number, Data: a.String()}))
				s.checkPortWorks(number)
			}
			if all || (i == 0 && number != requestPort) {
				s.expectLog("misbehave")
			}
		}
	}
}

func (s *stage) checkPortWorks(number uint16) {
	s.Helper()
	s.succeed(s.fromPeer(order{Do: "send", Port: number, Data: act{Do: "note", Text: "works"}.String()}))
	s.expectNotes(s.program, "works")
}

// expectNoLog causes a line in the program's log, and checks that the lines before it lack these texts.
func (s *stage) expectNoLog(texts ...string) {
	s.Helper()
	s.expect(s.ask(act{Do: "bug", Text: "marker"}), handlerFailed)
	s.await(s.program, "it has logged the marker", func() bool { return strings.Contains(s.program.log.unread(), "marker") })
	for _, text := range texts {
		if strings.Contains(s.program.log.unread(), text) {
			s.Errorf("the program has logged %q", text)
		}
	}
	s.expectLog("marker", "misbehave")
}

func (s *stage) abandonRequest() {
	wait := inBackground(s.fromPeer, order{Do: "request", Port: requestPort, Data: act{Do: "wait"}.String()})
	s.expectNotes(s.program, "waiting")
	s.succeed(s.fromPeer(order{Do: "cancel"}))
	s.expect(wait(), result{Code: "cancelled"})
}
