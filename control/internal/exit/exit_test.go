package exit_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"kith/control/internal/exit"
)

func TestReport(t *testing.T) {
	inner := exit.Errorf(exit.NotFound, "see kith members", "no peer %q", "x")
	const reported = "no peer \"x\"\nkith: hint: see kith members\n"
	for _, c := range []struct {
		name string
		err  error
		code exit.Code
		want string
	}{
		{"nil", nil, exit.OK, ""},
		{"plain", errors.New("it broke"), exit.Failed, "kith: error: it broke\n"},
		{"with hint", inner, exit.NotFound, "kith: error: " + reported},
		{"wrapped", fmt.Errorf("call: %w", inner), exit.NotFound, "kith: error: call: " + reported},
		{"keeps its code", exit.With(inner, exit.Failed, "no"), exit.NotFound, "kith: error: " + reported},
		{
			"several lines", errors.Join(errors.New("one"), errors.New("two")),
			exit.Failed, "kith: error: one\n  two\n",
		},
		{
			"control characters from a peer", errors.New("it says \x1b[2J\u009b1m\u202eno\r"),
			exit.Failed, "kith: error: it says ?[2J?1m?no\n",
		},
		{
			"deadline", fmt.Errorf("ping: %w", context.DeadlineExceeded),
			exit.Timeout, "kith: error: ping: context deadline exceeded\n",
		},
		{"silent", fmt.Errorf("run: %w", exit.Silent(7)), 7, ""},
		{"cancelled without Ctrl-C", fmt.Errorf("ping: %w", context.Canceled), exit.Failed, "kith: error: ping: context canceled\n"},
		{"without a code", &exit.Error{Err: errors.New("it broke")}, exit.Failed, "kith: error: it broke\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var b strings.Builder
			if code := exit.Report(&b, c.err); code != c.code {
				t.Errorf("Report(%v) = %d, want %d", c.err, code, c.code)
			}
			if b.String() != c.want {
				t.Errorf("Report(%v) wrote %q, want %q", c.err, b.String(), c.want)
			}
		})
	}
}
