package admin_test

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/control/internal/admin"
)

// awaitName waits until the node with this name answers at the path of c.
func awaitName(t *testing.T, c *admin.Client, name string) {
	t.Helper()
	var s admin.Status
	var err error
	for end := time.Now().Add(5 * time.Minute); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if s, err = c.Status(t.Context()); err == nil && s.Name == name {
			return
		}
	}
	t.Fatalf("Status = %q, %v; want %s", s.Name, err, name)
}

func TestListener_CreatesDeletedFileAgain(t *testing.T) {
	for _, file := range files {
		for _, deleted := range []string{file, ""} { // the file, or its whole directory
			t.Run(file+" "+deleted, func(t *testing.T) {
				dir := filepath.Join(shortDir(t), "d")
				c := open(t, newFake("a"), filepath.Join(dir, file))
				if err := os.RemoveAll(filepath.Join(dir, deleted)); err != nil {
					t.Fatal(err)
				}
				awaitName(t, c, "a")
			})
		}
	}
}

func TestListener_SecondRunWaitsForFirst(t *testing.T) {
	for _, file := range files {
		t.Run(file, func(t *testing.T) {
			path := filepath.Join(shortDir(t), file)
			serve := func(name string) *admin.Server {
				l, err := admin.Listen(path, "id-of-a", "a")
				if err != nil {
					t.Fatal(err)
				}
				f := newFake(name)
				f.id = "id-of-a"
				s := &admin.Server{Backend: f, Listener: l}
				s.Start()
				return s
			}
			c := admin.Open(path)
			defer c.Close()
			first := serve("first")
			serve("stopped").Close()
			awaitName(t, c, "first")
			second := serve("second")
			awaitName(t, c, "first")
			first.Close()
			awaitName(t, c, "second")
			second.Close()
			if _, err := os.Lstat(path); !os.IsNotExist(err) {
				t.Errorf("the file after both runs: %v, want none", err)
			}
		})
	}
}

func TestListen_KeepsFilesOfOtherPrograms(t *testing.T) {
	dir := shortDir(t)
	l, err := net.Listen("unix", filepath.Join(dir, "http.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { _ = http.Serve(l, http.NotFoundHandler()) }()
	for name, content := range map[string]string{"plain.sock": "precious", "github.token": "precious"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("plain.sock", filepath.Join(dir, "link.sock")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"http.sock": "another program listens there", "plain.sock": "there is another file",
		"github.token": "there is another file", "link.sock": "there is another file",
	} {
		path := filepath.Join(dir, name)
		before, err := os.Lstat(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := admin.Listen(path, "id", "x"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Listen(%s) = %v, want %q", name, err, want)
		}
		if after, err := os.Lstat(path); err != nil || !os.SameFile(before, after) {
			t.Errorf("%s was replaced: %v", name, err)
		}
	}
}

func TestListen_RelativePathInDeepDirectory(t *testing.T) {
	dir := filepath.Join(shortDir(t), strings.Repeat("x", 110))
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	abs := filepath.Join(dir, "a.sock")
	if err := admin.CheckPath("a.sock"); err != nil {
		t.Errorf("CheckPath(a.sock) = %v", err)
	}
	if err := admin.CheckPath(abs); err == nil {
		t.Errorf("CheckPath(%s) = nil, want that it is too long", abs)
	}
	if got := open(t, newFake("a"), "a.sock").Path(); got != abs {
		t.Errorf("the listener has the address %s, want %s", got, abs)
	}
	c := admin.Open("a.sock")
	defer c.Close()
	awaitName(t, c, "a")
	if _, err := admin.Listen("a.sock", "id-of-b", "b"); err == nil || !strings.Contains(err.Error(), "node a (id-of-a) listens there") {
		t.Errorf("Listen of another node = %v, want that a listens there", err)
	}
}
