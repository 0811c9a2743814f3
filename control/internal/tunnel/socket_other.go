//go:build !linux && !darwin

package tunnel

import "syscall"

// On other systems, data that the system has accepted counts as delivered. A reset can therefore discard the end of a reply.

func closedState(uintptr) (closed bool, err error) { return true, nil }

func unacknowledged(uintptr) int { return 0 }

func pendingError(uintptr) error { return nil }

func allowLateOptions(syscall.Conn) {}

func resetFromAccept(syscall.Conn) error { return nil }
