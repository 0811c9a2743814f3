package oneway

import "context"

// A Room says which messages a sender can send without waiting for their receiver. The zero Room, that of a sender
// without an open stream, takes none.
type Room struct {
	Bytes      int // of all messages together, each counted with Overhead
	MaxMessage int
	Stream     Stream // whose end changes the Room; nil if there is none to watch
}

// MaxPromise limits the part of a Room that a program may be promised. It is the first window of a stream, and about
// the buffer of a Unix socket.
const MaxPromise = 256 << 10

// Overhead is added to the size of each message in a Room. It is more than a stream charges.
const Overhead = 128

// A Stream is an open stream to a port. Its values are comparable.
type Stream interface {
	// AwaitEnd returns when the stream takes no more messages, or ctx is cancelled.
	AwaitEnd(ctx context.Context)
}

// Shared returns the room for messages that may go to either receiver.
func (r Room) Shared(other Room) Room {
	return Room{min(r.Bytes, other.Bytes), min(r.MaxMessage, other.MaxMessage), r.Stream}
}
