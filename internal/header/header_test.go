package header

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	"kith/internal/operr"
)

type entries = map[string]string

const noLimit = 1 << 30

func stack(caller, traced entries) *Stack {
	return In(WithTraced(With(context.Background(), caller), traced))
}

// ofSize returns a header with one entry that counts as n bytes.
func ofSize(n int) entries { return entries{"k": strings.Repeat("v", n-3)} }

func TestPrepend_Format(t *testing.T) {
	h := entries{"b": "1:2", "a-b_c.9": " ~", "c": "replaced"}
	ctx := With(With(t.Context(), h), entries{"c": ""})
	h["b"] = "changed afterwards"
	got, leftOut, err := In(ctx).Prepend([]byte("data"), noLimit)
	if want := "\x00\x14a-b_c.9: ~\nb:1:2\nc:\ndata"; string(got) != want || leftOut != nil || err != nil {
		t.Errorf("Prepend = %q, %v, %v; want %q", got, leftOut, err, want)
	}
}

func TestPrepend_RejectsWhatTheCallerGetsWrong(t *testing.T) {
	for want, h := range map[string]entries{
		`the header key "" is invalid`:                  {"": "secret"},
		`the header key "Token" is invalid`:             {"Token": "secret"},
		`the header key "é" is invalid`:                 {"é": "secret"},
		`the header key "authorization:..." is invalid`: {"authorization: Bearer secret": ""},
		`the value of the header "a" is not printable`:  {"a": "secret\nb:c"},
		`the value of the header "b" is not printable`:  {"b": "secret\x7f"},
		`the value of the header "c" is not printable`:  {"c": "secret é"},
		"the header has 8193 bytes":                     ofSize(Max + 1),
	} {
		s := stack(h, nil)
		_, _, err := s.Prepend(nil, noLimit)
		for _, err := range []error{err, s.Check()} {
			if !errors.Is(err, operr.ErrInvalid) || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("the header %.20q has the error %v, want %s", h, err, want)
			}
		}
	}
	if err := stack(ofSize(Max), nil).Check(); err != nil {
		t.Errorf("a header of the largest size has the error %v", err)
	}
}

func TestPrepend_TracerCausesNoError(t *testing.T) {
	for _, c := range []struct {
		name                 string
		caller, traced, want entries
		limit                int
		leftOut              bool
	}{
		{"capitals", nil, entries{"X-Id": "A"}, entries{"x-id": "A"}, noLimit, false},
		{"equal in lower case", nil, entries{"X": "1", "x": "1"}, entries{"x": "1"}, noLimit, false},
		{"replaces", ofSize(Max), entries{"K": "new", "a": ""}, entries{"k": "new"}, noLimit, true},
		{"invalid key", nil, entries{"a b": "secret", "c": "1"}, entries{"c": "1"}, noLimit, true},
		{"invalid value", entries{"a": "1"}, entries{"a": "secret\n"}, entries{"a": "1"}, noLimit, true},
		{"full header", ofSize(Max), entries{"a": "secret"}, ofSize(Max), noLimit, true},
		{"shortest first", nil, entries{"a": "secret", "z": "1"}, entries{"z": "1"}, 4 + 2 + 9, true},
		{"just fits", nil, entries{"a": "1"}, entries{"a": "1"}, 4 + 2 + 4, false},
		{"full message", nil, entries{"a": "1"}, nil, 4 + 2 + 3, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			message, leftOut, err := stack(c.caller, c.traced).Prepend([]byte("data"), c.limit)
			if err != nil || (leftOut != nil) != c.leftOut || (c.leftOut && strings.Contains(leftOut.Error(), "secret")) {
				t.Fatalf("Prepend has left out %v, with the error %v", leftOut, err)
			}
			var got entries
			if message != nil {
				if err := Verify(message); err != nil {
					t.Fatal(err)
				}
				got, _ = Cut(message)
			}
			if !maps.Equal(got, c.want) {
				t.Errorf("the header is %.20q, want %.20q", got, c.want)
			}
		})
	}
}

func TestTraced_MarksOnlyWhatWasAdded(t *testing.T) {
	ctx := With(t.Context(), entries{"own": "1"})
	caller, traced := In(ctx).Traced(In(With(With(ctx, entries{"A": "2"}), entries{"b": "3"}))).Entries()
	if !maps.Equal(caller, entries{"own": "1"}) || !maps.Equal(traced, entries{"a": "2", "b": "3"}) {
		t.Errorf("the caller has %q, and the tracer %q", caller, traced)
	}
	if s := In(ctx).Traced(In(Without(ctx))); s != In(ctx) {
		t.Error("a tracer has removed the caller's entries")
	}
}

var damaged = []string{
	"", "\x00", "\x00\x00", "\x00\x05a:b\n", "\x00\x03a:b", "\x00\x02a\n", "\x00\x02:\n", "\x00\x03A:\n", "\x00\x04a:\r\n",
	"\x00\x06a:\na:\n", "\x00\x06b:\na:\n", "\x00\x04a:\n\n", "\x20\x01k:" + strings.Repeat("v", Max-2) + "\n",
}

func TestVerify_Rejects(t *testing.T) {
	for _, message := range damaged {
		if Verify([]byte(message)) == nil {
			t.Errorf("Verify(%.20q) = nil", message)
		}
	}
}

// A peer's header is accepted only if a sender would have written exactly that.
func FuzzVerify(f *testing.F) {
	for _, message := range append(damaged, "\x00\x09a:b:c\nd:\ndata") {
		f.Add([]byte(message))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		if Verify(message) != nil {
			return
		}
		h, data := Cut(message)
		if again, _, err := stack(h, nil).Prepend(data, noLimit); err != nil || !bytes.Equal(again, message) {
			t.Errorf("encoding the parsed message %q = %q, %v", message, again, err)
		}
	})
}

func FuzzPrepend(f *testing.F) {
	f.Add("tenant", "t1", "TraceParent", "00-01", []byte("data"), 64)
	f.Fuzz(func(t *testing.T, key, value, tracedKey, tracedValue string, data []byte, limit int) {
		plain, _, plainErr := stack(entries{key: value}, nil).Prepend(data, limit)
		message, _, err := stack(entries{key: value}, entries{tracedKey: tracedValue}).Prepend(data, max(limit, 0))
		switch {
		case (err == nil) != (plainErr == nil), len(plain) <= limit && len(message) > limit:
			t.Errorf("with the tracer, the message is %q, %v; without it, %q, %v", message, err, plain, plainErr)
		case err == nil && (Verify(message) != nil || !bytes.Equal(Data(message), data)):
			t.Errorf("a peer cannot read %q", message)
		}
	})
}
