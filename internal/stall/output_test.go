package stall

import (
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A mutex that is held during the first write would stop the virtual time.
func TestOutput_ShowsProgressOfLongWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := make(lineChannel)
		out := NewOutput(struct {
			io.Writer
			io.Closer
		}{Writer: lines})
		const size = 1 << 20
		var writers sync.WaitGroup
		for writer := range byte(2) {
			writers.Go(func() {
				if n, err := out.Write(slices.Repeat([]byte{writer}, size)); n != size || err != nil {
					t.Errorf("Write = %d, %v", n, err)
				}
			})
		}
		var received []byte
		for len(received) < 2*size {
			time.Sleep(time.Second)
			if got := out.Blocked(); got != time.Second {
				t.Errorf("Blocked = %v a second after the last read", got)
			}
			received = append(received, <-lines...)
		}
		writers.Wait()
		if runs := slices.Compact(received); len(runs) != 2 {
			t.Errorf("the writes have arrived in the order %v", runs)
		}
		time.Sleep(time.Hour)
		if got := out.Blocked(); got != 0 {
			t.Errorf("Blocked = %v without a write", got)
		}
	})
}
