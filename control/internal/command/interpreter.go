package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
)

// maxShebang is how much of a script Linux reads to find its interpreter; see execve(2).
const maxShebang = 256

// CheckRunnable is like Check, but a script's interpreter must exist too.
func (h Handler) CheckRunnable() error {
	path, err := exec.LookPath(h.Args[0])
	if err != nil || runtime.GOOS == "windows" {
		return err
	}
	head := readHead(path)
	name := interpreter(head)
	if !strings.Contains(name, "/") { // LookPath would search PATH, unlike the kernel
		return nil
	}
	err = checkInterpreter(name, path)
	if m := envLine.FindStringSubmatch(head); err == nil && m != nil && os.Getenv("PATH") != "" { // env has a default PATH
		return checkInterpreter(m[1], path)
	}
	return err
}

// envLine matches the usual way to find an interpreter in PATH. With options or variables, only env knows the result.
var envLine = regexp.MustCompile(`^#![ \t]*/usr/bin/env[ \t]+(\w[\w.-]*\r?)[ \t]*\n`)

func checkInterpreter(name, path string) error {
	if _, err := exec.LookPath(name); err == nil || errors.Is(err, exec.ErrDot) {
		return nil
	}
	if strings.HasSuffix(name, "\r") {
		return fmt.Errorf("the script %s has CRLF line endings, but needs LF", path)
	}
	return fmt.Errorf("the interpreter %q of %s is missing or not executable", name, path)
}

// readHead ignores errors, because a program can be executable without being readable.
func readHead(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, maxShebang))
	return string(head)
}

// interpreter returns the path after #!, or "" if head has no complete path.
func interpreter(head string) string {
	line, isScript := strings.CutPrefix(head, "#!")
	line = strings.TrimLeft(line, " \t")
	end := strings.IndexAny(line, " \t\n\x00")
	if !isScript || end < 0 {
		return ""
	}
	return line[:end]
}
