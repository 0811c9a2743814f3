package topic_test

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/crypto"
	"kith/internal/seeded"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/topic"
)

// A testbed has complete nodes on a simulated network. The tests that use it know only the public API.
type testbed interface {
	network() *p2ptest.Network
	// hub returns that of the latest generation on a host, and id the ID with which it publishes.
	hub(host int) *topic.Hub
	id(host int) node.ID
	// kill stops a node without notifying its peers. If silent is set, its connections are not even reset.
	kill(host int, silent bool)
	restart(host int)
}

func hostName(i int) string { return fmt.Sprint("n", i) }

var noLog = slog.New(slog.DiscardHandler)

func inBothNetworks(t *testing.T, f func(t *testing.T, open bool)) {
	t.Run("cluster", func(t *testing.T) { f(t, false) })
	t.Run("open", func(t *testing.T) { f(t, true) })
}

// newTestbed returns a cluster, or an open network in which all nodes are neighbours.
func newTestbed(t *testing.T, open bool, hosts int, configure func(*topic.Hub)) testbed {
	if !open {
		return newClusterTestbed(t, hosts, configure)
	}
	dials := make([][]int, hosts)
	for i := range dials {
		for j := range i {
			dials[i] = append(dials[i], j)
		}
	}
	defer time.Sleep(time.Second)
	return newOpenTestbed(t, 1, dials, configure, nil)
}

type clusterTestbed struct{ *clustertest.Cluster }

func newClusterTestbed(t *testing.T, hosts int, configure func(*topic.Hub)) testbed {
	var names []string
	for i := range hosts {
		names = append(names, hostName(i))
	}
	return clusterTestbed{clustertest.Start(t, func(n *cluster.Node) {
		n.Logger = noLog
		configure(n.Topics())
	}, names...)}
}

func (c clusterTestbed) network() *p2ptest.Network { return c.Network }
func (c clusterTestbed) hub(host int) *topic.Hub   { return c.Node(hostName(host)).Topics() }
func (c clusterTestbed) id(host int) node.ID       { return p2ptest.ID(hostName(host)) }
func (c clusterTestbed) restart(host int)          { c.Restart(hostName(host)) }

func (c clusterTestbed) kill(host int, silent bool) {
	if silent {
		c.Network.Crash(hostName(host))
	}
	c.Kill(hostName(host))
}

type openTestbed struct {
	t         *testing.T
	net       *p2ptest.Network
	dials     [][]int // by host: the earlier hosts that it stays connected to
	configure func(*topic.Hub)
	wrap      func(host int, rw p2p.MsgReadWriter) p2p.MsgReadWriter // may be nil
	hubs      []*topic.Hub
	servers   []*p2p.Server
	closing   sync.WaitGroup
}

func newOpenTestbed(t *testing.T, seed uint64, dials [][]int, configure func(*topic.Hub), wrap func(int, p2p.MsgReadWriter) p2p.MsgReadWriter) testbed {
	o := &openTestbed{
		t: t, net: &p2ptest.Network{Seed: seeded.Scenario(t, seed), Delay: time.Millisecond}, dials: dials, configure: configure, wrap: wrap,
		hubs: make([]*topic.Hub, len(dials)), servers: make([]*p2p.Server, len(dials)),
	}
	for host := range dials {
		o.start(host)
	}
	t.Cleanup(func() {
		for host := range dials {
			o.kill(host, false)
		}
		o.closing.Wait()
		o.net.Close()
	})
	return o
}

func (o *openTestbed) key(host int) *crypto.PrivateKey {
	secret := sha256.Sum256([]byte(hostName(host)))
	key, err := crypto.ParseKey(secret[:])
	if err != nil {
		o.t.Fatal(err)
	}
	return key
}

func (o *openTestbed) start(host int) {
	hub := &topic.Hub{PrivateKey: o.key(host), Logger: noLog}
	o.configure(hub)
	protocol := hub.Protocol()
	if run := protocol.Run; o.wrap != nil {
		protocol.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error { return run(peer, o.wrap(host, rw)) }
	}
	srv := o.net.Server(hostName(host), protocol)
	srv.Logger = noLog
	if err := srv.Start(); err != nil {
		o.t.Fatal(err)
	}
	for _, other := range o.dials[host] {
		if err := srv.AddPeer(o.net.Transport(hostName(other)).Node(p2ptest.Port)); err != nil {
			o.t.Fatal(err)
		}
	}
	o.hubs[host], o.servers[host] = hub, srv
}

func (o *openTestbed) network() *p2ptest.Network { return o.net }
func (o *openTestbed) hub(host int) *topic.Hub   { return o.hubs[host] }
func (o *openTestbed) id(host int) node.ID       { return node.V4ID(o.key(host).Public()) }

func (o *openTestbed) kill(host int, silent bool) {
	if silent {
		o.net.Crash(hostName(host))
	}
	o.net.Kill(hostName(host))
	hub, srv := o.hubs[host], o.servers[host]
	o.closing.Go(func() {
		srv.Close()
		hub.Close()
	})
}

func (o *openTestbed) restart(host int) {
	time.Sleep(time.Millisecond) // the generation must increase
	o.start(host)
}
