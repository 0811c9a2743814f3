//go:build !linux

package bbr

import "syscall"

// Use returns ErrNotLinux.
func Use(syscall.RawConn) (algorithm string, err error) { return "", ErrNotLinux }

// Try returns ErrNotLinux.
func Try() (algorithm string, err error) { return "", ErrNotLinux }
