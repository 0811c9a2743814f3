package port

import (
	"log/slog"
	"testing"

	"kith/cert"
	"kith/crypto"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The transports differ in the size of their frames, and so in where a fragment ends.
func TestHeader_ArrivesOverEachTransport(t *testing.T) {
	quiet, ca := slog.New(slog.DiscardHandler), must(cert.CreateCA(cert.CAOptions{Name: "test"}))
	overTLS := func(noTCP bool) *p2p.Server {
		own := must(ca.Issue(cert.NodeOptions{Name: "a"}))
		credentials := must(cert.FromPEM(cert.EncodeCerts(ca.Cert), cert.EncodeCerts(own.Cert), must(cert.EncodeKey(own.Key))))
		return &p2p.Server{Transport: &mtls.Transport{Credentials: credentials, NoTCP: noTCP, Logger: quiet}}
	}
	for name, newServer := range map[string]func() *p2p.Server{
		"TCP":  func() *p2p.Server { return overTLS(false) },
		"QUIC": func() *p2p.Server { return overTLS(true) },
		"RLPx": func() *p2p.Server { return &p2p.Server{PrivateKey: must(crypto.GenerateKey())} },
	} {
		t.Run(name, func(t *testing.T) {
			start := func(m *Mux) *p2p.Server {
				s := newServer()
				s.ListenAddr, s.Policy, s.Protocols, s.Logger = "127.0.0.1:0", p2p.OnDemand, []p2p.Protocol{m.Protocol()}, quiet
				if err := s.Start(); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() {
					s.Close()
					m.Close()
				})
				return s
			}
			near, far := new(Mux), new(Mux)
			dialer, server := start(near), start(far)
			to := &node.Node{ID: server.Self().ID, Hosts: []string{server.Addr().String()}}
			if name == "RLPx" {
				to = server.Self()
			}
			for _, mode := range []Mode{Request, Send} {
				got := collect(t, far, uint16(mode), mode)
				checkHeadersArrive(t, must(near.Connect(t.Context(), dialer, to, 0, uint16(mode))), got)
			}
		})
	}
}
