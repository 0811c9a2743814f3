package tunnel

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// Read returns all data that has arrived, and does not wait for the rest of what follows.
func TestStream_ReadJoinsPieces(t *testing.T) {
	const keys = "\x00\x00\x00\x02ls\x00\x00\x00\x01 \x00\x00\x00\x02-l"
	for name, test := range map[string]struct {
		next, want string
		then       error
	}{
		"nothing":         {"", "ls -l", io.ErrNoProgress},
		"only a length":   {"\x00\x00\x00\x02", "ls -l", io.ErrNoProgress},
		"half of a piece": {"\x00\x00\x00\x02a", "ls -la", io.ErrNoProgress},
		"the end":         {"\x00\x00\x00\x00\x00\x00\x00\x00", "ls -l", io.EOF},
		"a reset":         {"\x80\x00\x00\x02no", "ls -l", ResetError("no")},
	} {
		waits := iotest.ErrReader(io.ErrNoProgress)
		s := NewStream(nil, bufio.NewReader(io.MultiReader(strings.NewReader(keys+test.next), waits)))
		b := make([]byte, 100)
		if n, err := s.Read(b); string(b[:n]) != test.want || err != nil {
			t.Errorf("before %s: Read = %q, %v, want %q", name, b[:n], err, test.want)
		}
		if n, err := s.Read(b); n != 0 || err != test.then {
			t.Errorf("at %s: Read = %d, %v, want %v", name, n, err, test.then)
		}
	}
}
