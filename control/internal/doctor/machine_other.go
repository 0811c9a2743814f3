//go:build !unix

package doctor

// Windows has no limits that need attention.

const bufferHint = ""

func fileLimit() (uint64, error) { return 1 << 62, nil }

func receiveBuffer(size int) (int, error) { return size, nil }
