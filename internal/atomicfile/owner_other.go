//go:build !unix

package atomicfile

import "os"

func handOver(*os.File, string, []byte) error { return nil }

func handOverDir(string) error { return nil }

func linkFlag(string) int { return 0 }
