package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/files"
	"kith/internal/deadline"
	"kith/port"
)

const (
	retryPause = time.Second
	// beginTimeout is how long a copy tries to begin at a port that is busy with other copies. One of an older
	// node accepts the connection then, and resets it.
	beginTimeout = 5 * time.Second
)

// copyPatiently makes attempts until the copy is done, or has not advanced for the time of patience.
func copyPatiently(ctx context.Context, c *files.Copy, patience time.Duration, note func(string, ...any)) error {
	var since time.Time // of the first interruption since the copy last advanced
	var most int64
	for {
		err := c.Attempt(ctx)
		limit := patience
		if !c.Began() {
			limit = min(patience, beginTimeout)
		}
		if err == nil || ctx.Err() != nil || limit == 0 || !mayPass(c, err, !since.IsZero()) {
			return err
		}
		if done := c.Progress.Bytes.Load() + c.Progress.Files.Load(); since.IsZero() || done > most {
			since, most = time.Now(), done
			if c.Began() {
				note("kith: %s: %v; waiting up to %s to continue", c.Peer, err, formatDuration(limit))
			}
		}
		if time.Since(since) >= limit {
			return fmt.Errorf("gave up after %s: %w", formatDuration(limit), err)
		}
		if !deadline.Sleep(ctx, min(retryPause, limit)) {
			return ctx.Err()
		}
	}
}

// mayPass reports whether another attempt can succeed after err.
func mayPass(c *files.Copy, err error, interrupted bool) bool {
	if c.Began() && (c.Input != nil || c.Output != nil) {
		return false
	}
	if errors.Is(err, files.ErrInterrupted) || errors.Is(err, port.ErrBusy) {
		return true
	}
	if _, isProblem := errors.AsType[*files.Problem](err); isProblem {
		return interrupted && errors.Is(err, files.ErrBusy) // the member has not noticed the interruption yet
	}
	// A member that reboots passes through many states: it stops, is unreachable or unknown, and has no port.
	_, fromDial := errors.AsType[*exit.Error](err)
	return c.Began() && fromDial && (exit.CodeOf(err) != exit.Refused || errors.Is(err, port.ErrDraining))
}
