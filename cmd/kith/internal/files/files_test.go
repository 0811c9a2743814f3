package files

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// A folder is a Server with its directory.
type folder struct {
	Server
	dir string
}

func newFolder(t *testing.T) *folder {
	t.Helper()
	dir := t.TempDir()
	return &folder{Server{Dir: dir, Write: true}, dir}
}

func openRoot(t *testing.T, dir string) *os.Root {
	t.Helper()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root
}

// connect returns a connection with buffers, which net.Pipe does not have.
func connect(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

// call runs f with a connection to the server.
func (s *folder) call(t *testing.T, f func(io.ReadWriter) error) error {
	t.Helper()
	client, server := connect(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer server.Close()
		_ = s.Serve(server)
	}()
	err := f(client)
	client.Close()
	<-done
	return err
}

func write(t *testing.T, dir, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, data, 0o666); err != nil {
		t.Fatal(err)
	}
	return path
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b) // never fails
	return b
}

// checkFiles checks that a directory has these files only, with this data.
func checkFiles(t *testing.T, dir string, want map[string][]byte) {
	t.Helper()
	all, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range all {
		got, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if data, ok := want[e.Name()]; err != nil || !ok || !bytes.Equal(got, data) {
			t.Errorf("%s has %d bytes (%v), want %d", e.Name(), len(got), err, len(data))
		}
	}
	if len(all) != len(want) {
		t.Errorf("the folder has %d files, want %d", len(all), len(want))
	}
}

func (s *folder) put(t *testing.T, original, path string, progress Progress) error {
	t.Helper()
	f, err := os.Open(original)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	return s.call(t, func(c io.ReadWriter) error { return Put(c, path, f, progress) })
}

func TestCopy(t *testing.T) {
	for _, size := range []int{0, 1, bufferSize, 3<<20 + 1} {
		s, data := newFolder(t), random(size)
		original := write(t, t.TempDir(), "a", data)
		if err := os.Mkdir(filepath.Join(s.dir, "sub"), 0o777); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{"", "b", "sub", "sub/c"} {
			if err := s.put(t, original, path, nil); err != nil {
				t.Fatalf("Put(%q): %v", path, err)
			}
		}
		checkFiles(t, filepath.Join(s.dir, "sub"), map[string][]byte{"a": data, "c": data})
		to := t.TempDir()
		err := s.call(t, func(c io.ReadWriter) error { return Get(c, "sub/c", openRoot(t, to), "d", nil) })
		if err != nil {
			t.Fatalf("Get: %v", err)
		}
		checkFiles(t, to, map[string][]byte{"d": data})
	}
}

// A limitedConn fails after a number of bytes.
type limitedConn struct {
	net.Conn
	left int
}

func (c *limitedConn) Write(b []byte) (int, error) {
	if c.left -= len(b); c.left < 0 {
		c.Conn.Close()
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(b)
}

// An interrupted copy leaves the old file unchanged, and the next one continues, unless the original
// has changed.
func TestPut_Resumes(t *testing.T) {
	for _, changed := range []bool{false, true} {
		s, data := newFolder(t), random(1<<20)
		from := t.TempDir()
		write(t, s.dir, "a", []byte("old"))
		f, err := os.Open(write(t, from, "a", data))
		if err != nil {
			t.Fatal(err)
		}
		err = s.call(t, func(c io.ReadWriter) error { return Put(&limitedConn{c.(net.Conn), 600 << 10}, "", f, nil) })
		f.Close()
		if err == nil {
			t.Fatal("Put over a broken connection has succeeded")
		}
		if got, err := os.ReadFile(filepath.Join(s.dir, "a")); string(got) != "old" {
			t.Errorf("the old file is %d bytes (%v)", len(got), err)
		}
		if changed {
			data[7]++
		}
		first := int64(-1)
		err = s.put(t, write(t, from, "a", data), "", func(done, _ int64) {
			if first < 0 {
				first = done
			}
		})
		if err != nil || (first > 512<<10) == changed {
			t.Errorf("changed=%v: second Put = %v, beginning at %d", changed, err, first)
		}
		checkFiles(t, s.dir, map[string][]byte{"a": data})
	}
}

func TestPaths_StayInFolder(t *testing.T) {
	s := newFolder(t)
	outside := t.TempDir()
	secret := write(t, outside, "secret", []byte("secret"))
	if err := os.Symlink(outside, filepath.Join(s.dir, "link")); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(secret, filepath.Join(s.dir, "file")); err != nil {
		t.Fatal(err)
	}
	paths := []string{secret, "link/secret", "file", "../" + filepath.Base(outside) + "/secret", "a/../../x", "/", ".."}
	if runtime.GOOS == "windows" {
		paths = append(paths, `C:\x`, `C:x`, `..\x`, `\\host\share\x`, "NUL", "x:stream")
	}
	to := t.TempDir()
	for _, p := range paths {
		if err := s.call(t, func(c io.ReadWriter) error { return Get(c, p, openRoot(t, to), "x", nil) }); err == nil {
			t.Errorf("Get(%q) has succeeded", p)
		}
		if err := s.call(t, func(c io.ReadWriter) error { _, err := List(c, p); return err }); err == nil {
			t.Errorf("List(%q) has succeeded", p)
		}
		if p == "file" {
			continue // a new file replaces the link
		}
		if err := s.put(t, write(t, t.TempDir(), "secret", nil), p, nil); err == nil {
			t.Errorf("Put(%q) has succeeded", p)
		}
	}
	checkFiles(t, to, nil)
	checkFiles(t, outside, map[string][]byte{"secret": []byte("secret")})
	for _, name := range []string{"../x", "..", ".", "a/b", "/x"} { // a peer can send any name
		err := s.call(t, func(c io.ReadWriter) error {
			w := newWire(c)
			return errors.Join(w.write(message{Op: opPut, Name: name}), func() error { _, err := w.read(); return err }())
		})
		if _, ok := errors.AsType[RemoteError](err); !ok {
			t.Errorf("Put with the name %q = %v, want an error of the server", name, err)
		}
	}
}

func TestErrors(t *testing.T) {
	s := newFolder(t)
	write(t, s.dir, "a", []byte("data"))
	readOnly := &folder{Server{Dir: s.Dir}, s.dir}
	original, to := write(t, t.TempDir(), "b", nil), t.TempDir()
	get := func(s *folder, path string) error {
		return s.call(t, func(c io.ReadWriter) error { return Get(c, path, openRoot(t, to), "x", nil) })
	}
	for want, err := range map[string]error{
		"no such file":         get(s, "b"),
		"it is a folder":       get(s, "."),
		"can only be read":     readOnly.put(t, original, "b", nil),
		"not a directory":      s.put(t, original, "a/b", nil),
		"no such file or dire": s.put(t, original, "new/", nil),
		"unknown operation": s.call(t, func(c io.ReadWriter) error {
			w := newWire(c)
			_ = w.write(message{Op: "x"})
			_, err := w.read()
			return err
		}),
	} {
		if _, ok := errors.AsType[RemoteError](err); !ok || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %q, want %q", err, want)
		}
	}
	checkFiles(t, to, nil)
	checkFiles(t, s.dir, map[string][]byte{"a": []byte("data")})
}

// Data that does not match the hash at its end never gets the name of the file.
func TestGet_Corrupted(t *testing.T) {
	client, server := connect(t)
	go func() {
		defer server.Close()
		w := newWire(server)
		_, _ = w.read()
		_, _ = w.read()
		_ = w.write(message{Size: 4})
		_, _ = server.Write(append([]byte("data"), make([]byte, 32)...))
		_, _ = io.Copy(io.Discard, server)
	}()
	to := t.TempDir()
	err := Get(client, "a", openRoot(t, to), "a", nil)
	client.Close()
	if !errors.Is(err, errSum) {
		t.Errorf("Get = %v, want %v", err, errSum)
	}
	checkFiles(t, to, nil)
}

func TestPut_TwoAtOnce(t *testing.T) {
	s := newFolder(t)
	p, err := openPartial(openRoot(t, s.Dir), "a")
	if err != nil {
		t.Fatal(err)
	}
	original := write(t, t.TempDir(), "a", []byte("data"))
	if err := s.put(t, original, "", nil); err == nil || err.Error() != errBusy.Error() {
		t.Errorf("Put during another one = %v, want %v", err, errBusy)
	}
	p.end()
	if err := s.put(t, original, "", nil); err != nil {
		t.Errorf("Put after the other one = %v", err)
	}
}

func TestList(t *testing.T) {
	s := newFolder(t)
	write(t, s.dir, "a\x1b[31m", []byte("data"))
	if err := os.Mkdir(filepath.Join(s.dir, "sub"), 0o777); err != nil {
		t.Fatal(err)
	}
	var got []Entry
	err := s.call(t, func(c io.ReadWriter) (err error) { got, err = List(c, ""); return err })
	if err != nil || len(got) != 2 || got[0] != (Entry{"a\x1b[31m", 4, false}) || got[1].Name != "sub" || !got[1].Folder {
		t.Errorf("List = %v, %v", got, err)
	}
}

// Whatever a peer sends, the server answers or ends, and stays in its folder.
func FuzzServer(f *testing.F) {
	f.Add([]byte(`{"op":"get","path":"a"}` + "\n{}\n{}\n"))
	f.Add([]byte(`{"op":"put","path":"b"}` + "\n" + `{"size":3}` + "\nabc"))
	f.Add([]byte(`{"op":"put","name":"../x"}` + "\n" + `{"size":9223372036854775807,"from":1}` + "\n"))
	f.Add([]byte(`{"op":"list"}` + "\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		parent := t.TempDir()
		dir := filepath.Join(parent, "dir")
		if err := os.Mkdir(dir, 0o777); err != nil {
			t.Fatal(err)
		}
		write(t, dir, "a", []byte("data"))
		_ = (&Server{Dir: dir, Write: true}).Serve(struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(data), io.Discard})
		if all, err := os.ReadDir(parent); err != nil || len(all) != 1 {
			t.Errorf("the server has written outside its folder: %v, %v", all, err)
		}
	})
}
