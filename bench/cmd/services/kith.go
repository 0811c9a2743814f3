//go:build linux

package main

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"kith/cluster"
	"kith/port"
	"kith/topic"
)

func (e *end) newNode(i int, seeds ...string) *cluster.Node {
	e.node = &cluster.Node{
		CA: pki.CAPath(), Cert: pki.CertPath(nodeName(i)), Key: pki.KeyPath(nodeName(i)),
		ListenAddr: e.host() + ":0", Seeds: seeds, Logger: slog.New(slog.DiscardHandler),
	}
	return e.node
}

func (e *end) answerKith(ctx context.Context, m *port.Message) ([]byte, error) {
	return e.answer(ctx, m.Data)
}

func serveKith(e *end) string {
	n := e.newNode(0)
	must(n.Start())
	switch e.kind {
	case requests, fetched:
		must(n.Handle(1, service, port.Request, port.HandlerFunc(e.answerKith)))
	case oneWay:
		must(n.Handle(1, service, port.Send, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			e.meter.received(m.Data)
			return nil, nil
		})))
	case published:
		go e.readTopic(get(n.Topics().Subscribe(service)))
	case streamed:
		go e.readConn(get(n.Listen(1, service)))
	}
	e.overloaded = func() bool {
		return slices.ContainsFunc(n.Problems(), func(p cluster.NodeProblem) bool { return p.Kind == cluster.ProblemPort })
	}
	return n.Addr().String()
}

// readTopic fails the measurement at a gap, because NATS loses nothing in this case.
func (e *end) readTopic(sub *topic.Subscription) {
	for m, err := range sub.Messages(context.Background()) {
		must(err)
		e.meter.received(m.Data)
	}
}

func dialKith(e *end, node int) call {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	n := e.newNode(node, e.Server.Addr)
	must(n.Start())
	must(n.AwaitJoin(ctx))
	if e.kind == published {
		// This opens the stream before the load begins.
		must(n.Topics().Publish(ctx, service, nil))
		must(n.Topics().Flush(ctx))
		return func(ctx context.Context, data []byte) ([]byte, error) {
			return nil, n.Topics().Publish(ctx, service, data)
		}
	}
	for len(n.Service(service).Providers()) == 0 {
		must(ctx.Err())
		time.Sleep(10 * ms)
	}
	switch e.kind {
	case oneWay:
		return func(ctx context.Context, data []byte) ([]byte, error) { return nil, n.Service(service).Send(ctx, data) }
	case streamed:
		return writeTo(get(n.Service(service).Dial(ctx)))
	}
	return func(ctx context.Context, data []byte) ([]byte, error) { return n.Service(service).Request(ctx, data) }
}
