package mtls

import (
	"bytes"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"kith/internal/netlab"
	"kith/internal/tier"
	"kith/p2p"
)

// The test runs again in a network of its own, whose routes choose the algorithm.
func TestTransport_BBR(t *testing.T) {
	tier.Integration(t)
	if len(os.Args) != 3 || os.Args[2] != "sandboxed" {
		if err := netlab.SandboxAttached(t.Context(), "-test.run=^"+t.Name()+"$", "sandboxed"); err != nil {
			t.Fatal(err)
		}
		return
	}
	offered := "cubic"
	if list, err := os.ReadFile("/proc/sys/net/ipv4/tcp_available_congestion_control"); err != nil {
		t.Fatal(err)
	} else if slices.Contains(strings.Fields(string(list)), "bbr") {
		offered = "bbr"
	}
	for _, c := range []struct {
		route    string
		bbr, web bool
		want     string
	}{
		{route: "cubic", want: "cubic"},
		{route: "cubic", bbr: true, want: offered},
		{route: "cubic", bbr: true, web: true, want: offered},
		{route: "reno", bbr: true, want: "reno"},
		{route: "lock cubic", bbr: true, want: "cubic"},
	} {
		if _, err := netlab.Shell("PATH=$PATH:/usr/sbin\nip link set lo up\nip route replace local 127.0.0.1 dev lo table local congctl " + c.route); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		w := newWorld(t)
		a, b := patient(w.transport("a")), w.behind("b", "127.0.0.1/32")
		a.BBR, b.BBR, a.NoQUIC, b.NoQUIC = c.bbr, c.bbr, true, true
		a.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n, sessions := listen(t, b)
		if c.web {
			n.Hosts = []string{reverseProxy(t, n.Hosts[0])}
		}
		for range 2 {
			dialled, accepted := dialTo(t, a, n), nextSession(t, sessions)
			if got := []string{algorithmOf(t, dialled), algorithmOf(t, accepted)}; got[0] != c.want || got[1] != c.want {
				t.Errorf("%+v: the sessions use %v", c, got)
			}
			closeBoth(dialled, accepted)
		}
		if got, refused := strings.Count(log.String(), "cannot use BBR"), c.bbr && c.want == "cubic"; got > 1 || (got == 1) != refused {
			t.Errorf("%+v: %d warnings, want one only after a refusal", c, got)
		}
	}
}

func algorithmOf(t *testing.T, s p2p.Session) (name string) {
	conn := s.(*session).conn.(*tcpCarrier).raw.Conn
	if web, ok := conn.(*webConn); ok {
		conn = web.Conn
	}
	var errGet error
	err := rawTCP(conn).Control(func(fd uintptr) {
		name, errGet = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION)
	})
	if err != nil || errGet != nil {
		t.Fatal(err, errGet)
	}
	return name
}
