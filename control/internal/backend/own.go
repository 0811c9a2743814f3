package backend

import (
	"context"
	"errors"
	"sync"

	"kith/cluster"
	"kith/control/internal/programs"
	"kith/internal/oneway"
	"kith/internal/wiring"
	"kith/node"
	"kith/port"
)

// A programService is a service as one program calls it. Requests use the node's Service, which knows the load of all.
type programService struct {
	node   *cluster.Node
	shared *cluster.Service
	own    func() *cluster.Service // creates it for the first one-way message
}

func (b *Backend) programService(program *programs.OwnServices, shared *cluster.Service) programService {
	open := func() (programs.OwnService, func()) {
		return wiring.Of(b.cluster.node).OwnService(b.cluster.node, shared.Name())
	}
	own := func() *cluster.Service { return program.Get(shared.Name(), open).(*cluster.Service) }
	return programService{b.cluster.node, shared, sync.OnceValue(own)}
}

func (s programService) RequestIndex(ctx context.Context, index uint32, data []byte) ([]byte, error) {
	return s.shared.RequestIndex(ctx, index, data)
}

func (s programService) Send(ctx context.Context, data []byte) error { return s.own().Send(ctx, data) }

func (s programService) TrySend(data []byte) bool { return s.own().TrySend(data) }

func (s programService) room(all bool) oneway.Room {
	return wiring.Of(s.node).ServiceRoom(s.own(), all)
}

func (s programService) members() (all []node.ID) {
	for _, p := range s.shared.Providers() {
		all = append(all, p.Member.ID)
	}
	return all
}

// sendAll uses the clients of the program whose operation has the context.
func (g group) sendAll(ctx context.Context, data []byte) error {
	if program := programs.ServicesOf(ctx); program != nil {
		return g.backend.programService(program, g.Service).own().SendAll(ctx, data)
	}
	return sendShared(ctx, g.SendAll, data)
}

// sendShared sends the message of an HTTP request. These share their clients, which keeps consecutive commands in order.
// An error about earlier messages is therefore not for this request. The log has it, and confirm has told their senders.
func sendShared(ctx context.Context, send func(context.Context, []byte) error, data []byte) error {
	for {
		err := send(ctx, data)
		if _, isEarlier := errors.AsType[*port.UnconfirmedError](err); !isEarlier { // each loss is returned only once
			return err
		}
	}
}
