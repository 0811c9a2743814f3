//go:build !(darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd || windows)

package filelock

import "os"

func tryFirst(*os.File) bool { return true }

func share(*os.File) {}

func unlock(*os.File) {}
