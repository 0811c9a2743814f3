package daemon

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
)

func TestNewNAT(t *testing.T) {
	for _, none := range []string{"", "none"} {
		if n, err := newNAT(none, []byte("key")); n != nil || err != nil {
			t.Errorf("newNAT(%q) = %v, %v, want nil", none, n, err)
		}
	}
	n, err := newNAT("extip:203.0.113.7", []byte("key"))
	if err != nil {
		t.Fatal(err)
	}
	for at, err := range n.Map(t.Context(), "tcp", 1) {
		if at.String() != "203.0.113.7:1" || err != nil {
			t.Errorf("Map yields %v, %v", at, err)
		}
	}
}

// A replay is a NAT that yields these errors; nil means that the port is mapped.
type replay []error

func (r replay) Map(context.Context, string, uint16) iter.Seq2[netip.AddrPort, error] {
	return func(yield func(netip.AddrPort, error) bool) {
		for _, err := range r {
			if !yield(netip.AddrPort{}, err) {
				return
			}
		}
	}
}

func TestLoggedNAT_EachFailureOnce(t *testing.T) {
	var log bytes.Buffer
	off := errors.New("off")
	n := &loggedNAT{NAT: replay{off, off, nil, off, off}, log: slog.New(slog.NewTextHandler(&log, nil))}
	yielded := 0
	for range n.Map(t.Context(), "tcp", 1) {
		yielded++
	}
	if lines := strings.Count(log.String(), "err=off"); lines != 2 || yielded != 5 {
		t.Errorf("%d values and %d lines, want 5 and 2:\n%s", yielded, lines, &log)
	}
}
