package rlp

import (
	"io"
)

// A Decoder reads values from a stream. It never reads beyond the value that it returns, and reads
// few bytes at a time, so wrap a connection in a bufio.Reader. It is not safe for concurrent use.
type Decoder struct {
	r     io.Reader
	limit int
	buf   []byte // what has been read of the current value
}

const defaultLimit = 16 << 20

// NewDecoder returns a Decoder that rejects encodings longer than limit bytes with ErrTooLarge. A
// limit of zero means 16 MiB.
func NewDecoder(r io.Reader, limit int) *Decoder {
	if limit <= 0 {
		limit = defaultLimit
	}
	return &Decoder{r: r, limit: limit}
}

// Decode reads the next value into v, like [Unmarshal]. It returns io.EOF at the end of the stream,
// and io.ErrUnexpectedEOF within a value. Only after a *DecodeError can the stream be read further.
func (d *Decoder) Decode(v any) error {
	raw, err := d.Next()
	if err != nil {
		return err
	}
	err = Unmarshal(raw, v)
	d.reset()
	return err
}

// Next returns the encoding of the next value, which is valid until the next call. It checks only
// the outermost head. Its errors are those of Decode.
func (d *Decoder) Next() (Raw, error) {
	d.reset()
	if err := d.read(1); err != nil {
		return nil, err
	}
	n, err := d.readHead()
	if err == nil {
		err = d.read(n)
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err == nil {
		_, _, _, err = head(d.buf)
	}
	if err != nil {
		return nil, err
	}
	return d.buf[:len(d.buf):len(d.buf)], nil
}

// maxScratch is the largest buffer that a Decoder keeps for reuse.
const maxScratch = 64 << 10

// reset empties the buffer. It frees a large one.
func (d *Decoder) reset() {
	if cap(d.buf) > maxScratch {
		d.buf = nil
	}
	d.buf = d.buf[:0]
}

// readHead reads the rest of a head and returns the size of the content.
func (d *Decoder) readHead() (int, error) {
	c := d.buf[0]
	switch {
	case c < emptyString:
		return 0, d.checkSize(0)
	case c <= emptyString+55:
		return int(c - emptyString), d.checkSize(uint64(c - emptyString))
	case c < emptyList:
		return d.readSize(int(c - emptyString - 55))
	case c <= emptyList+55:
		return int(c - emptyList), d.checkSize(uint64(c - emptyList))
	}
	return d.readSize(int(c - emptyList - 55))
}

func (d *Decoder) readSize(n int) (int, error) {
	if err := d.read(n); err != nil {
		return 0, err
	}
	var size uint64
	for _, c := range d.buf[1:] {
		size = size<<8 | uint64(c)
	}
	return int(size), d.checkSize(size)
}

func (d *Decoder) checkSize(size uint64) error {
	if uint64(len(d.buf))+size > uint64(d.limit) || size > uint64(d.limit) {
		return ErrTooLarge
	}
	return nil
}

// read appends n bytes to the buffer, which grows with the bytes that have arrived, not with the
// claimed size.
func (d *Decoder) read(n int) error {
	for n > 0 {
		have := len(d.buf)
		chunk := min(n, max(512, have))
		if cap(d.buf)-have < chunk {
			d.buf = append(d.buf, make([]byte, chunk)...)
		}
		d.buf = d.buf[:have+chunk]
		got, err := io.ReadFull(d.r, d.buf[have:])
		d.buf = d.buf[:have+got]
		if err != nil {
			return err
		}
		n -= chunk
	}
	return nil
}
