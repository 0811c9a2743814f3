//go:build unix

package contract

import (
	"fmt"
	"strings"
	"syscall"
	"time"
)

// In these situations, the program calls a third member, whose process the test stops.
var faults = []situation{
	{promise: "A send that has resolved survives an outage", run: func(s *stage) {
		other := s.start("other", inGo)
		sent := s.sendDuring(20*time.Millisecond, func() {
			s.signal(other, syscall.SIGSTOP)
			time.Sleep(25 * time.Second) // the session ends after 7 s
			s.signal(other, syscall.SIGCONT)
		})
		s.expectNotes(other, numbers(sent)...)
		s.checkRecovery(other)
	}},
	{promise: "A send that has resolved survives an orderly restart of its receiver", run: func(s *stage) {
		other := s.start("other", inGo)
		var handled []string
		sent := s.sendDuring(0, func() {
			for range 4 {
				s.await(other, "it gets messages", func() bool { return other.notes.unread() != "" })
				s.await(other, "it has the order to close", func() bool { return !s.tell(other, order{Do: "close"}).NotRun })
				s.exitCode(other)
				notes, ok := strings.CutSuffix(other.notes.unread(), "closed\n")
				if !ok {
					s.Fatal("the receiver's stop has failed")
				}
				handled = append(handled, strings.Fields(notes)...)
				other = s.start("other", inGo)
			}
		})
		for n, note := range append(handled, s.takeNotes(other, max(sent-len(handled), 0))...) {
			if note != fmt.Sprint(n) {
				s.Fatalf("message %s was handled in the place of %d", note, n)
			}
		}
		s.checkRecovery(other)
	}},
	{promise: "The messages that a crashed receiver has not confirmed are reported once", run: func(s *stage) {
		other := s.start("other", inGo)
		s.checkRecovery(other)
		s.signal(other, syscall.SIGSTOP)
		s.succeed(s.fromProgram(order{Do: "send", Peer: "other", Port: sendPort, Data: numbered, Count: 5}))
		s.signal(other, syscall.SIGKILL)
		s.exitCode(other)
		other = s.start("other", inGo)
		r := s.fromProgram(order{Do: "flush"})
		if r.Code != "" && r.Code != "EUNCONFIRMED" {
			s.Fatalf("flush has the result %v, want EUNCONFIRMED", r)
		}
		// A message that still waited in the sender's node reaches the new process instead.
		s.expectNotes(other, numbers(5)[min(r.Unconfirmed, 5):]...)
		s.succeed(s.fromProgram(order{Do: "flush"}))
		s.checkRecovery(other)
	}},
}

// sendDuring makes the program send numbered messages, and repeat those that fail, until disturb has returned. It returns
// their number when all have arrived.
func (s *stage) sendDuring(pause time.Duration, disturb func()) (sent int) {
	send := func() result {
		r := s.fromProgram(order{Do: "send", Peer: "other", Port: sendPort, Data: act{Do: "note", Text: fmt.Sprint(sent)}.String()})
		if r.Code == "" {
			sent++
		}
		return r
	}
	s.succeed(send())
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			if r := send(); r.Unconfirmed > 0 || (r.Code != "" && !r.NotRun) {
				s.Errorf("send %d has the result %v, want a success or a message that was not sent", sent, r)
				return
			}
			select {
			case <-stop:
				return
			case <-time.After(pause):
			}
		}
	}()
	func() {
		defer func() {
			close(stop)
			<-stopped
		}()
		disturb()
	}()
	s.succeed(s.fromProgram(order{Do: "flush"}))
	return sent
}

// checkRecovery requires that the program reaches a member in all modes, without another client.
func (s *stage) checkRecovery(m *member) {
	s.Helper()
	repeat := func(o order) {
		var r result
		o.Peer = m.name
		s.await(s.program, "its call has run", func() bool {
			r = s.fromProgram(o)
			return !r.NotRun
		})
		s.succeed(r)
	}
	for _, o := range []order{{Do: "request", Port: requestPort}, {Do: "send", Port: sendPort}} {
		o.Data = act{Do: "note", Text: o.Do}.String()
		repeat(o)
		s.expectNotes(m, o.Do)
	}
	repeat(order{Do: "upload", How: "end", Port: streamPort, Data: act{Do: "read"}.String()})
	s.expectNotes(m, "half complete")
	repeat(order{Do: "send", Port: unreliablePort, Data: act{Do: "note", Text: "unreliable"}.String()})
	s.expectNotes(m, "unreliable")
	repeat(order{Do: "flush"})
}
