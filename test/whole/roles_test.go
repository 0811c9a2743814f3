//go:build !nosecp256k1

package whole

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/crypto"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/internal/wiring"
	"kith/kithgrpc"
	"kith/mesh"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
	"kith/topic"
)

// A nodeRole is a way to run Kith.
type nodeRole struct {
	name      string
	inCluster bool // create sets process.node
	light     bool
	create    func(*process) nodeProgram
}

var (
	clusterRole = &nodeRole{name: "cluster", inCluster: true, create: newClusterProgram}
	lightRole   = &nodeRole{name: "light", inCluster: true, light: true, create: newClusterProgram}
	meshRole    = &nodeRole{name: "mesh", create: newMeshProgram}
)

// A nodeProgram is what workloads and events need from every role. The exported methods are those of cluster.Node.
type nodeProgram interface {
	Start() error
	AwaitJoin(context.Context) error
	Shutdown(context.Context) error
	Close() error
	Flush(context.Context) error // that of the port.Mux
	Handle(uint16, string, port.Mode, port.Handler) error
	Listen(uint16, string) (net.Listener, error)
	Withdraw(uint16) *port.Withdrawal
	Unhandle(uint16) bool
	Ports() []port.Port
	Topics() *topic.Hub
	connect(ctx context.Context, to *worldMember, number uint16) (*port.Client, error)
	dial(ctx context.Context, to *worldMember, number uint16) (net.Conn, error)
	portStats() port.Stats
}

// A process is one generation of a member.
type process struct {
	*world
	member     *worldMember
	generation int
	host       *netsim.Machine
	program    nodeProgram
	node       *cluster.Node    // nil in an open network
	rpc        *kithgrpc.Server // likewise

	alive       context.Context // is cancelled when the process begins to stop
	beginStop   context.CancelFunc
	working     context.Context // is also cancelled when the workloads have to finish
	stopWorking context.CancelFunc
	jobs        sync.WaitGroup // its workloads
	joined      atomic.Bool
	exitedEarly atomic.Bool  // it has stopped without finishing its work
	unconfirmed atomic.Int64 // one-way messages that errors have reported to it
}

func (p *process) String() string { return fmt.Sprintf("%s#%d", p.member.name, p.generation) }

func (w *world) startProcess(m *worldMember) {
	p := &process{world: w, member: m, host: w.boot(m)}
	if last := m.current.Load(); last != nil {
		p.generation = last.generation + 1
	}
	p.alive, p.beginStop = context.WithCancel(context.Background())
	p.working, p.stopWorking = context.WithCancel(w.ctx)
	p.program = m.role.create(p)
	p.offerPorts()
	go p.acceptTransfers(must(p.program.Listen(transferPort, "transfers")))
	w.require("Start", p.program.Start())
	p.jobs.Go(p.work)
	m.current.Store(p)
	if p.node != nil {
		go p.watchProblems()
	}
}

func (p *process) work() {
	if err := p.program.AwaitJoin(p.working); err != nil {
		p.t.Logf("%v: %v has not joined: %v", p.now(), p, err)
		return
	}
	p.joined.Store(true)
	for i, l := range p.workloads {
		r := rand.New(rand.NewPCG(p.plan.seed+uint64(i), uint64(p.member.index<<16+p.generation)))
		p.jobs.Go(func() { l.run(p, r) })
	}
}

// pace waits for the next operation of a workload, and reports whether there is one. Operations are dense around
// the beginning and the end of each event, where the races are, and otherwise sparse enough for sessions to idle.
func (p *process) pace(r *rand.Rand) bool {
	wait, now := drawMillis(r, 1, 500, 3000, 6000), p.now()
	near := 10*time.Millisecond + 3*p.plan.Delay
	for _, e := range p.plan.events {
		for _, at := range []time.Duration{e.at, e.at + e.lasts} {
			if now < at+2*near {
				wait = min(wait, max(at-near-now, 0)+drawBelow(r, near))
			}
		}
	}
	return p.pause(wait)
}

// pause waits for d, and reports whether the workloads continue.
func (p *process) pause(d time.Duration) bool {
	return netsim.Sleep(p.working, d) == nil && p.working.Err() == nil
}

// isHealthy reports whether the process is still a running member.
func (p *process) isHealthy() bool { return p.alive.Err() == nil && !p.member.revoked.Load() }

// stopTimeout exceeds the longest connection and the longest backlog.
const stopTimeout = 90 * time.Second

// shutDown stops the process in good order: it finishes its own operations, and then those of its peers.
func (p *process) shutDown() {
	p.stopWorking()
	p.jobs.Wait()
	p.drainAndClose()
}

// interrupt calls Shutdown while the operations of the process are still in progress.
func (p *process) interrupt() {
	p.abandonWork()
	p.drainAndClose()
}

func (p *process) drainAndClose() {
	p.beginStop()
	began := p.now()
	err := p.within(stopTimeout+closeTimeout, "Shutdown", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, stopTimeout)
		defer cancel()
		return p.program.Shutdown(ctx)
	})
	if err != nil {
		p.exitedEarly.Store(true)
	}
	if !p.disturbed(began, p.now()) {
		p.require("Shutdown", err)
	}
	p.checkSockets()
}

func (p *process) abandonWork() {
	p.exitedEarly.Store(true)
	p.stopWorking()
	p.beginStop()
}

const closeTimeout = 10 * time.Second

func (p *process) close() {
	p.abandonWork()
	p.require("Close", p.within(closeTimeout, "Close", func(context.Context) error { return p.program.Close() }))
	p.checkSockets()
}

func (p *process) kill() {
	p.abandonWork()
	p.host.Kill()
	go p.close() // only to end its goroutines
}

func (p *process) crash() {
	p.host.Crash()
	p.kill()
}

func (p *process) checkSockets() {
	if tcp, udp := p.host.OpenPorts(); len(tcp)+len(udp) > 0 {
		p.violation("sockets are left", "%v has the listeners %v and the UDP sockets %v", p, tcp, udp)
	}
}

const wholeListenPort = ":24080"

// A clusterProgram is a member of a cluster that also serves gRPC.
type clusterProgram struct {
	*cluster.Node
	process *process
}

func newClusterProgram(p *process) nodeProgram {
	log := p.logger()
	p.node = &cluster.Node{
		Transport:   &mtls.Transport{Credentials: &p.member.certs.source, Network: p.host, Logger: log},
		ListenAddr:  "0.0.0.0" + wholeListenPort,
		Light:       p.member.isLight(),
		ProcessKeys: cert.ProcessKeys(tier.ProcessKeys(p.t)),
		IdleTimeout: p.plan.IdleTimeout,
		ReuseData:   p.plan.ReuseData,
		Limits:      cluster.Limits{TopicBuffer: p.plan.TopicBuffer, TopicMaxMessage: p.plan.TopicBuffer / 2},
		Logger:      log,
	}
	if p.member.index > 0 {
		p.node.Seeds = []string{p.members[0].current.Load().host.Addr.String() + wholeListenPort}
	}
	p.serveGRPC()
	return clusterProgram{p.node, p}
}

func (c clusterProgram) Shutdown(ctx context.Context) error {
	return errors.Join(c.process.rpc.Shutdown(ctx), c.process.noteStop(ctx, c.Node.Shutdown(ctx)))
}

func (c clusterProgram) Flush(ctx context.Context) error {
	return wiring.Of(c.Node).Mux.Load().Flush(ctx)
}

func (c clusterProgram) Close() error {
	err := c.process.noteUnconfirmed(c.Node.Close())
	if _, lost := errors.AsType[*topic.FlushError](err); lost && !c.process.faultless() {
		err = nil // a fault can leave publications unacknowledged, as for Flush
	}
	return errors.Join(err, c.process.rpc.Close())
}

func (c clusterProgram) connect(ctx context.Context, to *worldMember, number uint16) (*port.Client, error) {
	return c.ConnectTo(ctx, to.name, number)
}

func (c clusterProgram) dial(ctx context.Context, to *worldMember, number uint16) (net.Conn, error) {
	return c.Dial(ctx, fmt.Sprint(to.name, ":", number))
}

func (c clusterProgram) portStats() port.Stats { return c.Stats().Ports }

// memberCerts are the credentials of a member of a cluster.
type memberCerts struct {
	source cert.Memory

	mu       sync.Mutex // protects the fields below
	material cert.Material
	issued   []*x509.Certificate
	list     *x509.RevocationList
}

func (w *world) issueCertificate(m *worldMember) {
	pair := must(w.ca.Issue(cert.NodeOptions{Name: m.name, Key: ed25519.NewKeyFromSeed(m.secret[:])}))
	c := &m.certs
	c.mu.Lock()
	defer c.mu.Unlock()
	c.issued = append(c.issued, pair.Cert)
	c.material.CA = cert.EncodeCerts(w.ca.Cert)
	c.material.Cert = cert.EncodeCerts(pair.Cert)
	c.material.Key = must(cert.EncodeKey(pair.Key))
	w.require("loading a certificate", c.source.Set(c.material))
}

// revokeCertificates gives the revocation list to the first member, which passes it on.
func (w *world) revokeCertificates(m *worldMember) {
	m.revoked.Store(true)
	m.certs.mu.Lock()
	issued := slices.Clone(m.certs.issued)
	m.certs.mu.Unlock()
	c := &w.members[0].certs
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = must(w.ca.Revoke(c.list, time.Now(), issued...))
	c.material.CRL = cert.EncodeCRL(c.list)
	w.require("loading a revocation list", c.source.Set(c.material))
}

// A meshProgram is a node of an open network. The first member is the relay.
type meshProgram struct {
	*port.Mux
	process *process
	member  *worldMember
	network *mesh.Network
	server  *p2p.Server
	hub     *topic.Hub
}

func newMeshProgram(p *process) nodeProgram {
	key, log := must(crypto.ParseKey(p.member.secret[:])), p.logger()
	m := &meshProgram{
		Mux:     &port.Mux{Self: node.Ref{ID: p.member.meshID()}, ReuseData: p.plan.ReuseData, Logger: log},
		process: p,
		member:  p.member,
		network: &mesh.Network{Net: p.host, Swarm: "test"},
		hub:     &topic.Hub{PrivateKey: key, Logger: log},
	}
	if p.member.index == 0 {
		m.network.Serve = &mesh.Limits{Rate: 1 << 30, TotalRate: 1 << 30} // the default would be an overload
	} else {
		m.network.Relays = []*node.Node{p.members[0].record.Load()}
	}
	m.server = &p2p.Server{
		PrivateKey: key, ListenAddr: p.host.Addr.String() + wholeListenPort, Mesh: m.network, MaxPeers: 25,
		Protocols: []p2p.Protocol{m.Protocol(), m.hub.Protocol()}, Logger: log,
	}
	return m
}

func (m *worldMember) meshID() node.ID { return node.V4ID(must(crypto.ParseKey(m.secret[:])).Public()) }

func (m *meshProgram) Start() error {
	if err := m.server.Start(); err != nil {
		return err
	}
	m.member.record.Store(m.server.Self())
	return nil
}

func (m *meshProgram) AwaitJoin(ctx context.Context) error {
	if m.network.Serve != nil {
		return nil
	}
	return m.network.Wait(ctx)
}

func (m *meshProgram) Shutdown(ctx context.Context) error {
	return errors.Join(m.Drain(ctx), m.process.noteStop(ctx, m.Flush(ctx)), m.Close())
}

func (m *meshProgram) Close() error {
	m.hub.Close() // its error says that a subscriber lacks messages, which the subscribers check
	err := m.server.Close()
	if errors.Is(err, p2p.ErrUnconfirmed) && !m.process.faultless() {
		err = nil // a peer may have failed
	}
	return errors.Join(err, m.process.noteUnconfirmed(m.Mux.Close()))
}

func (m *meshProgram) Topics() *topic.Hub { return m.hub }

func (m *meshProgram) connect(ctx context.Context, to *worldMember, number uint16) (*port.Client, error) {
	return m.Connect(ctx, m.server, &node.Node{ID: to.meshID()}, 0, number)
}

func (m *meshProgram) dial(ctx context.Context, to *worldMember, number uint16) (net.Conn, error) {
	return m.Dial(ctx, m.server, &node.Node{ID: to.meshID()}, 0, number)
}

func (m *meshProgram) portStats() port.Stats { return m.Stats() }
