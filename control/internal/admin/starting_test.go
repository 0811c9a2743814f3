package admin_test

import (
	"os"
	"path/filepath"
	"testing"

	"kith/control/internal/admin"
)

func TestAwaitStart(t *testing.T) {
	dir := shortDir(t)
	ctx := t.Context()
	if admin.AwaitStart(ctx, admin.StartNode) {
		t.Error("AwaitStart = true before any start")
	}
	ready := admin.AnnounceStart(admin.StartNode)
	if admin.AwaitStart(ctx, admin.StartService) {
		t.Error("AwaitStart of services = true while a node is starting")
	}
	found := make(chan bool)
	go func() { found <- admin.AwaitStart(ctx, admin.StartNode) }()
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
