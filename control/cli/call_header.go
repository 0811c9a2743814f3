package cli

import (
	"context"
	"strings"

	"kith/control/internal/exit"
	"kith/internal/header"
	"kith/port"
)

// headerFlag is the flag --header of call and send.
type headerFlag struct {
	Header []string `sep:"none" help:"Add an entry to the header of the message; can be repeated." placeholder:"KEY=VALUE"`
}

// withHeader returns the context for the call. Its errors have no argument, which may be secret.
func (f headerFlag) withHeader(ctx context.Context) (context.Context, error) {
	h := make(port.Header)
	for _, entry := range f.Header {
		key, value, ok := strings.Cut(entry, "=")
		if !ok {
			return nil, exit.Errorf(exit.Usage, "", "--header must be KEY=VALUE, such as tenant=t1")
		}
		h[key] = value
	}
	ctx = port.WithHeader(ctx, h)
	if err := header.In(ctx).Check(); err != nil {
		return nil, exit.Errorf(exit.Usage, "", "--header: %w", err)
	}
	if len(h) < len(f.Header) {
		return nil, exit.Errorf(exit.Usage, "", "--header has the same key twice; join its values in one entry")
	}
	return ctx, nil
}
