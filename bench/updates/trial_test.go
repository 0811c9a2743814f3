package updates

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/port"
)

// A path is the way of the messages.
type path int

const (
	direct   path = iota // a session over TCP, and datagrams beside it
	plainUDP             // without Kith
	onlyQUIC
	onlyTCP
	relayed
)

const (
	trip = 50 * time.Millisecond
	runs = 3
	// slowStart is the time after the first message in which QUIC's window may still be much too large for the link.
	slowStart = 5 * time.Second
)

// A trial sends a batch of messages hz times a second. Each contains the time when it was sent.
type trial struct {
	path        path
	kbit        int // of the receiver's link; 0: unlimited
	queue       time.Duration
	loss        float64
	size, batch int
	hz          float64
	length      time.Duration
	from, until time.Duration // the messages that are sent between these times count
	maxAge      time.Duration
	work        time.Duration // of the handler, behind a lock
	tunnelAt    time.Duration // when the MTU falls to 1280; 0: never
	pause       time.Duration // for which the receiver answers nothing, from the second second on
	upload      bool          // the sender also keeps the session full of one-way messages
}

// A result pools the runs of a trial.
type result struct {
	mu        sync.Mutex // protects ages
	ages      []time.Duration
	sent      int
	suspected atomic.Int64 // events
	steady    atomic.Int64 // the events among them that are outside of slowStart
}

func (r *result) share() float64 { return float64(len(r.ages)) / float64(r.sent) }

func (r *result) percentile(p int) time.Duration {
	if len(r.ages) == 0 {
		return time.Hour
	}
	slices.Sort(r.ages)
	return r.ages[len(r.ages)*p/100]
}

func (r *result) String() string {
	return fmt.Sprintf("%.0f %%, %.2f s", 100*r.share(), r.percentile(99).Seconds())
}

func (tr trial) measure(t *testing.T) *result {
	system := must(net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer system.Close()
	r := new(result)
	for random := range uint64(runs) {
		synctest.Test(t, func(t *testing.T) {
			(&run{trial: tr, result: r, network: newNetwork(t, random+1, system), lock: make(chan struct{}, 1)}).run()
		})
	}
	return r
}

type run struct {
	trial
	*network
	result   *result
	lock     chan struct{} // unlike a mutex, it lets virtual time pass
	received atomic.Int64
	starting atomic.Bool // during slowStart
}

func (r *run) run() {
	far := r.hosts[receiver]
	far.Impair(netsim.Impairment{Delay: trip / 2})
	if r.kbit > 0 {
		r.AddLink(r.kbit, r.queue, far.Machine)
	}
	connect := r.connectNodes
	if r.path == plainUDP {
		connect = r.connectSockets
	}
	send := connect()
	far.Impair(netsim.Impairment{Delay: trip / 2, Loss: r.loss})
	if r.tunnelAt > 0 {
		time.AfterFunc(r.tunnelAt, func() { r.mtu.Store(1280 - 28) })
	}
	time.AfterFunc(time.Second, func() { far.paused.Store(time.Now().Add(r.pause).UnixNano()) })
	r.starting.Store(true)
	time.AfterFunc(slowStart, func() { r.starting.Store(false) })
	r.sendAll(send)
	for last := int64(-1); last != r.received.Load(); time.Sleep(5 * time.Second) {
		last = r.received.Load()
	}
}

func (r *run) sendAll(send func([]byte) error) {
	interval := time.Duration(1.0013e9 / r.hz) // not in step with the timers of the nodes
	for at := time.Duration(0); at < r.length; at += interval {
		message := make([]byte, r.size)
		binary.BigEndian.PutUint64(message, uint64(time.Now().UnixNano()))
		if at >= r.from && at < r.until {
			message[8] = 1
			r.result.sent += r.batch
		}
		for range r.batch {
			if err := send(message); err != nil {
				r.t.Fatalf("after %v: %v", at, err)
			}
		}
		time.Sleep(interval)
	}
}

func (r *run) receive(message []byte) {
	r.lock <- struct{}{}
	age := time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(message))))
	time.Sleep(r.work)
	<-r.lock
	r.received.Add(1)
	r.result.mu.Lock()
	defer r.result.mu.Unlock()
	if message[8] == 1 {
		r.result.ages = append(r.result.ages, age)
	}
}

func (r *run) connectSockets() (send func([]byte) error) {
	listen := func(machine int) net.PacketConn {
		c := must(r.hosts[machine].ListenPacket(r.t.Context(), "udp", address(machine).String()))
		r.t.Cleanup(func() { c.Close() })
		return c
	}
	from, to := listen(sender), listen(receiver)
	go func() {
		for b := make([]byte, r.size); ; r.receive(b) {
			if _, _, err := to.ReadFrom(b); err != nil {
				return
			}
		}
	}()
	return func(b []byte) error {
		_, err := from.WriteTo(b, to.LocalAddr())
		return err
	}
}

func (r *run) connectNodes() (send func([]byte) error) {
	if r.path == relayed {
		r.Block(r.hosts[sender].Machine, r.hosts[receiver].Machine)
		r.Block(r.hosts[receiver].Machine, r.hosts[sender].Machine)
	}
	ca := must(cert.CreateCA(cert.CAOptions{Name: "bench"}))
	var nodes [machines]*cluster.Node
	for i := range nodes {
		nodes[i] = r.startNode(ca, i, r.path)
	}
	must(0, nodes[receiver].Handle(1, "updates", port.Unreliable, r.handler()))
	time.Sleep(20 * time.Second) // the cluster settles
	go r.countSuspicions(nodes[receiver])
	client := must(nodes[sender].ConnectTo(r.t.Context(), nodes[receiver].Name, 1))
	r.t.Cleanup(func() { client.Close() })
	time.Sleep(5 * time.Second)
	if r.upload {
		r.startUpload(nodes[sender], nodes[receiver])
	}
	return func(b []byte) error { return client.Send(r.t.Context(), b) }
}

func (r *run) startUpload(from, to *cluster.Node) {
	discard := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
	must(0, to.Handle(2, "upload", port.Send, discard))
	client := must(from.ConnectTo(r.t.Context(), to.Name, 2))
	r.t.Cleanup(func() { client.Close() })
	go func() {
		for chunk := make([]byte, 60_000); client.Send(r.t.Context(), chunk) == nil; {
		}
	}()
}

func (r *run) handler() port.Handler {
	h := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		r.receive(m.Data)
		return nil, nil
	})
	if r.maxAge > 0 {
		return port.MaxAge(r.maxAge, h)
	}
	return h
}

func (r *run) countSuspicions(n *cluster.Node) {
	for e := range n.Events(r.t.Context()) {
		if e.Kind != gossip.Suspected {
			continue
		}
		r.result.suspected.Add(1)
		if !r.starting.Load() {
			r.result.steady.Add(1)
		}
	}
}
