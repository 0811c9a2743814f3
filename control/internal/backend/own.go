package backend

import (
	"context"
	"errors"
	"hash/maphash"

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
	own    *cluster.Service // for one-way messages

	returned *returnWait
}

// An ownService implements programs.OwnService.
type ownService struct {
	*cluster.Service
	node    *cluster.Node
	release func()
}

func (s ownService) IsEmpty() bool { return wiring.Of(s.node).IsEmptyService(s.Service) }
func (s ownService) Close()        { s.release() }

// programService returns a service for use until done is called.
func (b *Backend) programService(program *programs.OwnServices, shared *cluster.Service) (_ programService, done func()) {
	n := b.cluster.node
	own, done := program.Use(shared.Name(), func(seed maphash.Seed) programs.OwnService {
		s, release := wiring.Of(n).OwnService(n, shared.Name(), seed)
		return ownService{s, n, release}
	})
	return programService{n, shared, own.(ownService).Service, &b.returned}, done
}

func (s programService) RequestIndex(ctx context.Context, index uint32, data []byte) ([]byte, error) {
	s.returned.awaitService(ctx, s.shared)
	return s.shared.RequestIndex(ctx, index, data)
}

func (s programService) Send(ctx context.Context, data []byte) error {
	s.returned.awaitService(ctx, s.shared)
	return s.own.Send(ctx, data)
}

func (s programService) TrySend(data []byte) bool { return s.own.TrySend(data) }

func (s programService) room(all bool) oneway.Room {
	return wiring.Of(s.node).ServiceRoom(s.own, all)
}

func (s programService) awaitsProvider() bool { return wiring.Of(s.node).AwaitsProvider(s.own) }

func (s programService) members() (all []node.ID) {
	for _, p := range s.shared.Providers() {
		all = append(all, p.Member.ID)
	}
	return all
}

// sendAll uses the clients of the program whose operation has the context.
func (g group) sendAll(ctx context.Context, data []byte) error {
	if program := programs.ServicesOf(ctx); program != nil {
		s, done := g.backend.programService(program, g.Service)
		defer done()
		return s.own.SendAll(ctx, data)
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
