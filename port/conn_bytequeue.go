package port

// A byteQueue holds bytes of a connection in reused buffers. When it is empty, it holds no memory.
type byteQueue struct {
	buffers []*buffer
	begin   int // of the data in the first buffer
	size    int
}

const (
	leastBuffer = 2 << 10
	// tinyBuffer is enough for a key or a greeting, after which many connections are idle.
	tinyBuffer = 64
)

func (q *byteQueue) write(p []byte) {
	if q.size == 0 && len(p) > 0 && len(p) <= tinyBuffer {
		q.buffers = append(q.buffers, &buffer{make([]byte, 0, tinyBuffer), notReused})
	}
	q.size += len(p)
	for len(p) > 0 {
		last := len(q.buffers) - 1
		if last < 0 || len(q.buffers[last].b) == cap(q.buffers[last].b) {
			q.buffers = append(q.buffers, newBuffer(max(len(p), leastBuffer)))
			last++
		}
		to := q.buffers[last]
		n := min(len(p), cap(to.b)-len(to.b))
		to.b = append(to.b, p[:n]...)
		p = p[n:]
	}
}

// piece returns the data in buffer i.
func (q *byteQueue) piece(i int) []byte {
	if i == 0 {
		return q.buffers[0].b[q.begin:]
	}
	return q.buffers[i].b
}

func (q *byteQueue) read(b []byte) (n int) {
	for i := 0; n < len(b) && i < len(q.buffers); i++ {
		n += copy(b[n:], q.piece(i))
	}
	q.discard(n)
	return n
}

// discard removes the first n bytes, which must exist.
func (q *byteQueue) discard(n int) {
	q.size -= n
	q.begin += n
	for len(q.buffers) > 0 && q.begin >= len(q.buffers[0].b) {
		q.begin -= len(q.buffers[0].b)
		q.buffers[0].recycle()
		q.buffers[0] = nil
		q.buffers = q.buffers[1:]
	}
	if q.size == 0 {
		q.buffers = nil
	}
}
