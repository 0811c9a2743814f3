package script_test

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"kith/cluster"
	"kith/p2p/p2ptest"
	"kith/script"
)

// A slowLog delays the end of Start, which logs that the node is listening.
type slowLog struct {
	slog.Handler
	delay time.Duration
}

func (l slowLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "listening" {
		time.Sleep(l.delay)
	}
	return nil
}

// On a busy machine, a node can join before its Start returns.
func TestP2PNat_ReportsEarlierMembersOnce(t *testing.T) {
	for _, delay := range []time.Duration{0, 50 * time.Millisecond} {
		inVirtualTime(t, func(t *testing.T) {
			net := new(p2ptest.Network)
			t.Cleanup(func() { net.Close() })
			a := runProgram(t, net, "a", files(t, "main.js", preamble+`
start().then((p2p) => p2p.on("leave", () => p2p.close()))`)+"/main.js", nil)
			a.waitStarted(0)
			b := runProgram(t, net, "b", files(t, "main.js", preamble+`
start().then((p2p) => {
  for (const event of ["member", "joined"]) p2p.on(event, (m) => console.log(event, m.name, m.state));
  setTimeout(() => p2p.close(), 1000);
})`)+"/main.js", func(p *script.Program) {
				prepare := p.Prepare
				p.Prepare = func(n *cluster.Node, conf *cluster.Config) error {
					err := prepare(n, conf)
					n.Logger = slog.New(slowLog{slog.NewTextHandler(io.Discard, nil), delay})
					return err
				}
			})
			for _, r := range []*testProgram{b, a} {
				if code, err := r.wait(); code != 0 || err != nil {
					t.Errorf("Run = %d, %v, want 0, nil", code, err)
				}
			}
			if got, want := b.out.String(), "member a alive\njoined a alive\n"; got != want {
				t.Errorf("with a delay of %v, stdout = %q, want %q", delay, got, want)
			}
		})
	}
}
