package cursor

import (
	"bytes"
	"fmt"
	"testing"
)

const message = "\x01" + "\x00\x02" + "\x00\x00\x00\x03" + "\x00\x00\x00\x00\x00\x00\x00\x04" + "\x01a" + "\x00\x01b" + "\x01c" + "de"

func readMessage(c *Cursor) string {
	return fmt.Sprintf("%d %d %d %d %s %s %s %s", c.Uint8(), c.Uint16(), c.Uint32(), c.Uint64(), c.Bytes8(), c.Bytes16(), c.BytesVarint(), c.Fixed(2))
}

func TestCursor_Fields(t *testing.T) {
	c := New([]byte(message + "rest"))
	if got, want := readMessage(&c), "1 2 3 4 a b c de"; got != want || c.Failed() || string(c.Rest()) != "rest" {
		t.Errorf("read %q, failed %v, rest %q; want %q, false and the rest", got, c.Failed(), c.Rest(), want)
	}
	for n := range len(message) {
		c := New([]byte(message[:n]))
		readMessage(&c)
		if !c.Failed() {
			t.Errorf("the first %d bytes were accepted", n)
		}
	}
}

func TestCursor_FailureLasts(t *testing.T) {
	for _, n := range []int{-1, 3} {
		c := New([]byte{1, 2, 3})
		c.Uint8()
		if b := c.Bytes(n); b != nil || c.Uint8() != 0 || [2]byte(c.Fixed(2)) != [2]byte{} || c.Offset() != 1 {
			t.Errorf("Bytes(%d) = %v and leaves %+v, want nil, then zeros at offset 1", n, b, c)
		}
	}
}

func FuzzCursor(f *testing.F) {
	f.Add([]byte("\x01c" + message))
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		c := New(b)
		if field := c.BytesVarint(); cap(field) != len(field) {
			t.Error("appending to a field would overwrite the input")
		}
		readMessage(&c)
		want := b[c.Offset():]
		if c.Failed() {
			want = nil
		}
		if !bytes.Equal(c.Rest(), want) {
			t.Errorf("Rest = %x, want %x", c.Rest(), want)
		}
	})
}
