//go:build !unix

package locate

import "io/fs"

func isOwn(fs.FileInfo) bool { return true }

// ownerOf returns the same for all files, because their directory is private.
func ownerOf(fs.FileInfo) int { return -1 }
