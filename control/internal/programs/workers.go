package programs

import (
	"sync"
	"sync/atomic"
)

// workers are goroutines that run one request after the other, because the stack of a new goroutine has to
// grow first. That saves a tenth of the CPU time.
type workers struct {
	next chan func()
	idle atomic.Int32
}

const maxIdleWorkers = 64

func newWorkers() workers { return workers{next: make(chan func())} }

// run calls f on an idle worker, or else on a new one, which owner waits for. Only one goroutine may call run
// and close.
func (w *workers) run(owner *sync.WaitGroup, f func()) {
	select {
	case w.next <- f:
	default:
		owner.Go(func() { w.work(f) })
	}
}

func (w *workers) work(f func()) {
	for ok := true; ok; {
		f()
		if w.idle.Add(1) > maxIdleWorkers {
			w.idle.Add(-1)
			return
		}
		f, ok = <-w.next
		w.idle.Add(-1)
	}
}

// close lets all workers exit after their function.
func (w *workers) close() { close(w.next) }
