package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestVersion_IsNotThatOfTheProgram(t *testing.T) {
	own, _ := debug.ReadBuildInfo()
	kith := debug.Module{Path: own.Main.Path, Version: "v0.3.0"}
	other := debug.Module{Path: "example.org/shop", Version: "v7.0.0"}
	for name, info := range map[string]*debug.BuildInfo{
		"the command":   {Main: kith, Deps: []*debug.Module{&other}},
		"a program":     {Main: other, Deps: []*debug.Module{&kith}},
		"a replacement": {Main: other, Deps: []*debug.Module{{Path: kith.Path, Version: "v0.0.0", Replace: &kith}}},
	} {
		if got := versionIn(info); got != kith.Version {
			t.Errorf("version in %s = %q, want %q", name, got, kith.Version)
		}
	}
}
