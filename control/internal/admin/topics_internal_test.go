package admin

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

func TestPublish_SaysThatAFrozenNodeMayStillPublish(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	frozen, err := net.Listen("unix", "a.sock")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	c := Open("a.sock")
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err = c.Publish(ctx, "", "news", []byte("a\n"), true, time.Second)
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "may still publish") {
		t.Errorf("Publish = %v, want a timeout that says that the lines may still be published", err)
	}
}
