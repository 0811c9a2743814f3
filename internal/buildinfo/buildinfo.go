// Package buildinfo finds the version of Kith in the running program.
package buildinfo

import (
	"reflect"
	"runtime/debug"
	"strings"
)

// Version returns the version of this module, which is that of the program only in the command kith.
func Version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return versionIn(info)
}

func versionIn(info *debug.BuildInfo) string {
	type here struct{} // a release has another module path
	module := strings.TrimSuffix(reflect.TypeFor[here]().PkgPath(), "/internal/buildinfo")
	for _, m := range info.Deps {
		if m.Path == module {
			return m.Version
		}
	}
	return info.Main.Version
}
