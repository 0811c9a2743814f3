package dash

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"kith/cluster"
)

func TestServer_ReplaceToken(t *testing.T) {
	s := &Server{Node: new(cluster.Node), Addr: "0.0.0.0:0", Token: "old"}
	replace := func(token string, want bool, wantErr error) {
		t.Helper()
		if changed, err := s.ReplaceToken(token); changed != want || !errors.Is(err, wantErr) {
			t.Fatalf("ReplaceToken(%q) = %v, %v, want %v, %v", token, changed, err, want, wantErr)
		}
	}
	replace("new", false, ErrNotStarted)
	page, _, _ := strings.Cut(listening(t, s).URL(), "#")
	replace("", false, ErrNoToken)
	replace("old", false, nil)

	r, err := http.NewRequestWithContext(t.Context(), "GET", page+"api/v1/stream", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer old")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	stream, err := client.Do(r)
	if err != nil || stream.StatusCode != 200 {
		t.Fatalf("the stream is %v, %v", stream, err)
	}
	defer stream.Body.Close()

	replace("new", true, nil)
	if _, err := io.Copy(io.Discard, stream.Body); err != nil {
		t.Errorf("the stream of the old token was not closed: %v", err)
	}
	for token, want := range map[string]int{"old": 401, "new": 200} {
		if status, _, _ := get(t, "GET", page+"api/v1/overview", token); status != want {
			t.Errorf("the %s token gets %d, want %d", token, status, want)
		}
	}
	s.Close()
	replace("next", false, ErrClosed)
}
