//go:build unix

package contract

import (
	"context"
	"fmt"
	"slices"
	"time"

	"kith/port"
)

var caches = []situation{
	{promise: "Calls to many other ports and services do not change the order of one-way messages", run: func(s *stage) {
		hows := []string{"", "service", "all"}
		s.openPorts(manyPorts)
		for _, how := range hows[:2] { // the last two share their client
			s.succeed(s.fromProgram(order{Do: "send", How: how, Port: sendPort, Data: act{Do: "wait"}.String()}))
			s.expectNotes(s.peer, "waiting")
		}
		s.fillCaches()
		for _, how := range hows {
			s.succeed(s.fromProgram(order{Do: "send", How: how, Port: sendPort, Data: act{Do: "note", Text: "later"}.String()}))
		}
		s.succeed(s.fromProgram(order{Do: "flush"}))
		s.expect(s.request(act{Do: "reply", Text: "x"}), result{Data: "x"}) // gives them the time to overtake
		if notes := s.peer.notes.unread(); notes != "" {
			s.Fatalf("the peer has noted %q while the earlier messages were being handled", notes)
		}
		s.succeed(s.fromPeer(order{Do: "release"}))
		s.succeed(s.fromPeer(order{Do: "release"}))
		s.expectNotesInAnyOrder(s.peer, "released", "released", "later", "later", "later")
	}},
}

var slowCaches = []situation{
	{promise: "A send waits for room also after calls to many other ports", run: func(s *stage) {
		s.openPorts(manyPorts)
		s.succeed(s.fromProgram(order{Do: "send", Port: sendPort, Data: act{Do: "wait"}.String()}))
		s.expectNotes(s.peer, "waiting")
		blocked := s.fillStream(order{Count: 10, Size: 100_000})
		s.fillCaches()
		next := inBackground(s.fromProgram, order{Do: "send", Port: sendPort, Data: act{Do: "note", Text: "next"}.String()})
		time.Sleep(6 * time.Second) // the lookup of a port ends after 5 s
		s.succeed(s.fromPeer(order{Do: "release"}))
		s.succeed(blocked())
		s.succeed(next())
		s.expectNotesInAnyOrder(s.peer, append(numbers(10), "released", "next")...)
	}},
}

const (
	firstExtraPort = 100
	// With three ways to name the peer, manyPorts exceed the 512 clients that Node keeps. They also exceed each cache of services.
	manyPorts = 180
)

// openPorts gives the peer further ports that ignore one-way messages, and returns when the program knows them.
func (s *stage) openPorts(count uint16) {
	ignore := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
	for number := uint16(firstExtraPort); number < firstExtraPort+count; number++ {
		check(s.T, s.driver.node.Handle(number, fmt.Sprint("peer-", number), port.Send, ignore))
	}
	s.await(s.program, "it knows the last port", func() bool {
		return s.fromProgram(order{Do: "send", How: "service", Port: firstExtraPort + count - 1}).Code == ""
	})
}

// fillCaches needs manyPorts.
func (s *stage) fillCaches() {
	self := s.driver.node.ID()
	for number := uint16(firstExtraPort); number < firstExtraPort+manyPorts; number++ {
		for _, peer := range []string{"peer", self.ID.String(), fmt.Sprint(self.ID, "/", self.Generation)} {
			s.succeed(s.fromProgram(order{Do: "send", Peer: peer, Port: number}))
		}
		s.succeed(s.fromProgram(order{Do: "send", How: "all", Port: number}))
	}
}

func (s *stage) expectNotesInAnyOrder(m *member, want ...string) {
	s.Helper()
	got := s.takeNotes(m, len(want))
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		s.Errorf("%s: the notes are %q, want %q in any order", m.name, got, want)
	}
}
