package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"kith/cert"
)

// maxFile is the largest configuration or certificate file.
const maxFile = 1 << 20

// readInput reads a file, or standard input if the name is "-". More than limit bytes are an error.
// Ctrl-C and SIGTERM end the wait for a pipe.
func readInput(a *app, file string, limit int) ([]byte, error) {
	type result struct {
		data []byte
		err  error
	}
	done := make(chan result, 1)
	go func() { // may only end with the process, because nothing interrupts a read from a pipe
		var r result
		if file == "-" {
			r.data, r.err = readLimited(a.stdin, "standard input", limit)
		} else {
			r.data, r.err = readFile(file, limit)
		}
		done <- r
	}()
	select {
	case r := <-done:
		return r.data, r.err
	case <-a.ctx.Done():
		return nil, a.ctx.Err()
	}
}

func readFile(file string, limit int) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readLimited(f, file, limit)
}

func readLimited(r io.Reader, name string, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(data) > limit {
		err = fmt.Errorf("%s has more than %d bytes", name, limit)
	}
	return data, err
}

func readPEM[T any](path string, decode func([]byte) ([]T, error)) ([]T, error) {
	data, err := readFile(path, maxFile)
	if err != nil {
		return nil, err
	}
	all, err := decode(data)
	if err != nil {
		return nil, &cert.FileError{File: path, Err: err}
	}
	return all, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
