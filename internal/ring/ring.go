// Package ring has a first-in, first-out queue that reuses its memory.
package ring

// A Queue has no limit, so its user must set one. The zero Queue is empty. It is not safe for concurrent use.
type Queue[T any] struct {
	items []T // the length is a power of two
	head  int
	count int
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return q.count }

// Cap returns the number of items for which the queue has memory.
func (q *Queue[T]) Cap() int { return len(q.items) }

// Push adds an item at the end.
func (q *Queue[T]) Push(v T) {
	if q.count == len(q.items) {
		q.grow()
	}
	q.items[(q.head+q.count)&(len(q.items)-1)] = v
	q.count++
}

// PushFront adds an item at the beginning.
func (q *Queue[T]) PushFront(v T) {
	if q.count == len(q.items) {
		q.grow()
	}
	q.head = (q.head - 1) & (len(q.items) - 1)
	q.items[q.head] = v
	q.count++
}

func (q *Queue[T]) grow() {
	items := make([]T, max(8, 2*len(q.items)))
	n := copy(items, q.items[q.head:])
	copy(items[n:], q.items[:q.head])
	q.items, q.head = items, 0
}

// First returns the first item. The queue must not be empty.
func (q *Queue[T]) First() T { return q.items[q.head] }

// Pop removes and returns the first item. The queue must not be empty.
func (q *Queue[T]) Pop() T {
	v := q.items[q.head]
	var zero T
	q.items[q.head] = zero
	q.head = (q.head + 1) & (len(q.items) - 1)
	q.count--
	return v
}
