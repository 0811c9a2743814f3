package load

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Spread is the kind of load in which messages spread to all nodes of a simulated network, on
// virtual time. See [Simulation].
const Spread Kind = "spread"

// The events of a Spread case.
const (
	Crash      = "crash"     // a tenth of the nodes crash after 5 s
	Partition  = "partition" // a tenth of the nodes are isolated for 15 s
	AllPublish = "all"       // the nodes take turns to publish
)

// The results of a Spread case. A delivery is one message at one subscriber.
const (
	Delivered Metric = "delivered_pct"  // percentage of the expected deliveries
	Disorder  Metric = "disorder_pct"   // percentage that arrived after a later one of the same publisher
	Copies    Metric = "copies"         // copies received for each delivery
	Sent      Metric = "sent_bytes"     // bytes sent by all nodes for each delivery
	Delay50   Metric = "latency_p50_ms" // from publishing to the delivery
	Delay99   Metric = "latency_p99_ms"
)

// SpreadCases returns the cases for [Scenario].
func SpreadCases() []Case {
	all := []Case{{}, {Loss: 5}, {Loss: 20}, {Event: Crash}, {Event: Partition}, {Event: AllPublish}}
	for i := range all {
		all[i].Kind, all[i].Nodes, all[i].Size = Spread, 100, 256
	}
	return all
}

// A Network injects faults. A p2ptest.Network is one.
type Network interface {
	SetDelay(delay, jitter time.Duration, names ...string)
	SetLoss(loss float64, names ...string)
	Partition(groups ...[]string)
	Heal()
	Crash(name string)
}

// Host returns the name of a node in the Network.
func Host(i int) string { return fmt.Sprint("n", i) }

// Dials returns for each of n nodes the earlier ones that it dials, so that a node has about degree
// neighbours. All systems get the same graph.
func Dials(n, degree int) [][]int {
	rng := rand.New(rand.NewPCG(uint64(n), uint64(degree)))
	dials := make([][]int, n)
	for i := range n {
		for _, j := range rng.Perm(n - 1)[:min(n-1, degree/2)] {
			if j >= i {
				j++
			}
			if from, to := max(i, j), min(i, j); !slices.Contains(dials[from], to) {
				dials[from] = append(dials[from], to)
			}
		}
	}
	return dials
}

// The numbers of neighbours in open networks.
const (
	FanoutDegree = 12
	SpreadDegree = 20
)

// A Scenario publishes 200 messages in 20 s of virtual time, and records their deliveries. The
// system calls Delivered for each, and Wrote and Read for each frame.
type Scenario struct {
	c   Case
	net Network
	rng *rand.Rand

	bytes, copies atomic.Int64

	mu        sync.Mutex // protects the fields below
	published []time.Time
	latency   []map[int]time.Duration // by node and message
	latest    map[[2]int]int          // the last message, by subscriber and publisher
	disorder  int
}

const (
	spreadMessages = 200
	spreadInterval = 100 * time.Millisecond

	// frameHeader stands for the headers of IP, TCP and the encryption, as in package members.
	frameHeader = 60

	// payloadMark begins each message, so that copies are counted without parsing a system's frames.
	payloadMark = "\x9bspread\xe4"
)

// NewScenario gives each host a delay of 10 to 50 ms in each direction.
func NewScenario(c Case, net Network) *Scenario {
	s := &Scenario{c: c, net: net, rng: rand.New(rand.NewPCG(1, 1)), latest: map[[2]int]int{}}
	for i := range c.Nodes {
		net.SetDelay(10*time.Millisecond+time.Duration(s.rng.Int64N(int64(40*time.Millisecond))), 2*time.Millisecond, Host(i))
		s.latency = append(s.latency, map[int]time.Duration{})
	}
	return s
}

// Wrote counts a frame that a node has sent.
func (s *Scenario) Wrote(frame []byte) { s.bytes.Add(int64(frameHeader + len(frame))) }

// Read counts the messages in a frame that a node has received.
func (s *Scenario) Read(frame []byte) { s.copies.Add(int64(bytes.Count(frame, []byte(payloadMark)))) }

// Delivered records that a node's subscription has returned a message.
func (s *Scenario) Delivered(node int, payload []byte) {
	k := int(binary.BigEndian.Uint32(payload[len(payloadMark):]))
	s.mu.Lock()
	defer s.mu.Unlock()
	stream := [2]int{node, s.publisher(k)}
	if _, twice := s.latency[node][k]; twice || node == s.publisher(k) {
		return
	}
	if k < s.latest[stream] {
		s.disorder++
	}
	s.latest[stream] = max(k, s.latest[stream])
	s.latency[node][k] = time.Since(s.published[k])
}

// publisher returns the node that publishes message k. Node 0 is the seed of a cluster, and has more
// sessions than the others.
func (s *Scenario) publisher(k int) int {
	if s.c.Event == AllPublish {
		return k % s.c.Nodes
	}
	return 1
}

// Run lets the network settle, publishes and returns the results. All nodes must have subscribed.
func (s *Scenario) Run(publish func(node int, payload []byte) error) (Values, error) {
	time.Sleep(10 * time.Second)
	for i := range s.c.Nodes {
		s.net.SetLoss(float64(s.c.Loss)/100, Host(i))
	}
	s.bytes.Store(0)
	for k := range spreadMessages {
		s.inject(time.Duration(k) * spreadInterval)
		if err := publish(s.publisher(k), s.payload(k)); err != nil {
			return nil, fmt.Errorf("load: publish: %w", err)
		}
		time.Sleep(spreadInterval)
	}
	time.Sleep(30 * time.Second)
	return s.results()
}

func (s *Scenario) payload(k int) []byte {
	b := binary.BigEndian.AppendUint32([]byte(payloadMark), uint32(k))
	for len(b) < s.c.Size {
		b = append(b, byte(s.rng.Uint32()))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.published = append(s.published, time.Now())
	return b
}

// victim reports whether the event of the case hits a node.
func victim(node int) bool { return node%10 == 9 }

// inject causes what happens at this time after the first message.
func (s *Scenario) inject(at time.Duration) {
	var alone [][]string
	for i := range s.c.Nodes {
		if victim(i) {
			alone = append(alone, []string{Host(i)})
		}
	}
	switch {
	case s.c.Event == Crash && at == 5*time.Second:
		for _, name := range slices.Concat(alone...) {
			s.net.Crash(name)
		}
	case s.c.Event == Partition && at == 3*time.Second:
		s.net.Partition(alone...)
	case s.c.Event == Partition && at == 18*time.Second:
		s.net.Heal()
	}
}

func (s *Scenario) results() (Values, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var took []time.Duration // at the nodes that have not crashed
	var all, expected float64
	for node, latency := range s.latency {
		all += float64(len(latency))
		if s.c.Event == Crash && victim(node) {
			continue
		}
		for k := range spreadMessages {
			if node != s.publisher(k) {
				expected++
			}
			if d, ok := latency[k]; ok {
				took = append(took, d)
			}
		}
	}
	if len(took) == 0 {
		return nil, fmt.Errorf("load: none of %.0f deliveries happened", expected)
	}
	slices.Sort(took)
	v := Values{
		Delivered: 100 * float64(len(took)) / expected,
		Disorder:  100 * float64(s.disorder) / all,
		Delay50:   micros(took[len(took)/2]) / 1e3,
		Delay99:   micros(took[len(took)*99/100]) / 1e3,
	}
	if sent := s.bytes.Load(); sent > 0 {
		v[Sent], v[Copies] = float64(sent)/all, float64(s.copies.Load())/all
	}
	return v, nil
}
