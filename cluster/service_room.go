package cluster

import (
	"kith/internal/oneway"
	"kith/internal/wiring"
	"kith/port"
)

// ServiceRoom returns what Send, or with all SendAll, takes without waiting for a receiver. Any provider may get the
// next message, so the fullest stream decides. Send needs one open stream, and SendAll one to each provider.
func (*nodeInternals) ServiceRoom(s *Service, all bool) (room oneway.Room) {
	if !s.losses.Empty() {
		return room
	}
	for _, client := range s.sendClients() {
		var own oneway.Room
		if client != nil {
			own = wiring.Of(client).Room(client)
		}
		switch {
		case own.Stream == nil && all:
			return own
		case room.Stream == nil:
			room = own
		case own.Stream != nil:
			room = room.Shared(own)
		}
	}
	return room
}

// sendClients returns the client of each provider of mode Send, or nil for one that has none.
func (s *Service) sendClients() (clients []*port.Client) {
	s.mu.Lock()
	defer s.unlock()
	s.refreshLocked()
	for _, p := range s.providers {
		if p.living() && p.takes(port.Send) {
			clients = append(clients, p.client)
		}
	}
	return clients
}
