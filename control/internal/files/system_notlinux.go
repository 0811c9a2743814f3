//go:build !linux

package files

import (
	"io/fs"
	"os"
	"time"
)

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }

func readACL(*os.File) ([]byte, error) { return nil, nil }

func writeACL(*os.File, []byte) error { return nil }

func leastOfACL([]byte) fs.FileMode { return 0 }

func syncFileSystem([]*commit) bool { return false }
