package systems

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"kith/bench/load"
	"kith/cert"
	"kith/cluster"
	"kith/crypto"
	"kith/p2p"
	"kith/topic"
)

const benchTopic = "bench"

// hubs are the publisher and the subscribers of Kith, in that order.
type hubs struct {
	all     []*topic.Hub
	closers []func() error
	readers sync.WaitGroup
	settled time.Time // zero in an open network
}

// Settled implements load.Settler.
func (h *hubs) Settled() time.Time { return h.settled }

// add subscribes to the topic on every hub but the first. A gap counts as a message of a wrong length.
func (h *hubs) add(ctx context.Context, hub *topic.Hub, got func(int)) error {
	if h.all = append(h.all, hub); len(h.all) == 1 {
		return nil
	}
	sub, err := hub.Subscribe(benchTopic)
	if err != nil {
		return err
	}
	h.readers.Go(func() {
		for m, err := range sub.Messages(ctx) {
			if _, gap := errors.AsType[*topic.GapError](err); err == nil || gap {
				got(len(m.Data))
			}
		}
	})
	return nil
}

func (h *hubs) Publish(ctx context.Context, payload []byte) error {
	return h.all[0].Publish(ctx, benchTopic, payload)
}

func (h *hubs) Close() (err error) {
	for _, shut := range h.closers {
		err = errors.Join(err, shut())
	}
	h.readers.Wait()
	return err
}

// Broadcast implements load.Broadcaster with a whole cluster, so the CPU time includes its heartbeats.
func (kithSystem) Broadcast(ctx context.Context, id *load.Identity, subscribers int, got func(int)) (load.Publisher, error) {
	path, err := os.MkdirTemp(id.Dir, "cluster")
	if err != nil {
		return nil, err
	}
	dir := cert.Dir{Path: path}
	if _, err := dir.CreateCA(cert.CAOptions{}); err != nil {
		return nil, err
	}
	h := new(hubs)
	var members []*cluster.Node
	var seeds []string
	for i := range 1 + subscribers {
		n, err := startMember(dir, load.Host(i), seeds)
		if err == nil {
			members, h.closers = append(members, n), append(h.closers, n.Close)
			seeds, err = []string{members[0].Addr().String()}, h.add(ctx, n.Topics(), got)
		}
		if err != nil {
			return nil, errors.Join(err, h.Close())
		}
	}
	for _, n := range members {
		if _, err := n.WaitMembers(ctx, len(members)); err != nil {
			return nil, errors.Join(err, h.Close())
		}
	}
	h.settled = time.Now().Add(11 * time.Second) // for ten seconds, a member finds out how the others can reach it
	return h, nil
}

func startMember(dir cert.Dir, name string, seeds []string) (*cluster.Node, error) {
	if _, err := dir.Issue(cert.NodeOptions{Name: name}); err != nil {
		return nil, err
	}
	n := &cluster.Node{
		CA: dir.CAPath(), Cert: dir.CertPath(name), Key: dir.KeyPath(name),
		ListenAddr: loopback, Seeds: seeds, Logger: slog.New(slog.DiscardHandler),
	}
	return n, n.Start()
}

// Broadcast implements load.Broadcaster.
func (openSystem) Broadcast(ctx context.Context, _ *load.Identity, subscribers int, got func(int)) (load.Publisher, error) {
	h := new(hubs)
	var servers []*p2p.Server
	for _, dials := range load.Dials(1+subscribers, load.FanoutDegree) {
		srv, err := h.startOpen(ctx, got)
		servers = append(servers, srv)
		for i := 0; i < len(dials) && err == nil; i++ {
			_, err = srv.Dial(ctx, servers[dials[i]].Self()) // the lease lasts until the server closes
		}
		if err != nil {
			return nil, errors.Join(err, h.Close())
		}
	}
	return h, nil
}

func (h *hubs) startOpen(ctx context.Context, got func(int)) (*p2p.Server, error) {
	key, err := crypto.GenerateKey()
	if err != nil {
		return nil, err
	}
	quiet := slog.New(slog.DiscardHandler)
	hub := &topic.Hub{PrivateKey: key, Logger: quiet}
	srv := &p2p.Server{PrivateKey: key, ListenAddr: loopback, Protocols: []p2p.Protocol{hub.Protocol()}, Logger: quiet}
	h.closers = append(h.closers, hub.Close, srv.Close)
	return srv, errors.Join(h.add(ctx, hub, got), srv.Start())
}

// natsTopic is a broker and its clients, of which the last one publishes.
type natsTopic struct {
	*natsServer
	clients []*nats.Conn
}

// Broadcast implements load.Broadcaster.
func (natsSystem) Broadcast(_ context.Context, id *load.Identity, subscribers int, got func(int)) (load.Publisher, error) {
	s, err := startBroker(id)
	if err != nil {
		return nil, err
	}
	t := &natsTopic{natsServer: s}
	for i := range subscribers + 1 {
		conn, err := natsConn(id, "client", s.Addr())
		if err != nil {
			return nil, errors.Join(err, t.Close())
		}
		if t.clients = append(t.clients, conn); i == subscribers {
			break
		}
		_, err = conn.Subscribe(benchTopic, func(m *nats.Msg) { got(len(m.Data)) })
		if err = errors.Join(err, conn.Flush()); err != nil {
			return nil, errors.Join(fmt.Errorf("nats: subscribe: %w", err), t.Close())
		}
	}
	return t, nil
}

func (t *natsTopic) Publish(_ context.Context, payload []byte) error {
	return t.clients[len(t.clients)-1].Publish(benchTopic, payload)
}

func (t *natsTopic) Close() error {
	for _, conn := range t.clients {
		conn.Close()
	}
	return t.natsServer.Close()
}
