//go:build !linux

package cli

import "os"

// reserveRoom is implemented only for Linux.
func reserveRoom(*os.File, int64) error { return nil }
