package main

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
)

func mustJoin(t *testing.T, peers ...string) *chat {
	t.Helper()
	c, err := join("127.0.0.1:0", peers)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.leave() })
	return c
}

// Alice and Carol are connected only through Bob. Alice writes before the connections exist.
func TestChat_LinesAreForwarded(t *testing.T) {
	tier.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	bob := mustJoin(t).server.Self().String()
	carol, alice := mustJoin(t, bob), mustJoin(t, bob)

	var warnings strings.Builder
	typed := "hello\n\x1b[2J\n" + strings.Repeat("x", 1001) + "\nbye\n"
	if err := alice.send(ctx, strings.NewReader(typed), &warnings); err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(warnings.String(), "not sent"); got != 2 {
		t.Errorf("warnings = %q, want two", warnings.String())
	}

	screen, out := io.Pipe()
	go func() { out.CloseWithError(carol.print(ctx, out)) }()
	lines := bufio.NewScanner(screen)
	for _, text := range []string{"hello", "bye"} {
		want := alice.server.Self().ID.Hex()[:8] + ": " + text
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("Carol sees %q, %v, want %q", lines.Text(), lines.Err(), want)
		}
	}
}

func TestJoin_RejectsInvalidPeer(t *testing.T) {
	if _, err := join("127.0.0.1:0", []string{"nobody"}); err == nil {
		t.Error("join(nobody) = nil, want an error")
	}
}
