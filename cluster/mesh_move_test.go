//go:build !nosecp256k1

package cluster_test

import (
	"bytes"
	"io"
	"testing"

	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/node"
)

func TestMesh_ConnectionLeavesRelay(t *testing.T) {
	tier.Slow(t)
	for name, kind := range map[string]netsim.NATKind{"tcp": noRouter, "quic": netsim.PortRestricted} {
		t.Run(name, func(t *testing.T) {
			withMesh(t, 1, func(t *testing.T, s *simMesh) {
				a, b := s.online(netsim.PortRestricted), s.online(kind)
				ln, err := b.mux.Listen(80, "web")
				s.check(err)
				near, err := a.mux.Dial(t.Context(), a.Server, &node.Node{ID: b.id}, 0, 80)
				s.check(err)
				defer near.Close()
				far, err := ln.Accept()
				s.check(err)
				data := bytes.Repeat([]byte("abcdefg"), 600_000)
				go func() {
					far.Write(data)
					far.Close()
				}()
				got, err := io.ReadAll(near)
				if err != nil || !bytes.Equal(got, data) {
					t.Errorf("ReadAll = %d bytes, %v, want the %d that were sent", len(got), err, len(data))
				}
				relayed := s.relays[0].mesh.Status().Circuits.Bytes
				t.Logf("the relay has carried %d bytes", relayed)
				if relayed > 2e6 || near.ResumeTimeout() != 0 {
					t.Errorf("%d relayed bytes and a ResumeTimeout of %v, want under half of the data and 0", relayed, near.ResumeTimeout())
				}
			})
		})
	}
}
