package mtls

import (
	"bytes"
	"sync"
)

// A partialMsg is a long message that is arriving. Its memory grows with the received data, not
// with the size that the peer claims.
type partialMsg struct {
	code        uint64
	parts       [][]byte // the used bytes of chunks; all but the last are full
	size, total int
	held        int // credit not returned yet
}

type chunk = [maxFrame]byte

// chunks are shared by all sessions, so that a message leaves no garbage but itself. A buffer that doubles leaves twice
// as much, and clears all of it.
var chunks = sync.Pool{New: func() any { return new(chunk) }}

func (p *partialMsg) add(b []byte) {
	for len(b) > 0 {
		if p.size%len(chunk{}) == 0 {
			p.parts = append(p.parts, chunks.Get().(*chunk)[:0])
		}
		last := &p.parts[len(p.parts)-1]
		n := min(len(b), cap(*last)-len(*last))
		*last, b = append(*last, b[:n]...), b[n:]
		p.size += n
	}
}

// join returns the message, and releases the chunks.
func (p *partialMsg) join() []byte {
	data := bytes.Join(p.parts, nil)
	for _, part := range p.parts {
		chunks.Put((*chunk)(part[:cap(part)]))
	}
	p.parts = nil
	return data
}
