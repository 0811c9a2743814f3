package topics

import (
	"flag"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"kith/bench/load"
	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/crypto"
	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/topic"
)

var (
	system = flag.String("system", "", "measure only this system")
	which  = load.Case{Kind: load.Spread, Nodes: 4, Size: 256}
	quiet  = slog.New(slog.DiscardHandler)
)

func init() { flag.Func("case", "the load.Case as JSON", which.Set) }

// TestMeasure prints the results. Without flags, it only checks with a few nodes that all messages
// arrive and are counted.
func TestMeasure(t *testing.T) {
	starts := map[string]func(*testing.T) (*load.Scenario, []*topic.Hub){Cluster: startCluster, Open: startOpen}
	for _, name := range Systems() {
		if *system != "" && *system != name {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			scenario, hubs := starts[name](t)
			for i, hub := range hubs {
				subscribe(t, hub, func(data []byte) { scenario.Delivered(i, data) })
			}
			v, err := scenario.Run(func(i int, payload []byte) error { return hubs[i].Publish(t.Context(), "bench", payload) })
			check(t, err)
			check(t, load.PrintValues(v))
			if *system == "" && (v[load.Delivered] != 100 || name == Open && v[load.Copies] < 1) {
				t.Errorf("%s: %v, want 100 %% delivered with at least one copy each", name, v)
			}
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// subscribe ignores gaps, which lower the share of deliveries.
func subscribe(t *testing.T, hub *topic.Hub, got func([]byte)) {
	sub, err := hub.Subscribe("bench")
	check(t, err)
	go func() {
		for m, err := range sub.Messages(t.Context()) {
			if err == nil {
				got(m.Data)
			}
		}
	}()
}

// maxMembers limits a cluster, because 100 members need more than a minute of CPU time. Each has its own
// session with the publisher, so their number does not change the latency.
const maxMembers = 20

// startCluster does not count frames, because a Node runs the protocol of its hub itself.
func startCluster(t *testing.T) (*load.Scenario, []*topic.Hub) {
	small := which
	small.Nodes = min(which.Nodes, maxMembers)
	var names []string
	for i := range small.Nodes {
		names = append(names, load.Host(i))
	}
	c := clustertest.Start(t, func(n *cluster.Node) { n.Logger = quiet }, names...)
	var hubs []*topic.Hub
	for _, name := range names {
		hubs = append(hubs, c.Node(name).Topics())
	}
	return load.NewScenario(small, c.Network), hubs
}

func startOpen(t *testing.T) (*load.Scenario, []*topic.Hub) {
	net := &p2ptest.Network{Seed: 1}
	t.Cleanup(func() { net.Close() })
	scenario := load.NewScenario(which, net)
	var hubs []*topic.Hub
	var servers []*p2p.Server
	for i, dials := range load.Dials(which.Nodes, load.SpreadDegree) {
		key, err := crypto.GenerateKey()
		check(t, err)
		hub := &topic.Hub{PrivateKey: key, Logger: quiet}
		srv := net.Server(load.Host(i), metered(hub.Protocol(), scenario))
		srv.Logger = quiet
		for _, j := range dials {
			srv.StaticNodes = append(srv.StaticNodes, servers[j].Self())
		}
		check(t, srv.Start())
		t.Cleanup(func() {
			hub.Close()
			srv.Close()
		})
		hubs, servers = append(hubs, hub), append(servers, srv)
		time.Sleep(13 * time.Millisecond) // so that the timers of the nodes are not simultaneous
	}
	return scenario, hubs
}

// metered passes the frames of a protocol to the scenario.
func metered(p p2p.Protocol, s *load.Scenario) p2p.Protocol {
	run := p.Run
	p.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error { return run(peer, meter{rw, s}) }
	return p
}

type meter struct {
	rw       p2p.MsgReadWriter
	scenario *load.Scenario
}

func (m meter) WriteMsg(msg p2p.Msg) error {
	m.scenario.Wrote(msg.Payload)
	return m.rw.WriteMsg(msg)
}

func (m meter) ReadMsg() (p2p.Msg, error) {
	msg, err := m.rw.ReadMsg()
	m.scenario.Read(msg.Payload)
	return msg, err
}
