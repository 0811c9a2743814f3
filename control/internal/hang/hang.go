// Package hang bounds the wait for a file system that may never answer, such as a network share.
package hang

import (
	"fmt"
	"time"

	"kith/internal/parts"
)

const (
	// Timeout is how long a check may take: as long as a service has for a dial.
	Timeout = 4 * time.Second
	// SpinUpTimeout replaces Timeout where a late answer fails a command, so that a sleeping disk can start.
	SpinUpTimeout = 15 * time.Second
)

// Detach runs f in a goroutine that the caller may abandon. Nothing can cancel a system call on a hung share.
func Detach(f func()) (done <-chan struct{}) {
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		f()
	}()
	return returned
}

// Within returns the result of check, which uses path. After the timeout, it abandons check and returns [parts.ErrHung].
func Within(timeout time.Duration, path string, check func() error) error {
	var err error
	select {
	case <-Detach(func() { err = check() }):
		return err
	case <-time.After(timeout):
		return fmt.Errorf("open %s: %w within %v", path, parts.ErrHung, timeout)
	}
}
