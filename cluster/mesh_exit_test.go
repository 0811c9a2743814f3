//go:build !nosecp256k1

package cluster_test

import (
	"io"
	"net"
	"testing"

	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/node"
)

// A node closes its connection and stops, while its last bytes wait for the rate of the relay.
func TestMesh_RelayedSenderExits(t *testing.T) {
	tier.Slow(t)
	const size = 1_000_000
	for _, side := range []string{"dialler", "acceptor"} {
		t.Run(side, func(t *testing.T) {
			withMesh(t, 1, func(t *testing.T, s *simMesh) {
				a, b := s.online(netsim.NoUDP), s.online(netsim.NoUDP)
				ln, err := b.mux.Listen(80, "web")
				s.check(err)
				var from, to net.Conn
				from, err = a.mux.Dial(t.Context(), a.Server, &node.Node{ID: b.id}, 0, 80)
				s.check(err)
				to, err = ln.Accept()
				s.check(err)
				sender := a
				if side == "acceptor" {
					sender, from, to = b, to, from
				}
				defer to.Close()
				go func() {
					from.Write(make([]byte, size))
					from.Close()
					sender.mux.Drain(t.Context())
					sender.Close()
				}()
				if got, err := io.ReadAll(to); len(got) != size || err != nil {
					t.Errorf("read %d of %d bytes: %v", len(got), size, err)
				}
				if st := s.relays[0].mesh.Status().Circuits; st.Bytes < size || st.Delayed == 0 {
					t.Errorf("the relay has carried %d bytes and delayed %d, want all and some", st.Bytes, st.Delayed)
				}
			})
		})
	}
}
