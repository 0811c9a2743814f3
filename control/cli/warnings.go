package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"kith/internal/safetext"
)

// warnings returns a logger that prints warnings and errors for people, like other messages of the
// command.
func (a *app) warnings() *slog.Logger { return slog.New(warningPrinter{out: a.stderr}) }

type warningPrinter struct {
	out   io.Writer
	attrs []slog.Attr // of Logger.With
}

func (warningPrinter) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (p warningPrinter) Handle(_ context.Context, r slog.Record) error {
	var details []string
	for _, a := range slices.AppendSeq(slices.Clone(p.attrs), r.Attrs) {
		details = append(details, fmt.Sprintf("%s %v", a.Key, a.Value))
	}
	text := r.Message
	if len(details) > 0 {
		text += " (" + strings.Join(details, ", ") + ")"
	}
	_, err := fmt.Fprintf(p.out, "kith: warning: %s\n", safetext.Lines(text))
	return err
}

func (p warningPrinter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warningPrinter{p.out, slices.Concat(p.attrs, attrs)}
}

func (p warningPrinter) WithGroup(string) slog.Handler { return p }
