package port

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p"
	"kith/p2p/p2ptest"
)

// A slowWriter is a session without p2p.Direct, as over RLPx, whose writer is scheduled late.
type slowWriter struct{ p2p.MsgReadWriter }

func (w slowWriter) WriteMsg(m p2p.Msg) error {
	time.Sleep(100 * time.Millisecond)
	return w.MsgReadWriter.WriteMsg(m)
}

func TestMux_DrainWaitsForAdapter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{a: new(Mux), b: new(Mux), net: new(p2ptest.Network)}
		proto := r.b.Protocol()
		proto.Run = func(p *p2p.Peer, rw p2p.MsgReadWriter) error { return r.b.run(p, slowWriter{rw}) }
		r.srvA, r.srvB, r.nodeB = r.start(t, "a", r.a), r.net.Server("b", proto), r.net.Transport("b").Node(p2ptest.Port)
		r.srvB.Logger = slog.New(slog.DiscardHandler)
		if err := r.srvB.Start(); err != nil {
			t.Fatal(err)
		}
		defer r.close(t)
		stopped := make(chan error, 1)
		handle(t, r.b, 1, Request, func(context.Context, *Message) ([]byte, error) {
			go func() {
				err := r.b.Drain(t.Context())
				r.srvB.Close()
				stopped <- err
			}()
			return []byte("last"), nil
		})
		if reply, err := r.connect(t, 1).Request(t.Context(), nil); string(reply) != "last" || err != nil {
			t.Errorf("Request = %q, %v, want the reply", reply, err)
		}
		if err := <-stopped; err != nil {
			t.Errorf("Drain = %v", err)
		}
	})
}
