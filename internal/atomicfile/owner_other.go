//go:build !unix

package atomicfile

import "os"

func handOver(*os.File, string, []byte) error { return nil }

// Owner reports false, because files have no numeric owner on this system.
func Owner(string) (user uint32, known bool) { return 0, false }

func imitate(*os.File, string, os.FileInfo) error { return nil }

func isOfMount(error) bool { return false }

func handOverDir(string) error { return nil }

func linkFlag(string) int { return 0 }
