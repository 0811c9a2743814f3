package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"kith/cmd/kith/internal/tunnel"
	"kith/internal/safetext"
)

const (
	// maxEntries limits a list, and maxError the text of an error.
	maxEntries = 10_000
	maxError   = 1 << 10
)

var (
	errReadOnly = errors.New("the folder can only be read; kith expose --files DIR --write also accepts files")
	errOutside  = errors.New("the path must be relative to the exposed folder and stay in it")
	errFolder   = errors.New("it is a folder")
	errSpecial  = errors.New("it is neither a file nor a folder")
)

// A Server offers the files of a folder and those below it. Symbolic links out of it do not work. It is
// safe for concurrent use.
type Server struct {
	// Dir is opened for each call, so it may be replaced while the server runs.
	Dir string
	// Write lets callers create and replace files.
	Write bool
}

// Check reports whether the directory can be opened now.
func (s *Server) Check() error {
	root, err := os.OpenRoot(s.Dir)
	if err != nil {
		return err
	}
	return root.Close()
}

// Serve answers one call. The caller must close conn. The other side receives the error as well.
func (s *Server) Serve(conn io.ReadWriter) error {
	w := newWire(conn)
	call, err := w.read()
	if err == nil {
		err = s.answer(w, call)
	}
	if _, theirs := errors.AsType[RemoteError](err); err != nil && !theirs {
		_ = w.write(message{Error: safetext.Clip(plain(err).Error(), maxError)}) // the connection may be broken
	}
	return err
}

// Handle serves and closes one connection. It returns an error only for a failure that the operator of this
// member should see.
func (s *Server) Handle(ctx context.Context, conn tunnel.Conn) error {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { tunnel.Reset(conn, errors.New("the folder is no longer exposed")) })
	defer stop()
	if err := s.Serve(conn); err != nil { // the other side prints the error
		return s.Check()
	}
	return nil
}

// plain removes the name of the file from an error, because the caller knows it as another one.
func plain(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		err = e.Err
	}
	return err
}

func (s *Server) answer(w *wire, call message) error {
	name, err := localName(call.Path)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(s.Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	switch call.Op {
	case opGet:
		f, err := openRegular(root, name)
		if err != nil {
			return err
		}
		defer f.Close()
		return w.send(f, nil)
	case opPut:
		if !s.Write {
			return errReadOnly
		}
		if name, err = target(root, call, name); err != nil {
			return err
		}
		return w.receive(root, name, nil)
	case opList:
		return listDir(root, w, name)
	}
	return fmt.Errorf("unknown operation %q", safetext.Line(call.Op, 20))
}

// localName converts the path of a call, which has slashes, to that of this system. Symbolic links in it
// are checked by the Root.
func localName(p string) (string, error) {
	clean := path.Clean(cmp.Or(p, "."))
	if !fs.ValidPath(clean) { // absolute, or it begins with ..
		return "", errOutside
	}
	name, err := filepath.Localize(clean) // rejects C: and backslashes on Windows
	if err != nil {
		return "", errOutside
	}
	return name, nil
}

// target returns the name of a new file. If the path is a folder, that is the name of the original in it.
func target(root *os.Root, call message, name string) (string, error) {
	info, err := root.Stat(name)
	isDir := err == nil && info.IsDir()
	switch {
	case !isDir && !strings.HasSuffix(call.Path, "/"):
		return name, nil
	case !isDir:
		return "", cmp.Or(err, fs.ErrNotExist)
	}
	base, err := localName(call.Name)
	if err != nil || base == "." || strings.Contains(call.Name, "/") {
		return "", errOutside
	}
	return filepath.Join(name, base), nil
}

// openRegular opens a file to read it. It does not open pipes, which would block, and devices.
func openRegular(root *os.Root, name string) (*os.File, error) {
	info, err := root.Stat(name)
	if err != nil {
		return nil, err
	}
	if err := checkRegular(info); err != nil {
		return nil, err
	}
	return root.Open(name)
}

func checkRegular(info fs.FileInfo) error {
	switch {
	case info.IsDir():
		return errFolder
	case !info.Mode().IsRegular():
		return errSpecial
	}
	return nil
}

func listDir(root *os.Root, w *wire, name string) error {
	info, err := root.Stat(name)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return errors.Join(w.write(entryOf(info)), w.write(message{}))
	}
	dir, err := root.Open(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	all, err := dir.ReadDir(maxEntries + 1)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if len(all) > maxEntries {
		return fmt.Errorf("the folder has more than %d files", maxEntries)
	}
	for _, e := range all {
		info, err := root.Stat(filepath.Join(name, e.Name())) // of what a link refers to
		if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
			continue // it cannot be copied
		}
		m := entryOf(info)
		m.Entry.Name = e.Name()
		if err := w.write(m); err != nil {
			return err
		}
	}
	return w.write(message{})
}

func entryOf(info fs.FileInfo) message {
	return message{Entry: &Entry{info.Name(), info.Size(), info.IsDir()}}
}
