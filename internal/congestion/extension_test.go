package congestion

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestHandshake_Ends(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		idle                    bool
		step, cancelled, closed time.Duration
		want                    time.Duration
		err                     error
	}{
		{name: "at the ceiling", want: timeout + Overtime, err: context.DeadlineExceeded},
		{name: "without progress", idle: true, want: timeout, err: context.DeadlineExceeded},
		{name: "at an earlier deadline", step: time.Second, want: time.Second, err: context.DeadlineExceeded},
		{name: "when the callers cancel", cancelled: time.Second, want: time.Second, err: context.Canceled},
		{name: "with Close", closed: 2 * timeout, want: 2 * timeout, err: context.Canceled},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				life, closeServer := context.WithCancel(t.Context())
				time.AfterFunc(cmp.Or(tt.closed, time.Hour), closeServer)
				ctx, cancel := context.WithTimeout(life, timeout)
				time.AfterFunc(cmp.Or(tt.cancelled, time.Hour), cancel)
				ctx, stop := WithExtension(ctx, life)
				defer stop()
				ctx, endStep := context.WithTimeout(ctx, cmp.Or(tt.step, time.Hour))
				defer endStep()
				began := time.Now()
				err := Handshake(ctx, func() bool { return !tt.idle }, func(ctx context.Context) error {
					<-ctx.Done()
					return ctx.Err()
				})
				if took := time.Since(began); took != tt.want || err != tt.err {
					t.Errorf("Handshake = %v after %v, want %v after %v", err, took, tt.err, tt.want)
				}
			})
		})
	}
}

func TestInTime_HasReleasedOnceWhenItsResultReturns(t *testing.T) {
	const releasing = time.Second
	for _, tt := range []struct {
		name          string
		attempt, want time.Duration
	}{
		{"before the deadline", timeout / 2, timeout / 2},
		{"during the release", timeout + releasing/2, timeout},
		{"in overtime", 2 * timeout, timeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				began, released := time.Now(), make(chan time.Duration, 2)
				done := InTime(ctx, func() {
					at := time.Since(began)
					time.Sleep(releasing)
					released <- at
				})
				time.Sleep(tt.attempt)
				done()
				if len(released) == 0 {
					t.Error("the result has returned before the release")
				}
				time.Sleep(time.Hour)
				if at := <-released; at != tt.want || len(released) > 0 {
					t.Errorf("released after %v and %d more times, want once after %v", at, len(released), tt.want)
				}
			})
		})
	}
}
