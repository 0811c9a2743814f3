package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kith/internal/tier"
)

func TestBuild_DistIsUpToDate(t *testing.T) {
	tier.Integration(t)
	if _, err := exec.LookPath("npm"); err != nil {
		t.Skip("SKIP build: no npm")
	}
	dist := t.TempDir()
	if err := build("../js", dist); err != nil {
		for _, offline := range []string{"ENOTFOUND", "EAI_AGAIN", "ECONNREFUSED", "ETIMEDOUT", "ENETUNREACH", "ENOTCACHED"} {
			if strings.Contains(err.Error(), offline) {
				t.Skip("SKIP build: no network")
			}
		}
		t.Fatal(err)
	}
	made, have := folder(t, dist), folder(t, "../dist")
	for name := range have {
		if made[name] == nil {
			t.Errorf("dist/%s is not created by the build", name)
		}
	}
	for name, data := range made {
		if !bytes.Equal(data, have[name]) {
			t.Errorf("dist/%s is out of date: run go run ./script/internal/prelude/build", name)
		}
	}
}

func folder(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := make(map[string][]byte)
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if files[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
	}
	return files
}
