package locate

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kith/control/internal/admin"
)

// A node that may write to none of dirs, as in a read-only container, has its socket beside its state file.

const fallbackSuffix = ".kith-admin"

// fallbackPath returns the socket of the node with this state file, or "" if it has none.
func fallbackPath(state string) string {
	abs, err := filepath.Abs(state)
	if state == "" || err != nil {
		return ""
	}
	return PathIn(filepath.Dir(abs), filepath.Base(abs)+fallbackSuffix)
}

func isFallback(path string) bool {
	return strings.HasSuffix(path, fallbackSuffix+socketExt) || strings.HasSuffix(path, fallbackSuffix+admin.TokenExt)
}

// fallbackSockets returns those that a command can find with the working directory and the variables of the node, as
// docker exec has them. Their directories need not be private, so only files of this user count.
func fallbackSockets() (all []string) {
	found, _ := filepath.Glob(filepath.Join("pki", "*"+fallbackSuffix+".*")) // the pattern is valid
	for _, path := range append(found, fallbackPath(os.Getenv("KITH_STATE_FILE"))) {
		if info, err := os.Lstat(path); err == nil && isOwn(info) && isFallback(path) {
			all = append(all, resolve(path))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
