// Package buildinfo finds the version of Kith in the running program.
package buildinfo

import (
	"cmp"
	"reflect"
	"runtime/debug"
	"strings"
)

// Version returns the version of this module, which is that of the program only in the command kith. It is
// never empty.
func Version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return cmp.Or(versionIn(info), "(devel)")
}

func versionIn(info *debug.BuildInfo) string {
	type here struct{} // a release has another module path
	module := strings.TrimSuffix(reflect.TypeFor[here]().PkgPath(), "/internal/buildinfo")
	for _, m := range info.Deps {
		if m.Path == module {
			return cmp.Or(m.Replace, m).Version // with a replacement, the required version is arbitrary
		}
	}
	return info.Main.Version
}
