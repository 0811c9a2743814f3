package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"kith/cert"
)

// maxFile is the largest configuration or certificate file.
const maxFile = 1 << 20

// input returns a reader of f whose end means that the data is complete. Ctrl-C stops all programs of a pipeline, and
// the writer's exit can close the pipe before this process has noticed the same signal. Reading then fails instead.
func (a *app) input(f io.Reader) io.Reader {
	if f, ok := f.(*os.File); ok {
		if info, err := f.Stat(); err == nil && (info.Mode().IsRegular() || info.Mode()&fs.ModeCharDevice != 0) {
			return f // no signal ends a file or a terminal
		}
	}
	return pipeInput{f, a}
}

type pipeInput struct {
	pipe io.Reader
	app  *app
}

func (p pipeInput) Read(b []byte) (int, error) {
	n, err := p.pipe.Read(b)
	if err == io.EOF {
		p.app.awaitSignals()
		err = cmp.Or(p.app.ctx.Err(), err)
	}
	return n, err
}

// readInput reads a file, or standard input if the name is "-". More than limit bytes are an error.
// Ctrl-C and SIGTERM interrupt the wait for a pipe.
func readInput(a *app, file string, limit int) ([]byte, error) {
	var data []byte
	err := interruptible(a.ctx, func() (err error) {
		if file == "-" {
			data, err = readLimited(a.input(a.stdin), "standard input", limit)
			return err
		}
		f, err := os.Open(file) // may be a pipe too
		if err != nil {
			return err
		}
		defer f.Close()
		data, err = readLimited(a.input(f), file, limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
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
		err = &tooLongError{name, limit}
	}
	return data, err
}

// A tooLongError reports an input that was not read to its end.
type tooLongError struct {
	name  string
	limit int
}

func (e *tooLongError) Error() string {
	return fmt.Sprintf("%s has more than %d bytes", e.name, e.limit)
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
