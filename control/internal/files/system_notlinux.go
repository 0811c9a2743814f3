//go:build !linux

package files

import (
	"io/fs"
	"os"
)

func readACL(*os.File) ([]byte, error) { return nil, nil }

func writeACL(*os.File, []byte) error { return nil }

func leastOfACL([]byte) fs.FileMode { return 0 }
