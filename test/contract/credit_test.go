//go:build unix

package contract

import (
	"strings"
	"syscall"
	"time"
)

// In these situations, the peer's handler waits until the program's node has stopped. So a message arrives only if its
// stream really had room for it.
var credit = []situation{
	{
		promise: "A send that has resolved survives the death of its program",
		run: func(s *stage) {
			// So many streams make the receiver recall the windows of the idle ones for a busy one.
			const streams = 40
			s.openPorts(streams)
			s.succeed(s.fromProgram(order{Do: "send", Port: sendPort, Data: act{Do: "nothing"}.String()}))
			for number := range uint16(streams) {
				s.succeed(s.fromProgram(order{Do: "send", Port: firstExtraPort + number}))
			}
			for range 30 {
				s.succeed(s.fromProgram(order{Do: "send", Port: firstExtraPort, Size: 60_000}))
				time.Sleep(100 * time.Millisecond)
			}
			s.blockHandler("")
			s.fillStream(order{Count: 20, Size: 20_000})
			s.checkArrivalAfterKill(0)
		},
		except: diesWithNode,
	},
	{
		promise: "Such a send also survives beside `sendAll` to the same service",
		run: func(s *stage) {
			s.succeed(s.fromProgram(order{Do: "send", How: "all", Port: sendPort, Data: act{Do: "nothing"}.String()}))
			s.blockHandler("service")
			s.succeed(s.fromProgram(order{Do: "send", How: "service", Port: sendPort, Data: numbered, Count: 10, Size: 20_000}))
			s.fillStream(order{How: "all", Count: 10, Size: 20_000})
			s.checkArrivalAfterKill(10)
		},
		except: diesWithNode,
	},
}

var diesWithNode = []exception{{inGo | kithRun, "the node dies with the program, so only a flush makes that certain", nil}}

func (s *stage) blockHandler(how string) {
	s.succeed(s.fromProgram(order{Do: "send", How: how, Port: sendPort, Data: act{Do: "wait"}.String()}))
	s.expectNotes(s.peer, "waiting")
}

// fillStream makes the program await numbered sends, and returns when they no longer advance.
func (s *stage) fillStream(o order) (wait func() result) {
	o.Do, o.Port, o.Data = "send each", sendPort, numbered
	wait = inBackground(s.fromProgram, o)
	s.await(s.program, "a send has resolved", func() bool { return s.program.notes.unread() != "" })
	for before := ""; before != s.program.notes.unread(); time.Sleep(300 * time.Millisecond) {
		before = s.program.notes.unread()
	}
	return wait
}

// checkArrivalAfterKill expects a number of earlier messages, and then those that have resolved in fillStream.
func (s *stage) checkArrivalAfterKill(earlier int) {
	s.signal(s.program, syscall.SIGKILL)
	s.exitCode(s.program)
	resolved := strings.Fields(s.program.notes.unread())
	s.succeed(s.fromPeer(order{Do: "release"}))
	s.expectNotes(s.peer, "released")
	s.expectNotes(s.peer, append(numbers(earlier), resolved...)...)
}
