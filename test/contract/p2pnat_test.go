//go:build unix

package contract

import "strings"

// p2pnatCalls are about forms of calls that only P2PNat has, and about the differences between its runtimes.
var p2pnatCalls = []situation{
	{promise: "Each kind of request takes a header and a signal, which reach the handler", run: scene("request options", times(5, "t1 why"))},
	{promise: "Each kind of request takes a timeout, as a number or an option", run: scene("request timeouts", times(10, "ERR_TIMEOUT"))},
	{promise: "A call whose signal is aborted does not begin", run: scene("aborted before", times(10, "why")+" 0")},
	{promise: "A signal ends the wait of connect", run: scene("connect", "why")},
	{promise: "A message that waits for room ends at its timeout or signal, and is not sent", run: scene("no room", times(3, "ERR_TIMEOUT why 0"))},
	{promise: "An invalid header fails its call", run: scene("invalid headers", times(8, "ERR_INVALID_ARG_VALUE"))},
	{promise: "A handler can keep its header, and its reply aborts no signal", run: scene("kept reply", `{"a":"","b":"x y"} {} false`)},
	{
		promise: "Requests of P2PNat wait if more than 64 MiB of them are unsent",
		run:     scene("large requests", "ok"),
		except:  []exception{{nodeP2PNat, "they fail with `ERR_BUSY`", scene("large requests", "ok,ERR_BUSY")}},
	},
	{
		promise: "`stop_port` in the main script closes a port that an `openPid` handler has opened",
		run:     scene("stop a port of a pid", "true"),
		except:  []exception{{nodeP2PNat, "it resolves to `false`", scene("stop a port of a pid", "false")}},
	},
}

var unhandledSends = []situation{
	{
		promise: "If P2PNat's promise of a send or write is ignored, its failure is printed after `Not sent:`",
		run: func(s *stage) {
			s.expectNotSent("ignored failures", 3)
			s.expectScene("ignored mistakes", "0")
			s.awaitNotSent(3)
		},
		except: []exception{{kithRun, "an invalid argument, or a call after `close`, is an unhandled rejection", func(s *stage) {
			s.expectNotSent("ignored failures", 3)
			s.expectScene("ignored mistakes", "3")
		}}},
	},
	{
		promise: "If that promise is awaited, but its failure is not caught, that is an unhandled rejection",
		run: func(s *stage) {
			s.fromProgram(order{Do: "scene", How: "uncaught failure"}) // it may not reply
			if code := s.exitCode(s.program); code != 1 {
				s.Errorf("the exit code is %d, want 1", code)
			}
			s.expectLog("ERR_TOO_LARGE")
		},
		except: []exception{{kithRun, "it is printed after `Not sent:`", func(s *stage) { s.expectNotSent("uncaught failure", 1) }}},
	},
}

// scene returns a check of the result of a function in testdata/scenes.js.
func scene(name, want string) func(*stage) {
	return func(s *stage) { s.expectScene(name, want) }
}

func (s *stage) expectScene(name, want string) {
	s.Helper()
	s.expect(s.fromProgram(order{Do: "scene", How: name}), result{Data: want})
}

// expectNotSent expects this number of lines from a scene, and a program that continues.
func (s *stage) expectNotSent(name string, lines int) {
	s.Helper()
	s.expectScene(name, "")
	s.awaitNotSent(lines)
	s.checkPortWorks(sendPort)
}

func (s *stage) awaitNotSent(lines int) {
	s.Helper()
	s.await(s.program, "it has printed its failures", func() bool { return strings.Count(s.program.log.unread(), "Not sent: ") == lines })
	s.expectLog()
}

func times(n int, text string) string { return strings.Repeat(text+",", n-1) + text }
