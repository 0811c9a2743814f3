package cluster

import (
	"context"
	"net"

	"kith/internal/balance"
	"kith/internal/inband"
	"kith/port"
)

// judge returns the outcome of an attempt. An [inband.Caller] decides whether a reply is an error.
func (s *Service) judge(ctx context.Context, p *provider, reply []byte, err error) balance.Outcome {
	if err != nil {
		reply = nil
	}
	if caller, ok := ctx.(inband.Caller); ok {
		outcome := caller.Attempted(s.addrOf(p), reply)
		if err == nil {
			return outcome
		}
	}
	return outcomeOf(err)
}

// addrOf returns a port.Addr with the name in the certificate, which it parses only once.
func (s *Service) addrOf(p *provider) net.Addr {
	p.addrOnce.Do(func() {
		p.addr = port.Addr{Node: p.ref, Name: s.core.certified(p.ref.ID, p.member).Name, Port: p.port.Number}
	})
	return p.addr
}
