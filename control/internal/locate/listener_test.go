package locate_test

import (
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/admin/admintest"
	"kith/control/internal/locate"
	"kith/control/internal/programs"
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
	for _, file := range admintest.Files {
		for _, deleted := range []string{file, ""} { // the file, or its whole directory
			t.Run(file+" "+deleted, func(t *testing.T) {
				dir := filepath.Join(admintest.ShortDir(t), "d")
				c := admintest.Open(t, admintest.New("a"), filepath.Join(dir, file))
				if err := os.RemoveAll(filepath.Join(dir, deleted)); err != nil {
					t.Fatal(err)
				}
				awaitName(t, c, "a")
			})
		}
	}
}

func TestListener_SecondRunWaitsForFirst(t *testing.T) {
	for _, file := range admintest.Files {
		t.Run(file, func(t *testing.T) {
			path := filepath.Join(admintest.ShortDir(t), file)
			serve := func(name string) *programs.Server {
				l, err := locate.Listen(path, "id-of-a", "a")
				if err != nil {
					t.Fatal(err)
				}
				f := admintest.New(name)
				f.ID = "id-of-a"
				s := &programs.Server{Backend: f, Listener: l}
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
	dir := admintest.ShortDir(t)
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
		if _, err := locate.Listen(path, "id", "x"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Listen(%s) = %v, want %q", name, err, want)
		}
		if after, err := os.Lstat(path); err != nil || !os.SameFile(before, after) {
			t.Errorf("%s was replaced: %v", name, err)
		}
	}
}

func TestListen_RelativePathInDeepDirectory(t *testing.T) {
	dir := filepath.Join(admintest.ShortDir(t), strings.Repeat("x", 110))
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	abs := filepath.Join(dir, "a.sock")
	if err := locate.CheckPath("a.sock"); err != nil {
		t.Errorf("CheckPath(a.sock) = %v", err)
	}
	if err := locate.CheckPath(abs); err == nil {
		t.Errorf("CheckPath(%s) = nil, want that it is too long", abs)
	}
	if got := admintest.Open(t, admintest.New("a"), "a.sock").Path(); got != abs {
		t.Errorf("the listener has the address %s, want %s", got, abs)
	}
	c := admin.Open("a.sock")
	defer c.Close()
	awaitName(t, c, "a")
	if _, err := locate.Listen("a.sock", "id-of-b", "b"); err == nil || !strings.Contains(err.Error(), "node a (id-of-a) listens there") {
		t.Errorf("Listen of another node = %v, want that a listens there", err)
	}
}

func TestListen_OnlyOwnerHasAccess(t *testing.T) {
	dir := admintest.ShortDir(t)
	admintest.Open(t, admintest.New("a"), "")
	for path, want := range map[string]fs.FileMode{filepath.Join(dir, "kith"): 0o700, locate.PathIn(locate.Dir(), "a"): 0o600} {
		info, err := os.Lstat(path)
		if err != nil || info.Mode().Perm() != want {
			t.Errorf("%s has mode %v, %v; want %v", path, info.Mode().Perm(), err, want)
		}
	}
	token := filepath.Join(dir, "t.token")
	admintest.Open(t, admintest.New("t"), token)
	if info, err := os.Lstat(token); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%s: %v, %v", token, info, err)
	}
	data, err := os.ReadFile(token)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(data), `"address":"`)
	addr, _, _ := strings.Cut(rest, `"`)
	r, err := http.Get("http://" + addr + "/v1/status")
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusConflict {
		t.Errorf("request without the token: %s", r.Status)
	}
	if err := os.Chmod(filepath.Join(dir, "kith"), 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := locate.Find(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "other users can access") {
		t.Errorf("Find in a directory with mode 0777: %v", err)
	}
	if _, err := locate.Listen("", "id", "x"); err == nil || !strings.Contains(err.Error(), "other users can access") {
		t.Errorf("Listen in a directory with mode 0777: %v", err)
	}
}

func TestListen_PathInUse(t *testing.T) {
	dir := admintest.ShortDir(t)
	for _, file := range admintest.Files {
		path := filepath.Join(dir, file)
		first, err := locate.Listen(path, "id-of-a", "a")
		if err != nil {
			t.Fatal(err)
		}
		s := &programs.Server{Backend: admintest.New("a"), Listener: first}
		s.Start()
		_, err = locate.Listen(path, "id-of-b", "b")
		if err == nil || !strings.Contains(err.Error(), "node a (id-of-a) listens there") {
			t.Errorf("Listen of another node at %s = %v", file, err)
		}
		s.Close()
	}
	plain := filepath.Join(dir, "plain.sock")
	if err := os.WriteFile(plain, []byte("precious"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := locate.Listen(plain, "id", "x"); err == nil {
		t.Error("Listen has replaced an ordinary file")
	}
	_, err := locate.Listen(filepath.Join(dir, strings.Repeat("x", 90), "s.sock"), "id", "x")
	if err == nil || !strings.Contains(err.Error(), "can have at most") {
		t.Errorf("Listen at a long path = %v", err)
	}
}

func TestListen_RemovesStaleSockets(t *testing.T) {
	admintest.ShortDir(t)
	admintest.Open(t, admintest.New("a"), "")
	stale := locate.PathIn(locate.Dir(), "old")
	if err := os.Rename(locate.PathIn(locate.Dir(), "a"), stale); err != nil { // a process listens, so it must stay
		t.Fatal(err)
	}
	admintest.Open(t, admintest.New("b"), "")
	if _, err := os.Lstat(stale); err != nil {
		t.Errorf("socket in use: %v", err)
	}
	ln, err := locate.Listen("", "id", "c")
	if err != nil {
		t.Fatal(err)
	}
	gone := ln.Addr().String()
	if err := os.Rename(gone, gone+".sock"); err != nil { // as after a kill
		t.Fatal(err)
	}
	ln.Close()
	admintest.Open(t, admintest.New("d"), "")
	if _, err := os.Lstat(gone + ".sock"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("stale socket: %v, want that it is removed", err)
	}
}

func TestListen_LongDefaultPath(t *testing.T) {
	long := filepath.Join(admintest.ShortDir(t), strings.Repeat("x", 90))
	t.Setenv("XDG_RUNTIME_DIR", long)
	c := admintest.Open(t, admintest.New("a"), "")
	if s, err := c.Status(t.Context()); err != nil || s.Name != "a" {
		t.Errorf("Status = %+v, %v", s, err)
	}
	if found, err := locate.Find(t.Context(), ""); err != nil || found.Path() != c.Path() {
		t.Errorf("Find = %v, %v", found, err)
	}
}
