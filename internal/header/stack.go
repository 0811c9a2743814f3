package header

import (
	"context"
	"slices"
	"strings"
)

// A Stack has the entries that were added to a context, the latest on top. It never changes. The nil Stack is empty.
type Stack struct {
	below   *Stack
	entries []entry
	traced  bool // the entries are a tracer's
}

type contextKey struct{}

// In returns the Stack of ctx.
func In(ctx context.Context) *Stack {
	s, _ := ctx.Value(contextKey{}).(*Stack)
	return s
}

// With adds a copy of the entries of h. If they break the rules, the calls of the context fail.
func With(ctx context.Context, h map[string]string) context.Context { return push(ctx, h, false) }

// WithTraced adds the entries of a tracer, which never make a call fail; see [Stack.Prepend].
func WithTraced(ctx context.Context, h map[string]string) context.Context { return push(ctx, h, true) }

// Without returns a context that has no entries.
func Without(ctx context.Context) context.Context {
	if In(ctx) == nil {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, nil)
}

func push(ctx context.Context, h map[string]string, traced bool) context.Context {
	if len(h) == 0 {
		return ctx
	}
	s := &Stack{below: In(ctx), entries: make([]entry, 0, len(h)), traced: traced}
	for key, value := range h {
		s.entries = append(s.entries, entry{key, value})
	}
	slices.SortFunc(s.entries, byKey)
	return context.WithValue(ctx, contextKey{}, s)
}

func byKey(a, b entry) int { return strings.Compare(a.key, b.key) }

// Traced returns s and, as a tracer's entries, those that a tracer has added to get result.
func (s *Stack) Traced(result *Stack) *Stack {
	if result == s || result == nil {
		return s
	}
	return &Stack{below: s.Traced(result.below), entries: result.entries, traced: true}
}

// appendTo adds either the tracers' or the other entries, in ascending order. Of equal keys, the latest counts.
func (s *Stack) appendTo(all []entry, traced bool) []entry {
	for ; s != nil; s = s.below {
		if s.traced != traced {
			continue
		}
		for _, e := range s.entries {
			if traced {
				e.key = strings.ToLower(e.key)
			}
			all = append(all, e)
		}
	}
	slices.SortStableFunc(all, byKey)
	return slices.CompactFunc(all, func(a, b entry) bool { return a.key == b.key })
}

// Entries returns the arguments of [With] and [WithTraced] that have the effect of s. Each is nil if it has no entries.
func (s *Stack) Entries() (caller, traced map[string]string) {
	return asMap(s.appendTo(nil, false)), asMap(s.appendTo(nil, true))
}

func asMap(entries []entry) map[string]string {
	if len(entries) == 0 {
		return nil
	}
	h := make(map[string]string, len(entries))
	for _, e := range entries {
		h[e.key] = e.value
	}
	return h
}

// usualEntries fit on the goroutine's stack.
const usualEntries = 8

// Check returns an error if the entries that are no tracer's break the rules.
func (s *Stack) Check() error {
	_, err := measure(s.appendTo(make([]entry, 0, usualEntries), false))
	return err
}

func measure(entries []entry) (size int, err error) {
	for _, e := range entries {
		if err := e.check(); err != nil {
			return 0, err
		}
		size += e.size()
	}
	if size > Max {
		return 0, tooLarge(size)
	}
	return size, nil
}

func tooLarge(size int) error {
	return invalid("the header has %d bytes, and the limit is %d; put large values into the data", size, Max)
}

// Prepend returns a copy of data behind the header, or nil if that has no entries. It fails as Check does.
//
// The keys of a tracer are lower-cased, and replace equal keys of the caller. Its entries are left out if they break
// the rules, or if the message would be longer than limit with them; leftOut then has the reason for one of them.
func (s *Stack) Prepend(data []byte, limit int) (message []byte, leftOut, err error) {
	entries := s.appendTo(make([]entry, 0, usualEntries), false)
	size, err := measure(entries)
	if err != nil {
		return nil, nil, err
	}
	room := min(Max, limit-len(data)-lengthSize)
	traced := s.appendTo(make([]entry, 0, usualEntries), true)
	// The shortest go first, so that much baggage does not displace the ID of the trace.
	slices.SortStableFunc(traced, func(a, b entry) int { return a.size() - b.size() })
	for _, e := range traced {
		i, replaces := slices.BinarySearchFunc(entries, e, byKey)
		grown := size + e.size()
		if replaces {
			grown -= entries[i].size()
		}
		switch err := e.check(); {
		case err != nil:
			leftOut = err
		case grown > room:
			leftOut = invalid("the header %s does not fit into the header or the message", quoteKey(e.key))
		case replaces:
			entries[i], size = e, grown
		default:
			entries, size = slices.Insert(entries, i, e), grown
		}
	}
	if len(entries) == 0 {
		return nil, leftOut, nil
	}
	return encode(entries, size, data), leftOut, nil
}
