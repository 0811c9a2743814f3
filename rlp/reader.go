package rlp

import (
	"fmt"
	"math/big"
)

// A Reader reads the values of a byte slice without reflection and without allocating memory:
//
//	r := rlp.NewReader(b)
//	if err := r.List(); err != nil { … }
//	id, err := r.Uint64()
//	for r.More() { … }
//	err = r.ListEnd()
//
// A method that returns an error does not advance the Reader. Without a further value in the open
// list or the input, the error is ErrTooFew. The zero Reader is empty. A Reader is not safe for
// concurrent use.
type Reader struct {
	b    []byte
	next int           // where the next value starts
	end  int           // where the innermost open list ends
	ends [MaxDepth]int // where the list around each open list ends
	open int           // number of open lists
}

// NewReader returns a Reader of the values in b, which it never modifies.
func NewReader(b []byte) *Reader { return &Reader{b: b, end: len(b)} }

// left returns the unread rest of the open list.
func (r *Reader) left() ([]byte, error) {
	if r.next == r.end {
		return nil, ErrTooFew
	}
	return r.b[r.next:r.end], nil
}

// advance continues at rest, a suffix of what left has returned.
func (r *Reader) advance(rest []byte) { r.next = r.end - len(rest) }

// More reports whether there is another value in the open list, or in the input if no list is open.
func (r *Reader) More() bool { return r.next < r.end }

// Kind returns the kind of the next value.
func (r *Reader) Kind() (Kind, error) {
	b, err := r.left()
	if err != nil {
		return 0, err
	}
	kind, _, _, err := head(b)
	return kind, err
}

// List opens the next value, a list, so that its values are read next. It returns ErrTooDeep if
// MaxDepth lists are open.
func (r *Reader) List() error {
	b, err := r.left()
	if err != nil {
		return err
	}
	content, rest, err := SplitList(b)
	if err == nil && r.open == MaxDepth {
		err = ErrTooDeep
	}
	if err != nil {
		return err
	}
	r.ends[r.open] = r.end
	r.open++
	r.advance(rest)
	r.next, r.end = r.next-len(content), r.next
	return nil
}

// ListEnd closes the innermost open list, or returns ErrTooMany if there are unread values; Skip
// skips them.
func (r *Reader) ListEnd() error {
	if r.open == 0 {
		return newError("no list is open")
	}
	if r.More() {
		return ErrTooMany
	}
	r.open--
	r.end = r.ends[r.open]
	return nil
}

// Skip skips the rest of the open list, or of the input if no list is open. Use it for elements
// that later versions of a protocol have added.
func (r *Reader) Skip() { r.next = r.end }

// Uint64 reads an integer.
func (r *Reader) Uint64() (uint64, error) { return r.Uint(1<<64 - 1) }

// Uint reads an integer, or returns ErrOverflow if it exceeds limit, for example math.MaxUint16.
func (r *Reader) Uint(limit uint64) (uint64, error) {
	b, err := r.left()
	if err != nil {
		return 0, err
	}
	x, rest, err := SplitUint(b)
	if err == nil && x > limit {
		err = ErrOverflow
	}
	if err != nil {
		return 0, err
	}
	r.advance(rest)
	return x, nil
}

// Big reads an integer of any size.
func (r *Reader) Big() (*big.Int, error) {
	b, err := r.left()
	if err != nil {
		return nil, err
	}
	content, rest, err := splitInt(b)
	if err != nil {
		return nil, err
	}
	r.advance(rest)
	return new(big.Int).SetBytes(content), nil
}

// Bytes reads a string, which shares memory with the input.
func (r *Reader) Bytes() ([]byte, error) {
	b, err := r.left()
	if err != nil {
		return nil, err
	}
	content, rest, err := SplitString(b)
	if err != nil {
		return nil, err
	}
	r.advance(rest)
	return content, nil
}

// Fill reads a string into dst, or returns ErrLength if it does not have exactly len(dst) bytes.
func (r *Reader) Fill(dst []byte) error {
	b, err := r.left()
	if err != nil {
		return err
	}
	rest, err := fill(dst, b)
	if err != nil {
		return err
	}
	r.advance(rest)
	return nil
}

// Raw reads a value of either kind, which shares memory with the input. It checks only the
// outermost head.
func (r *Reader) Raw() (Raw, error) {
	b, err := r.left()
	if err != nil {
		return nil, err
	}
	_, _, end, err := head(b)
	if err != nil {
		return nil, err
	}
	r.advance(b[end:])
	return Raw(b[:end:end]), nil
}

func fill(dst, b []byte) (rest []byte, err error) {
	content, rest, err := SplitString(b)
	if err == nil && len(content) != len(dst) {
		err = &ownError{fmt.Sprintf("wrong length: expected %d bytes, got %d", len(dst), len(content)), ErrLength}
	}
	if err != nil {
		return b, err
	}
	copy(dst, content)
	return rest, nil
}
