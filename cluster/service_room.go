package cluster

import (
	"kith/internal/oneway"
	"kith/internal/wiring"
	"kith/port"
)

// ServiceRoom returns what Send, or with all SendAll, takes without waiting for a receiver. Any provider may get the
// next message, so the fullest stream decides.
func (*nodeInternals) ServiceRoom(s *Service, all bool) (room oneway.Room) {
	clients := s.sendClients()
	switch {
	case !s.losses.Empty():
		return room // the next message has to report them
	case all && len(clients) > 1:
		return room // a message that waits for one provider would hold the next ones back from the others
	}
	for _, client := range clients {
		var own oneway.Room
		if client != nil {
			own = wiring.Of(client).Room(client)
		}
		switch {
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
