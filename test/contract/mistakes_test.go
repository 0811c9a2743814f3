//go:build unix

package contract

import (
	"fmt"
	"strings"
)

var mistakes = []situation{
	{
		promise: "An unknown option, or an argument of the wrong type, fails its call with a code",
		run:     func(s *stage) { s.expectMistakes(invalid, wrongForms...) },
		except: []exception{
			{inGo, "it does not compile", nil},
			{python, "it raises `TypeError`", func(s *stage) { s.expectMistakes(result{Code: "TypeError"}, wrongForms...) }},
		},
	},
	{promise: "An invalid value fails its call with a code", run: func(s *stage) {
		s.expect(s.fromProgram(order{Do: "publish", Key: "a..*"}), invalid)
		s.expectMistakes(result{Code: "EADDRINUSE"}, "port in use")
		s.expectMistakes(invalid, "unknown mode")
	}},
	{
		promise: "A negative timeout or a port above 65535 fails its call with a code",
		run:     func(s *stage) { s.expectMistakes(invalid, "negative timeout", "port 70000") },
		except:  []exception{{inGo, "timeouts are contexts, and ports have 16 bits", nil}},
	},
	{promise: "Metadata above any limit fails its call with a code", run: func(s *stage) {
		set := func(key string, size int) result { return s.fromProgram(order{Do: "set", Key: key, Size: size}) }
		for _, key := range []string{"", strings.Repeat("k", 65), strings.Repeat("é", 33)} {
			s.expect(set(key, 1), invalid)
		}
		s.expect(set("large", 1025), invalid)
		for n := range 8 { // exactly 8 KiB
			s.succeed(set(fmt.Sprint(n), 1023))
		}
		s.expect(set("7", 1024), invalid)
		s.expect(set("8", 0), invalid)
		for n := range 256 { // the first keys make room
			s.succeed(set(fmt.Sprint(n), 1))
		}
		s.expect(set("256", 1), invalid)
		s.succeed(set("255", 2))
	}},
	{
		promise: "Concurrent tasks can share a node",
		run: func(s *stage) {
			var waits []func() result
			for range 20 {
				waits = append(waits, inBackground(s.fromProgram, order{Do: "request", Port: requestPort, Data: act{Do: "reply"}.String()}))
			}
			for _, wait := range waits {
				s.succeed(wait())
			}
		},
		except: []exception{{python, "a call from [another event loop](../PYTHON.md#calls-from-synchronous-code) fails with `EINVAL`", func(s *stage) {
			for _, how := range []string{"request from a thread", "send from a thread", "close from a thread"} {
				r := s.fromProgram(order{Do: "mistake", How: how})
				s.expect(r, invalid)
				if !strings.Contains(r.Message, "run_coroutine_threadsafe") {
					s.Errorf("%s: the error %q does not name the remedy", how, r.Message)
				}
			}
		}}},
	},
	{promise: "A mistake affects no later call", run: func(s *stage) {
		s.succeed(s.fromProgram(order{Do: "send", Port: sendPort, Data: numbered}))
		s.succeed(s.fromProgram(order{Do: "close"}))
		s.expectNotes(s.peer, "0")
		s.expectNotes(s.program, "closed")
		if code := s.exitCode(s.program); code != 0 {
			s.Errorf("the exit code is %d, want 0", code)
		}
	}},
}

var invalid = result{Code: "EINVAL"}

var wrongForms = []string{
	"option of send", "option of a service", "option of sendAll", "option of publish", "option of dial", "option of flush",
	"option of subscribe", "option of a port", "type of the options", "type of a signal", "type of data", "type of a handler",
	"type of a service", "type of a listener",
}

func (s *stage) expectMistakes(want result, names ...string) {
	s.Helper()
	for _, how := range names {
		if got := s.fromProgram(order{Do: "mistake", How: how}); got.Code != want.Code {
			s.Errorf("%s: got %v, want the code %s", how, got, want.Code)
		}
	}
}
