//go:build !unix

package locate

import "io/fs"

func isOwn(fs.FileInfo) bool { return true }
