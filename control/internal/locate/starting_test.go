package locate_test

import (
	"os"
	"path/filepath"
	"testing"

	"kith/control/internal/admin/admintest"
	"kith/control/internal/locate"
)

func TestAwaitStart(t *testing.T) {
	dir := admintest.ShortDir(t)
	ctx := t.Context()
	if locate.AwaitStart(ctx, locate.StartNode) {
		t.Error("AwaitStart = true before any start")
	}
	ready := locate.AnnounceStart(locate.StartNode)
	if locate.AwaitStart(ctx, locate.StartService) {
		t.Error("AwaitStart of services = true while a node is starting")
	}
	found := make(chan bool)
	go func() { found <- locate.AwaitStart(ctx, locate.StartNode) }()
	select {
	case <-found:
		t.Error("AwaitStart has returned before the node was ready")
	default:
	}
	ready()
	<-found // false if the node was ready first
	ready()
	if entries, err := os.ReadDir(filepath.Join(dir, "kith", "starting")); err != nil || len(entries) != 0 {
		t.Errorf("files left: %v, %v", entries, err)
	}
}
