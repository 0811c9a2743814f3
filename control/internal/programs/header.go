package programs

import (
	"context"
	"fmt"

	"kith/control/internal/frames"
	"kith/internal/header"
)

// A callHeader has the Header and Trace frames that precede a call. The zero value has none.
type callHeader struct {
	id             uint32
	size           int // of their bodies
	caller, traced map[string]string
}

// add records a Header or Trace frame.
func (h *callHeader) add(f *frames.Frame) (err error) {
	entries := &h.caller
	if f.Type == frames.Trace {
		entries = &h.traced
	}
	if *entries != nil {
		return &frames.FormatError{Reason: fmt.Sprintf("a second header for operation %d", f.ID)}
	}
	h.id, h.size = f.ID, h.size+len(f.Body)
	*entries, err = frames.ParseHeader(f.Body)
	return err
}

// checkNext returns an error unless f may follow. Otherwise a call would silently go without its header.
func (h *callHeader) checkNext(f *frames.Frame) error {
	if h.size == 0 {
		return nil
	}
	switch f.Type {
	case frames.Header, frames.Trace, frames.Do, frames.Request, frames.Send, frames.Post:
		if f.ID == h.id {
			return nil
		}
	}
	return &frames.FormatError{Reason: fmt.Sprintf("the header of operation %d is not followed by its call", h.id)}
}

// addTo returns the context for the call, which fails if the caller's entries break the rules.
func (h *callHeader) addTo(ctx context.Context) context.Context {
	return header.WithTraced(header.With(ctx, h.caller), h.traced)
}
