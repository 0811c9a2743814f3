//go:build unix

package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestCheckRunnable_AgreesWithEnv(t *testing.T) {
	t.Setenv("PATH", "/usr/bin:/bin") // the caller's may lack sh
	for line, runs := range map[string]bool{
		"#!/usr/bin/env sh\n":                 true,
		"#! /usr/bin/env\tsh \n":              true,
		"#!/usr/bin/env -S NAME=value sh\n":   true,
		"#!/usr/bin/env sh\r\n":               false,
		"#!/usr/bin/env missing-python3.12\n": false,
	} {
		path := filepath.Join(t.TempDir(), "script")
		if err := os.WriteFile(path, []byte(line), 0o700); err != nil {
			t.Fatal(err)
		}
		checked := Handler{Args: []string{path}}.CheckRunnable()
		ran := exec.Command(path).Run()
		if (checked == nil) != runs || (ran == nil) != runs {
			t.Errorf("with %q, CheckRunnable = %v and Run = %v; want success: %t", line, checked, ran, runs)
		}
	}
}
