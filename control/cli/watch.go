package cli

import (
	"context"
	"time"

	"kith/control/cli/internal/output"
	"kith/internal/deadline"
)

// watchFlag is the flag of the commands that show a state.
type watchFlag struct {
	Watch bool `short:"w" help:"Show it again every second, until Ctrl-C."`
}

// show prints the document that get returns, with --watch again and again.
func show[T any](a *app, w watchFlag, get func(context.Context) (T, error), table func(T) *output.Table) error {
	for {
		doc, err := get(a.ctx)
		if err != nil {
			return err
		}
		if !w.Watch {
			return a.Print(doc, func() *output.Table { return table(doc) })
		}
		if err := a.Update(doc, func() *output.Table { return table(doc) }); err != nil {
			return err
		}
		if !deadline.Sleep(a.ctx, time.Second) {
			return a.ctx.Err()
		}
	}
}
