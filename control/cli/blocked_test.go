package cli

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/exit"
	"kith/internal/stall"
)

func TestUnlessBlocked_WaitsUntilTheStopTime(t *testing.T) {
	const signal, never = time.Minute, 24 * time.Hour
	for _, test := range []struct {
		name                 string
		signal, reads, works time.Duration
		want                 exit.Code
		took                 time.Duration
	}{
		{"no signal", never, time.Hour, 0, exit.OK, time.Hour},
		{"slow reader", signal, signal + 8*time.Second, 0, exit.OK, signal + 8*time.Second},
		{"stuck reader", signal, time.Hour, 0, exit.Interrupted, signal + defaultStopTime},
		{"slow command", signal, 0, time.Hour, exit.OK, time.Hour},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, w := io.Pipe()
				defer r.Close()
				defer time.AfterFunc(test.reads, func() { io.Copy(io.Discard, r) }).Stop()
				ctx, cancel := context.WithTimeout(t.Context(), test.signal)
				defer cancel()
				out, began := stall.NewOutput(w), time.Now()
				code := unlessBlocked(ctx, func() exit.Code {
					_, err := io.WriteString(out, "data")
					time.Sleep(test.works)
					return exit.CodeOf(err)
				}, out)
				if took := time.Since(began); code != test.want || took != test.took {
					t.Errorf("unlessBlocked = %v after %v, want %v after %v", code, took, test.want, test.took)
				}
			})
		})
	}
}

func TestUnlessBlocked_WaitsForAReaderThatAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seconds, rate = 60, 8 << 10
		r, w := io.Pipe()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		out, code := stall.NewOutput(w), make(chan exit.Code, 1)
		go func() {
			code <- unlessBlocked(ctx, func() exit.Code {
				_, err := out.Write(make([]byte, seconds*rate))
				return exit.CodeOf(err)
			}, out)
		}()
		for range seconds {
			time.Sleep(time.Second)
			if _, err := io.CopyN(io.Discard, r, rate); err != nil {
				t.Fatal(err)
			}
		}
		if got := <-code; got != exit.OK {
			t.Errorf("unlessBlocked = %v, want %v", got, exit.OK)
		}
	})
}

func TestFinishLog_EndsAtTheStopTime(t *testing.T) {
	for _, test := range []struct {
		name     string
		change   func(*app)
		wantTook time.Duration
	}{
		{"default", func(*app) {}, defaultStopTime},
		{"longer drain", func(a *app) { a.allowDrain(time.Minute) }, 63 * time.Second},
		{"ignored signal", func(a *app) { a.ctx = context.WithoutCancel(a.ctx) }, time.Hour},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, w := io.Pipe()
				ctx, cancel := context.WithCancel(t.Context())
				a, began := newApp(ctx, w, w), time.Now()
				cancel()
				test.change(a)
				time.AfterFunc(time.Hour, func() { r.Close() })
				log := stall.NewWriter(w, func() int { return int(time.Until(began).Seconds()) }, nil)
				if _, err := io.WriteString(log, "line"); err != nil {
					t.Fatal(err)
				}
				a.finishLog(log)
				if took := time.Since(began); took != test.wantTook {
					t.Errorf("finishLog has returned after %v, want %v", took, test.wantTook)
				}
				r.Close()
			})
		})
	}
}
