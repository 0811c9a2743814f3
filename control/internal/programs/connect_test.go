package programs_test

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/admin/admintest"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/control/internal/programs"
	"kith/control/internal/tunnel"
)

func TestConnect(t *testing.T) {
	for _, file := range admintest.Files {
		t.Run(file, func(t *testing.T) {
			c := admintest.Open(t, admintest.New("a"), filepath.Join(admintest.ShortDir(t), file))
			connect := func(to admin.Target) (string, error) {
				s, err := c.Connect(t.Context(), to, time.Minute)
				if err != nil {
					return "", err
				}
				defer s.Close()
				if _, err := io.WriteString(s, strings.Repeat("x", 3<<20)); err != nil {
					t.Fatal(err)
				}
				if err := s.CloseWrite(); err != nil {
					t.Fatal(err)
				}
				got, err := io.ReadAll(s)
				return string(got), err
			}
			// The other side answers at the end of the data.
			if got, err := connect(admin.Target{Peer: "b", Port: 7}); err != nil || len(got) != 3<<20 {
				t.Errorf("%d bytes returned, %v", len(got), err)
			}
			_, err := connect(admin.Target{Peer: "b", Port: 8})
			if _, ok := errors.AsType[tunnel.ResetError](err); !ok || !strings.Contains(err.Error(), "reset") {
				t.Errorf("after a reset: %v", err)
			}
			if _, err := connect(admin.Target{Peer: "@none"}); exit.CodeOf(err) != exit.NotFound || err.Error() != "@none does not exist" {
				t.Errorf("without a port: %v", err)
			}
			if _, err := connect(admin.Target{Peer: "b"}); exit.CodeOf(err) != exit.Usage {
				t.Errorf("a peer without a port: %v", err)
			}
		})
	}
}

// Open connections are closed when the server closes, and those of a command when the command exits.
func TestConnect_Ends(t *testing.T) {
	admintest.ShortDir(t)
	f := admintest.New("a")
	l, err := locate.Listen("", f.ID, f.Name)
	if err != nil {
		t.Fatal(err)
	}
	s := &programs.Server{Backend: f, Listener: l}
	s.Start()
	c := admin.Open(l.Addr().String())
	defer c.Close()
	stream, err := c.Connect(t.Context(), admin.Target{Peer: "b", Port: 7}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	s.Close()
	if _, err := stream.Read(make([]byte, 1)); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("Read after the end of the server = %v, want an error", err)
	}
}
