//go:build unix

package contract

var streams = []situation{
	{promise: "An upload with pipeline is complete", run: func(s *stage) {
		s.expectScene("pipe", "")
		s.expectNotes(s.peer, "half complete")
	}},
	{promise: "A failure of the source resets the connection", run: func(s *stage) {
		s.expectScene("failing source", "planned")
		s.expectNotes(s.peer, "reset")
	}},
	{promise: "A block that disposes of a connection resets an unfinished stream, also after the peer's unread end", run: func(s *stage) {
		s.expectScene("unfinished stream", "")
		s.expectNotes(s.peer, "reset")
	}},
	{promise: "The writes of a stream and its connection keep their order, and closing it sends them", run: func(s *stage) {
		for _, how := range []string{"mixed writes and end", "mixed writes and close"} {
			s.expectScene(how, "")
			s.expectNotes(s.peer, "abcde complete")
		}
	}},
	{promise: "A stream carries data in both directions", run: scene("echo", "3000000 true")},
	{promise: "A stream can be written after it was read to its end", run: scene("reply", "got 200000")},
	{promise: "The writes of a stream arrive although its handler returns", run: scene("returning handler", "1000000")},
	{promise: "A failure of the destination resets the connection", run: scene("failing destination", "ECONNRESET")},
	{promise: "A reset fails a pipeline whose source is idle, and later calls", run: scene("idle source", "ECONNRESET,ECONNRESET,ECONNRESET")},
	{promise: "A handler that resets its connection and returns has reset it", run: scene("resetting handler", times(20, "ECONNRESET"))},
	{promise: "A stream delivers what has arrived before a reset", run: scene("data before a reset", "half ECONNRESET")},
	{promise: "Piping into a connection fails at once, and names its stream", run: scene("no stream", "true,true")},
	{promise: "A connection can be the source of a pipeline", run: scene("source", "hello")},
}
