//go:build unix

package locate_test

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"kith/control/internal/admin/admintest"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/internal/tier"
)

// Otherwise kith leave would stop the only node that happens to answer.
func TestFind_CountsNodeThatDoesNotAnswer(t *testing.T) {
	tier.Integration(t)
	admintest.ShortDir(t)
	admintest.Open(t, admintest.New("a"), "")
	stopped, err := net.Listen("unix", filepath.Join(locate.Dir(), "b.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer stopped.Close()
	_, err = locate.Find(t.Context(), "")
	if exit.CodeOf(err) != exit.Usage || !strings.Contains(err.Error(), "b.sock  (does not answer)") {
		t.Errorf("Find = %v, want a list of both nodes", err)
	}
	c, err := locate.Find(t.Context(), "a")
	if err != nil {
		t.Fatalf("Find(a): %v", err)
	}
	c.Close()
}
