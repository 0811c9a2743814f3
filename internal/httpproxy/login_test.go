package httpproxy

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func mustFind(t *testing.T, setting string) *Proxy {
	t.Helper()
	p, err := Find(setting)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// burst dials 20 addresses at once, and returns how many logins have reached the proxy.
func burst(t *testing.T, p *Proxy, delay time.Duration, answer error) int {
	var count atomic.Int32
	var dials sync.WaitGroup
	for i := range 20 {
		dials.Go(func() {
			p.Login(t.Context(), fmt.Sprint("s:", i), func() error {
				count.Add(1)
				time.Sleep(delay)
				return answer
			})
		})
	}
	dials.Wait()
	return int(count.Load())
}

func TestLogin_PausesGrowUntilOneSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := mustFind(t, "u:secret@p:1")
		// A second address has an attempt at the start, and after a success the address of that tunnel.
		for range 2 {
			most := 2
			var minutes []int
			for minute := range 120 {
				if n := burst(t, p, 100*time.Millisecond, StatusError(407)); n > 0 {
					minutes = append(minutes, minute)
					if n > most {
						t.Errorf("%d logins in minute %d, want at most %d", n, minute, most)
					}
					most = 1
				}
				time.Sleep(time.Minute)
			}
			if want := []int{0, 5, 20, 65, 110}; !slices.Equal(minutes, want) {
				t.Errorf("logins in the minutes %v, want %v", minutes, want)
			}
			time.Sleep(longestPause)
			if n := burst(t, p, 0, nil); n != 20 {
				t.Errorf("%d logins after the pause, want 20", n)
			}
		}
	})
}

func TestLogin_WaitsForOneAnswerAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, answer := range []error{nil, StatusError(503)} {
			for _, delay := range []time.Duration{100 * time.Millisecond, time.Minute} {
				began := time.Now()
				n := burst(t, mustFind(t, "u:secret@p:1"), delay, answer)
				if took, want := time.Since(began), min(delay, loginWait)+delay; n != 20 || took != want {
					t.Errorf("with the answer %v, %d logins took %v, want 20 in %v", answer, n, took, want)
				}
			}
		}
	})
}

func TestLogin_PausesOnlyForAnAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for setting, want := range map[string]int{"u:secret@p:1": 2, "localhost:1": 2, "[::1]:1": 2, "p:1": 20} {
			if n := burst(t, mustFind(t, setting), 0, StatusError(407)); n != want {
				t.Errorf("%s got %d requests, want %d", setting, n, want)
			}
		}
	})
}

func TestLogin_ForbiddenAddressDoesNotPauseTheSeed(t *testing.T) {
	p := mustFind(t, "u:secret@p:1")
	for range 3 {
		p.Login(t.Context(), "other:443", func() error { return StatusError(407) })
		if err := p.Login(t.Context(), "seed:443", func() error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
}
