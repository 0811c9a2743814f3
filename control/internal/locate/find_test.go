package locate_test

import (
	"path/filepath"
	"strings"
	"testing"

	"kith/control/internal/admin/admintest"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
)

func TestFind(t *testing.T) {
	dir := admintest.ShortDir(t)
	ctx := t.Context()
	if _, err := locate.Find(ctx, ""); exit.CodeOf(err) != exit.NoNode {
		t.Errorf("Find without a node: %v", err)
	}
	admintest.Open(t, admintest.New("a"), "")
	if c, err := locate.Find(ctx, ""); err != nil {
		t.Errorf("Find with one node: %v", err)
	} else {
		c.Close()
	}
	admintest.Open(t, admintest.New("b"), "")
	elsewhere := filepath.Join(dir, "elsewhere.sock")
	admintest.Open(t, admintest.New("c"), elsewhere)
	t.Chdir(dir)
	token := "t.token" // recognized by its extension
	admintest.Open(t, admintest.New("t"), token)
	_, err := locate.Find(ctx, "")
	if exit.CodeOf(err) != exit.Usage || !strings.Contains(err.Error(), filepath.Join(dir, "kith", "a.sock")) ||
		!strings.Contains(err.Error(), "b.sock  b") {
		t.Errorf("Find with two nodes: %v", err)
	}
	admintest.Open(t, admintest.New("i"), "") // the ids of all nodes begin with this name
	for which, want := range map[string]string{
		"b": "b", "i": "i", "id-of-a": "a", elsewhere: "c", locate.PathIn(locate.Dir(), "b"): "b", token: "t",
	} {
		c, err := locate.Find(ctx, which)
		if err != nil {
			t.Errorf("Find(%s): %v", which, err)
			continue
		}
		if s, err := c.Status(ctx); err != nil || s.Name != want {
			t.Errorf("Find(%s) = %s, %v; want %s", which, s.Name, err, want)
		}
		c.Close()
	}
	for _, which := range []string{"z", filepath.Join(dir, "z.sock")} {
		if _, err := locate.Find(ctx, which); exit.CodeOf(err) != exit.NoNode {
			t.Errorf("Find(%s) = %v, want no node", which, err)
		}
	}
}
