//go:build !linux && !darwin

package tunnel

// On other systems, data that the system has accepted counts as delivered.

func closedState(uintptr) (closed bool, err error) { return true, nil }

func unacknowledged(uintptr) int { return 0 }

func pendingError(uintptr) error { return nil }
