//go:build unix

package contract

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

var isolation = []situation{
	{
		promise: "A handler inherits no context variable, neither from the code that opened the node nor from another call",
		run: func(s *stage) {
			look := act{Do: "context"}
			for range 2 {
				s.succeed(s.ask(look))
				for _, number := range []uint16{sendPort, unreliablePort} {
					s.succeed(s.fromPeer(order{Do: "send", Port: number, Data: look.String(), Count: 3}))
				}
				_, err := io.ReadAll(s.dial(look))
				check(s.T, err)
				s.expectNotes(s.program, strings.Fields(strings.Repeat("empty ", 8))...)
			}
		},
		except: []exception{{inGo | kithRun, "there are no such variables", nil}},
	},
	{
		promise: "A listener for the events of members inherits no context variable",
		run: func(s *stage) {
			s.succeed(s.fromProgram(order{Do: "watch"}))
			s.succeed(s.fromPeer(order{Do: "set", Key: "mood", Data: "fine"}))
			s.expectNotes(s.program, "empty")
		},
		except: []exception{{inGo | kithRun, "there are no such variables", nil}, {python, "the program's own task reads the events", nil}},
	},
	{promise: "The memory of a message has no data of other calls", run: func(s *stage) {
		// Messages share memory only if they arrive together, which a burst makes all but certain.
		for range 5 {
			var waits []func() result
			for n := range 40 {
				data := act{Do: "memory", Text: fmt.Sprint(n)}.String()
				waits = append(waits, inBackground(s.fromPeer, order{Do: "request", Port: requestPort, Data: data}))
			}
			for n, wait := range waits {
				if r := wait(); r.Code != "EHANDLER" && (r.Code != "" || strings.Count(r.Data, "memory") != 1) {
					s.Fatalf("request %d has the result %v, want a failure or only its own data", n, r)
				}
			}
			s.takeNotes(s.program, len(waits))
		}
	}},
	{promise: "The memory of a long message has nothing but its data", run: func(s *stage) {
		// It needs several reads, and so gets memory of its own, in which the node's frame may precede it.
		data := act{Do: "memory", Text: "1"}.String()
		r := s.fromPeer(order{Do: "request", Port: requestPort, Data: data, Size: 1 << 20})
		if got := strings.TrimRight(r.Data, " \x00"); r.Code != "EHANDLER" && (r.Code != "" || got != data) {
			s.Errorf("the request has the code %q and the reply %.200q, want a failure or only its own data", r.Code, got)
		}
		s.expectNotes(s.program, "1")
	}},
	{promise: "A handler that destroys the memory of its message loses no other message", run: func(s *stage) {
		s.succeed(s.fromPeer(order{Do: "send", Port: sendPort, Data: act{Do: "destroy", Text: "#"}.String(), Count: 300}))
		s.expectNotes(s.program, numbers(300)...)
	}},
	{promise: "A reader that destroys the memory of a chunk loses no other data", run: func(s *stage) {
		c, data := s.dial(act{Do: "read", Text: "destroy"}), strings.Repeat("x", 1<<20)
		_, err := io.ReadFull(c, make([]byte, 1))
		check(s.T, err)
		_, err = io.WriteString(c, data)
		check(s.T, errors.Join(err, c.CloseWrite()))
		if got := s.takeNotes(s.program, 1)[0]; got != data+" complete" {
			s.Errorf("the program has noted %d bytes that end with %q, want all data", len(got), got[max(len(got)-50, 0):])
		}
	}},
}
