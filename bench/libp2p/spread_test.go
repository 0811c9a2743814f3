package main

import (
	"context"
	"flag"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"

	"kith/bench/load"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

var which = load.Case{Kind: load.Spread, Nodes: 10, Size: 256}

func init() {
	flag.String("system", "", "ignored, because there is only gossipsub")
	flag.Func("case", "the load.Case as JSON", which.Set)
}

// TestMeasure runs gossipsub on the sessions of p2ptest, so that it has the same delays, losses and
// neighbours as Kith in package topics.
func TestMeasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := &p2ptest.Network{Seed: 1}
		defer time.Sleep(5 * time.Minute) // until the timers of gossipsub have noticed the end
		defer net.Close()
		scenario := load.NewScenario(which, net)
		var readers sync.WaitGroup
		defer readers.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()

		var servers []*p2p.Server
		var topics []*pubsub.Topic
		for i, dials := range load.Dials(which.Nodes, load.SpreadDegree) {
			h := newSimHost(t, load.Host(i), scenario)
			defer h.store.Close()
			topic, err := join(ctx, h, &readers, func(data []byte) { scenario.Delivered(i, data) })
			check(t, err)
			srv := net.Server(load.Host(i), p2p.Protocol{Name: "meshsub", Length: 1, Run: h.run})
			srv.Logger = slog.New(slog.DiscardHandler)
			for _, j := range dials {
				srv.StaticNodes = append(srv.StaticNodes, servers[j].Self())
			}
			check(t, srv.Start())
			defer srv.Close()
			servers, topics = append(servers, srv), append(topics, topic)
			time.Sleep(13 * time.Millisecond) // so that the heartbeats are not simultaneous
		}
		values, err := scenario.Run(func(i int, payload []byte) error { return topics[i].Publish(ctx, payload) })
		check(t, err)
		check(t, load.PrintValues(values))
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// peerID converts the ID of a host, which is its ed25519 key.
func peerID(id node.ID) (peer.ID, error) {
	key, err := crypto.UnmarshalEd25519PublicKey(id[:])
	if err != nil {
		return "", err
	}
	return peer.IDFromPublicKey(key)
}

// A simHost has the methods of a libp2p host that gossipsub calls. The embedded interfaces of this
// and the following types are nil.
type simHost struct {
	host.Host
	id       peer.ID
	store    peerstore.Peerstore
	bus      event.Bus
	joined   event.Emitter
	handler  network.StreamHandler
	scenario *load.Scenario
	network  simNetwork
}

func newSimHost(t *testing.T, name string, scenario *load.Scenario) *simHost {
	h := &simHost{bus: eventbus.NewBus(), scenario: scenario}
	key, err := crypto.UnmarshalEd25519PrivateKey(p2ptest.Key(name))
	check(t, err)
	h.id, err = peerID(p2ptest.ID(name))
	check(t, err)
	h.store, err = pstoremem.NewPeerstore()
	check(t, err)
	check(t, h.store.AddPrivKey(h.id, key))
	h.joined, err = h.bus.Emitter(new(event.EvtPeerIdentificationCompleted))
	check(t, err)
	return h
}

// run gives gossipsub a session as a connection, with one stream in each direction.
func (h *simHost) run(p *p2p.Peer, rw p2p.MsgReadWriter) error {
	id, err := peerID(p.ID())
	if err != nil {
		return err
	}
	c := &simConn{id: id, peer: p, rw: rw, scenario: h.scenario}
	h.network.conns.Store(id, c)
	defer h.network.conns.CompareAndDelete(id, c)
	if err := h.joined.Emit(event.EvtPeerIdentificationCompleted{Peer: id, Protocols: []protocol.ID{version}}); err != nil {
		return err
	}
	h.handler(&simStream{conn: c, inbound: true})
	return nil
}

const version = pubsub.GossipSubID_v12

func (h *simHost) ID() peer.ID                      { return h.id }
func (h *simHost) Peerstore() peerstore.Peerstore   { return h.store }
func (h *simHost) EventBus() event.Bus              { return h.bus }
func (h *simHost) Network() network.Network         { return &h.network }
func (h *simHost) ConnManager() connmgr.ConnManager { return connmgr.NullConnMgr{} }

func (h *simHost) SetStreamHandler(_ protocol.ID, handler network.StreamHandler) { h.handler = handler }

func (h *simHost) NewStream(_ context.Context, id peer.ID, _ ...protocol.ID) (network.Stream, error) {
	conns := h.network.ConnsToPeer(id)
	if conns == nil {
		return nil, network.ErrNoConn
	}
	return conns[0].GetStreams()[0], nil
}

type simNetwork struct {
	network.Network
	conns sync.Map // *simConn by peer.ID
}

// Peers is only called before the server starts.
func (n *simNetwork) Peers() []peer.ID { return nil }

func (n *simNetwork) ConnsToPeer(id peer.ID) []network.Conn {
	if c, ok := n.conns.Load(id); ok {
		return []network.Conn{c.(*simConn)}
	}
	return nil
}

func (n *simNetwork) Connectedness(id peer.ID) network.Connectedness {
	if n.ConnsToPeer(id) == nil {
		return network.NotConnected
	}
	return network.Connected
}

type simConn struct {
	network.Conn
	id       peer.ID
	peer     *p2p.Peer
	rw       p2p.MsgReadWriter
	scenario *load.Scenario
}

func (c *simConn) RemotePeer() peer.ID          { return c.id }
func (c *simConn) GetStreams() []network.Stream { return []network.Stream{&simStream{conn: c}} }

func (c *simConn) Stat() network.ConnStats {
	if c.peer.Inbound() {
		return network.ConnStats{Stats: network.Stats{Direction: network.DirInbound}}
	}
	return network.ConnStats{Stats: network.Stats{Direction: network.DirOutbound}}
}

type simStream struct {
	network.Stream
	conn    *simConn
	inbound bool
	unread  []byte
}

func (s *simStream) Conn() network.Conn               { return s.conn }
func (s *simStream) Protocol() protocol.ID            { return version }
func (s *simStream) SetWriteDeadline(time.Time) error { return nil }
func (s *simStream) Reset() error                     { return nil }
func (s *simStream) Close() error                     { return nil }

func (s *simStream) Write(frame []byte) (int, error) {
	s.conn.scenario.Wrote(frame)
	return len(frame), s.conn.rw.WriteMsg(p2p.Msg{Payload: frame})
}

// Read of an outbound stream only waits for the end of the connection.
func (s *simStream) Read(b []byte) (int, error) {
	if !s.inbound {
		<-s.conn.peer.Done()
		return 0, io.EOF
	}
	if len(s.unread) == 0 {
		msg, err := s.conn.rw.ReadMsg()
		if err != nil {
			return 0, err
		}
		s.conn.scenario.Read(msg.Payload)
		s.unread = msg.Payload
	}
	n := copy(b, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}
