// Package header has the rules and the encoding of the headers of requests and one-way messages.
//
// A sender adds entries to a context with [With], and [Stack.Prepend] puts them before the data:
//
//	2 bytes  length of the lines, at most Max
//	lines    "key:value\n", in ascending order of their keys, each key once
//	data
//
// The receiver checks that with [Verify], and takes it apart with [Cut]. No error has a value, which may be secret.
package header

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"kith/internal/operr"
)

const (
	// Max limits the bytes of a header: its keys and values, and two for each entry.
	Max        = 8 << 10
	lengthSize = 2
)

type entry struct{ key, value string }

func (e entry) size() int { return len(e.key) + len(":") + len(e.value) + len("\n") }

func (e entry) check() error {
	switch {
	case !isKey(e.key):
		return invalid("the header key %s is invalid; use only a-z, 0-9, '-', '_' and '.'", quoteKey(e.key))
	case !isValue(e.value):
		return invalid("the value of the header %s is not printable ASCII; encode it, for example in base64", quoteKey(e.key))
	}
	return nil
}

func invalid(format string, args ...any) error {
	return operr.New(fmt.Sprintf(format, args...), operr.ErrInvalid)
}

// quoteKey omits what may be a value that was mistaken for a part of the key.
func quoteKey(key string) string {
	if i := strings.IndexAny(key, ":= "); i >= 0 {
		key = key[:i+1] + "..."
	}
	return fmt.Sprintf("%.64q", key)
}

func isKey[T string | []byte](key T) bool {
	for i := range len(key) {
		if c := key[i]; (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '_' && c != '.' {
			return false
		}
	}
	return len(key) > 0
}

func isValue[T string | []byte](value T) bool {
	for i := range len(value) {
		if value[i] < ' ' || value[i] > '~' {
			return false
		}
	}
	return true
}

// encode needs valid entries in ascending order, whose sizes add up to size.
func encode(entries []entry, size int, data []byte) []byte {
	b := make([]byte, 0, lengthSize+size+len(data))
	b = binary.BigEndian.AppendUint16(b, uint16(size))
	for _, e := range entries {
		b = append(append(b, e.key...), ':')
		b = append(append(b, e.value...), '\n')
	}
	return append(b, data...)
}

// Verify returns an error unless a message from a peer begins with a valid header. It does not allocate.
func Verify(message []byte) error {
	if len(message) < lengthSize || len(message) < end(message) {
		return errors.New("a header is longer than its message")
	}
	lines := message[lengthSize:end(message)]
	if len(lines) == 0 || len(lines) > Max {
		return fmt.Errorf("a header has %d bytes, want 1 to %d", len(lines), Max)
	}
	var previous []byte
	for len(lines) > 0 {
		line, rest, ended := bytes.Cut(lines, []byte("\n"))
		key, value, split := bytes.Cut(line, []byte(":"))
		switch {
		case !ended || !split || !isKey(key) || !isValue(value):
			return errors.New("a header has an invalid entry")
		case bytes.Compare(previous, key) >= 0:
			return errors.New("the keys of a header are repeated or out of order")
		}
		previous, lines = key, rest
	}
	return nil
}

func end(message []byte) int { return lengthSize + int(binary.BigEndian.Uint16(message)) }

// Data returns what follows a valid header.
func Data(message []byte) []byte { return message[end(message):] }

// Cut takes a message with a valid header apart. Only data shares its memory.
func Cut(message []byte) (h map[string]string, data []byte) {
	h = make(map[string]string)
	for line := range strings.SplitSeq(string(message[lengthSize:end(message)-1]), "\n") {
		key, value, _ := strings.Cut(line, ":")
		h[key] = value
	}
	return h, Data(message)
}
