package cluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/gossip"
	"kith/internal/traversal"
	"kith/p2p"
	"kith/port"
)

// CheckSleep tells a node how far its two clocks have advanced. In virtual time they cannot differ.
func CheckSleep(n *Node, wall, monotonic time.Duration) {
	n.latest().traversal.CheckSleep(wall, monotonic)
}

// HandleUnchecked adds ports with names of 64 bytes to a running node, whether or not they fit into its record.
func HandleUnchecked(t *testing.T, n *Node, first, last uint16) {
	h := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
	for number := first; number <= last; number++ {
		if err := n.latest().mux.Handle(number, fmt.Sprintf("%064d", number), port.Request, h); err != nil {
			t.Fatal(err)
		}
	}
}

// FixedService starts server, and returns a service that calls through it. Its providers are those that n knows now.
func FixedService(t *testing.T, n *Node, name string, server *p2p.Server) *Service {
	c := &core{node: &Node{Logger: server.Logger}, log: server.Logger, server: server, gossip: new(gossip.Gossip), ctx: t.Context()}
	c.mux = c.node.startMux(c)
	c.traversal = &traversal.Agent{Gossip: c.gossip}
	server.Protocols, server.DialTimeout = []p2p.Protocol{c.mux.Protocol()}, DefaultDialTimeout
	server.Policy = p2p.OnDemand
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		server.Close()
		c.mux.Close()
		c.loops.Wait()
	})
	return fixedService(c, name, n.latest().gossip.Offers(name))
}

func fixedService(c *core, name string, offers []gossip.Offer) *Service {
	s := newService(&Node{state: running, core: c}, name)
	s.core, s.changed, s.joined = c, make(chan struct{}), true
	s.rules = s.node.rules.Rules()
	s.updateLocked(offers)
	return s
}

// OpenClients returns the number of providers with a client.
func OpenClients(s *Service) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.providers {
		if p.client != nil {
			n++
		}
	}
	return n
}

// PauseIsolationChecks makes every check for isolation wait until resume is called. That stops virtual time.
func PauseIsolationChecks(n *Node) (resume func()) {
	mu := &n.latest().isolation.mu
	mu.Lock()
	return sync.OnceFunc(mu.Unlock)
}

// MarkDraining takes the first step of Shutdown.
func MarkDraining(n *Node) { n.latest().draining.Store(true) }

// ConfigureRules gives a node the key allow as Config.Node does, so that a reload replaces it.
func ConfigureRules(n *Node, c *Config) {
	n.Allow = c.Allow
	n.AllowServices = c.AllowServices
	n.configured = c.rules().Clone()
}

// CopyInvitation is for nodes on a simulated network, which have a Transport instead of the paths that Prepare needs.
func CopyInvitation(to, prepared *Node) {
	to.rejoin = prepared.rejoin
	to.StateFile = prepared.StatePath()
}

// CopySlot also gives a node the choice of Prepare, so that it starts as the prepared node would.
func CopySlot(to, prepared *Node) { to.slot = prepared.slot }

// ReattachTime is how long a signer keeps the name of a light member without a host.
const ReattachTime = reattachTime

// SurveySeed is checkSeeds for one seed on a simulated network.
var SurveySeed = (*Node).surveySeed

// CertFiles returns the certificate files, as the node loads them.
func (n *Node) CertFiles() *cert.Files { return n.certFiles() }
