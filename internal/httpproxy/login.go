package httpproxy

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Directories often lock an account after five failed logins, and reset the count after up to 30 minutes without one.
// With pauses of 5, 15 and then 45 minutes, the count stays below five. Without them, a node made 60 logins in two
// minutes.
const (
	firstPause   = 5 * time.Minute
	longestPause = 45 * time.Minute
)

// loginWait is how long other logins wait for the result of one. A proxy that is silent for longer has usually
// accepted it, and is dialling an address that does not answer.
const loginWait = time.Second

// logins keeps a wrong password from locking an account. Of the dials that begin together, one logs in first, and a
// rejection pauses all of them.
type logins struct {
	turn chan struct{} // is full while others wait for the result of a login

	mu        sync.Mutex // protects the fields below; never held while waiting
	passed    int        // counts the logins that the proxy has not rejected
	rejection error
	pause     time.Duration
	until     time.Time
	// working is the address of the last tunnel. A pause applies to it only after its own rejection, because some
	// proxies answer 407 for an address that a valid user must not reach.
	working string
	// doubted is the address of the first login while that is the only one and was rejected. For the same reason, one
	// other address then gets an attempt: a seed often has two.
	doubted string
}

// do calls login, unless logins are paused.
func (l *logins) do(ctx context.Context, address string, login func() error) error {
	before := l.countPassed()
	select {
	case l.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	release := sync.OnceFunc(func() { <-l.turn })
	defer release()
	if err := l.paused(address); err != nil {
		return err
	}
	if l.countPassed() > before {
		release()
	}
	silence := time.AfterFunc(loginWait, func() {
		l.mu.Lock()
		l.passed++
		l.mu.Unlock()
		release()
	})
	defer silence.Stop()
	return l.record(address, login())
}

func (l *logins) countPassed() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.passed
}

// paused returns the last rejection while its pause lasts.
func (l *logins) paused(address string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasAttempt := address == l.working || (l.doubted != "" && address != l.doubted)
	if !hasAttempt && time.Now().Before(l.until) {
		return l.rejection
	}
	return nil
}

// record returns the result of a login, and mentions the pause in a rejection. Status 403 says nothing about the
// password, because a proxy may check the port first.
func (l *logins) record(address string, result error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	status, _ := errors.AsType[StatusError](result)
	l.doubted = ""
	switch {
	case result == nil:
		l.passed++
		l.working = address
		l.pause, l.until = 0, time.Time{}
	case status >= 500:
		l.passed++
	case status.rejectsLogin():
		if l.passed == 0 && l.rejection == nil {
			l.doubted = address
		}
		if address == l.working {
			l.working = ""
		}
		if now := time.Now(); !now.Before(l.until) {
			l.pause = min(max(firstPause, 3*l.pause), longestPause)
			l.until = now.Add(l.pause)
		}
		l.rejection = fmt.Errorf("%w; logins pause for %.0f minutes, so that no account is locked", result, l.pause.Minutes())
		return l.rejection
	}
	return result
}
