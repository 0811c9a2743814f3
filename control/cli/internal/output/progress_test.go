package output_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/cli/internal/output"
)

func TestProgress(t *testing.T) {
	for terminal, want := range map[bool]string{
		true:  "\r1 of 9\x1b[K\r3 of 9\x1b[K\r4 of 9\x1b[K\r\x1b[K",
		false: "1 of 9\n4 of 9\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			var b strings.Builder
			p := output.Progress{Out: &b, Terminal: terminal}
			for i, wait := range []time.Duration{0, 50 * time.Millisecond, 50 * time.Millisecond, 5 * time.Second} {
				time.Sleep(wait)
				p.Update("%d of 9", i+1)
			}
			p.Done()
			p.Done()
			if b.String() != want {
				t.Errorf("terminal %v: %q, want %q", terminal, b.String(), want)
			}
		})
	}
}
