package mtls

import (
	"os"
	"runtime"
	"testing"

	"kith/cert"
	"kith/node"
	"kith/p2p"
)

var someNode = &node.Node{Hosts: []string{"127.0.0.1:1"}}

func TestTransport_WithoutCredentials(t *testing.T) {
	for name, tr := range map[string]*Transport{"none": {}, "not started": {Credentials: new(cert.Files)}} {
		if !tr.ID().IsZero() {
			t.Errorf("%s: ID() = %v, want zero", name, tr.ID())
		}
		if _, err := tr.Listen(t.Context(), "127.0.0.1:0"); err == nil {
			t.Errorf("%s: Listen() = nil", name)
		}
		if _, err := tr.Dial(t.Context(), someNode); err == nil {
			t.Errorf("%s: Dial() = nil", name)
		}
	}
}

// Closed sessions release their file descriptors and goroutines.
func TestTransport_ReleasesEverything(t *testing.T) {
	files := func() int {
		entries, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Skip("SKIP descriptors: no /proc/self/fd")
		}
		return len(entries)
	}
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	n, sessions := listen(t, b)
	connect := func(datagrams bool) {
		dialled := dialTo(t, a, n)
		accepted := nextSession(t, sessions)
		as, _ := openBoth(t, dialled, accepted, twoChannels)
		if datagrams {
			if err := as[0].(p2p.Datagrams).OpenDatagrams(t.Context()); err != nil {
				t.Errorf("OpenDatagrams() = %v", err)
			}
		}
		closeBoth(dialled, accepted)
	}
	connect(true)
	descriptors, goroutines := files(), runtime.NumGoroutine()
	for i := range 50 {
		connect(i%5 == 0)
	}
	waitFor(t, func() bool { return files() <= descriptors && runtime.NumGoroutine() <= goroutines+2 })
	waitFor(t, func() bool { return socketCount(a) == 0 && socketCount(b) == 1 })
	if len(b.sessions) != 0 {
		t.Errorf("%d sessions remain, want 0", len(b.sessions))
	}
}
