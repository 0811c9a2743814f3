//go:build unix && !linux

package accesslog

// isCrowded is false, because only Linux reports the size of a pipe.
func isCrowded(uintptr) bool { return false }
