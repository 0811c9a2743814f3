package cli

import (
	"testing"
)

func TestSize(t *testing.T) {
	for _, test := range []struct {
		text string
		want size
		ok   bool
	}{
		{"0", 0, true},
		{"1024", 1024, true},
		{"64MiB", 64 << 20, true},
		{"64M", 64 << 20, true},
		{"2K", 2048, true},
		{"1GiB", 1 << 30, true},
		{"7B", 7, true},
		{"", 0, false},
		{"MiB", 0, false},
		{"-1", 0, false},
		{"1.5M", 0, false},
		{"1TiB", 0, false},
		{"9999999999G", 0, false},
		{"64 MiB", 0, false},
	} {
		var s size
		if err := s.UnmarshalText([]byte(test.text)); s != test.want || (err == nil) != test.ok {
			t.Errorf("size of %q = %d, %v; want %d, ok %v", test.text, s, err, test.want, test.ok)
		}
	}
}
