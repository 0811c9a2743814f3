package admin_test

import (
	"io"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/admin/admintest"
	"kith/control/internal/locate"
	"kith/control/internal/programs"
	"kith/dash"
)

// The page of a node is reachable through both kinds of admin socket.
func TestDash(t *testing.T) {
	for _, file := range admintest.Files {
		t.Run(file, func(t *testing.T) {
			l, err := locate.Listen(filepath.Join(admintest.ShortDir(t), file), "id-of-a", "a")
			if err != nil {
				t.Fatal(err)
			}
			s := &programs.Server{Backend: admintest.New("a"), Listener: l, Dash: &dash.Server{Node: new(cluster.Node)}}
			s.Start()
			defer s.Close()
			c := admin.Open(l.Addr().String())
			defer c.Close()
			page := httptest.NewServer(c.DashHandler())
			defer page.Close()
			for path, want := range map[string]string{"/": "<!doctype html>", "/api/v1/overview": `"headline"`, "/livez": "not ok"} {
				answer, err := page.Client().Get(page.URL + path)
				if err != nil {
					t.Fatal(err)
				}
				body, err := io.ReadAll(answer.Body)
				answer.Body.Close()
				if err != nil || !strings.Contains(string(body), want) || answer.Header.Get("Content-Security-Policy") == "" {
					t.Errorf("%s: %.100s, %v; want %s", path, body, err, want)
				}
			}
			s.Close()
			for path, want := range map[string]int{"/": 200, "/api/v1/stream": 502, "/readyz": 502} {
				w := httptest.NewRecorder()
				c.DashHandler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
				if isPage := strings.Contains(w.Body.String(), "<!doctype html>"); w.Code != want || isPage != (want == 200) {
					t.Errorf("%s without the node: %d %.100s; want %d", path, w.Code, w.Body, want)
				}
			}
		})
	}
}
