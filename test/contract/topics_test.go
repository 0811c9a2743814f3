//go:build unix

package contract

import (
	"strings"
	"time"
)

var topics = []situation{
	{promise: "A subscription yields the messages of its pattern in order, until it is closed", run: func(s *stage) {
		s.succeed(s.fromProgram(order{Do: "subscribe", Key: "news.*"}))
		s.checkPublications(s.fromPeer, s.program, "peer")
		s.succeed(s.fromProgram(order{Do: "unsubscribe"}))
		s.expectNotes(s.program, "ended")
	}},
	{promise: "Publications arrive in the order of their calls", run: func(s *stage) {
		s.succeed(s.fromPeer(order{Do: "subscribe", Key: "news.*"}))
		s.checkPublications(s.fromProgram, s.peer, "program")
	}},
	{promise: "An invalid pattern fails its subscription with a code", run: func(s *stage) {
		for _, pattern := range []string{"", "news.>", "*.news"} {
			s.expect(s.fromProgram(order{Do: "subscribe", Key: pattern}), invalid)
		}
	}},
}

// checkPublications needs a subscription to news.*.
func (s *stage) checkPublications(publisher func(order) result, subscriber *member, name string) {
	s.awaitSubscriber(publisher, subscriber)
	var want []string
	for _, n := range numbers(50) {
		s.succeed(publisher(order{Do: "publish", Key: "other", Data: n}))
		s.succeed(publisher(order{Do: "publish", Key: "news.a", Data: n}))
		want = append(want, "news.a "+name+" "+n)
	}
	s.expectNotes(subscriber, want...)
}

// awaitSubscriber returns when a publisher has learned of a subscription to news.*.
func (s *stage) awaitSubscriber(publisher func(order) result, subscriber *member) {
	s.await(subscriber, "it gets publications", func() bool {
		s.succeed(publisher(order{Do: "publish", Key: "news.a", Data: "probe"}))
		time.Sleep(20 * time.Millisecond)
		return strings.Contains(subscriber.notes.unread(), "probe")
	})
	s.succeed(publisher(order{Do: "publish", Key: "news.a", Data: "last"}))
	for !strings.HasSuffix(s.takeNotes(subscriber, 1)[0], "last") {
	}
}
