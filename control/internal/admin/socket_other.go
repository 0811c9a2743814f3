//go:build !unix

package admin

import "io/fs"

func isOwn(fs.FileInfo) bool { return true }
