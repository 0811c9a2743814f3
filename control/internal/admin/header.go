package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/internal/header"
	"kith/internal/operr"
	"kith/port"
)

// A callHeader has the Header and Trace frames that precede a call. The zero value has none.
type callHeader struct {
	id             uint32
	size           int // of their bodies
	caller, traced map[string]string
}

var errNoHeader = &operr.Error{
	Err:        operr.New("only requests and messages of the mode send can have a header", operr.ErrInvalid),
	Repeatable: true,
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

// encodeHeader returns the body of a Header frame, or nil if there are no entries.
func encodeHeader(h port.Header) []byte {
	if len(h) == 0 {
		return nil
	}
	text, _ := json.Marshal(h) // never fails for texts
	return text
}

// withHeaderParams returns the context of an HTTP request, with the entries of its parameters header=KEY=VALUE.
func withHeaderParams(r *http.Request, mayHave bool) (context.Context, error) {
	params := r.URL.Query()["header"]
	if len(params) > 0 && !mayHave {
		return nil, exit.With(errNoHeader, exit.Usage, "")
	}
	entries := make(map[string]string, len(params))
	for _, param := range params {
		key, value, ok := strings.Cut(param, "=")
		if _, repeated := entries[key]; !ok || repeated {
			return nil, exit.Errorf(exit.Usage, "", "each parameter header needs the form KEY=VALUE, and a key of its own")
		}
		entries[key] = value
	}
	ctx := header.With(r.Context(), entries)
	return ctx, exit.With(header.In(ctx).Check(), exit.Usage, "")
}

// addHeaderParams passes on the entries of port.WithHeader.
func addHeaderParams(ctx context.Context, params url.Values) error {
	h := header.In(ctx)
	entries, _ := h.Entries() // the command has no tracer
	for key, value := range entries {
		params.Add("header", key+"="+value)
	}
	return exit.With(h.Check(), exit.Usage, "") // the node would read a key with = as another one
}
