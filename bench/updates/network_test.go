package updates

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/netsim"
	"kith/mtls"
	"kith/p2p/p2ptest"
)

// The machines of a network. The seed also relays.
const (
	seed = iota
	sender
	receiver
	machines
)

type network struct {
	*netsim.Net
	t      *testing.T
	hosts  [machines]*host
	system *net.UDPConn // see socket.SyscallConn
	mtu    atomic.Int64 // of UDP payloads; 0: none
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func address(machine int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(machine + 1)}), 38080)
}

func newNetwork(t *testing.T, random uint64, system *net.UDPConn) *network {
	n := &network{Net: netsim.New(random), t: t, system: system}
	n.SetLossPattern(netsim.IndependentLosses)
	n.SetConditions(0, 0, 0)
	for i := range n.hosts {
		n.hosts[i] = &host{Machine: n.Boot(address(i).Addr()), network: n}
	}
	t.Cleanup(func() { time.Sleep(time.Second) }) // for the packets that are on their way
	return n
}

func (n *network) startNode(ca *cert.CA, machine int, p path) *cluster.Node {
	name, quiet := fmt.Sprint("n", machine), slog.New(slog.DiscardHandler)
	own := must(ca.Issue(cert.NodeOptions{Name: name, Key: p2ptest.Key(name)}))
	material := cert.Material{CA: cert.EncodeCerts(ca.Cert), Cert: cert.EncodeCerts(own.Cert), Key: must(cert.EncodeKey(own.Key))}
	transport := &mtls.Transport{
		Credentials: must(material.Load(time.Now())), Network: n.hosts[machine], NoQUIC: p == onlyTCP, NoTCP: p == onlyQUIC, Logger: quiet,
	}
	node := &cluster.Node{Transport: transport, Signer: own.Key, Name: name, ListenAddr: address(machine).String(), Logger: quiet}
	if machine != seed {
		node.Seeds = []string{address(seed).String()}
	}
	must(0, node.Start())
	n.t.Cleanup(func() { node.Close() })
	return node
}

// A host keeps its UDP packets in order. The simulator may swap those of the same instant, which QUIC takes for losses.
type host struct {
	*netsim.Machine
	network *network
	paused  atomic.Int64 // its UDP packets wait until this time, in nanoseconds since 1970
}

func (h *host) ListenPacket(ctx context.Context, kind, address string) (net.PacketConn, error) {
	c, err := h.Machine.ListenPacket(ctx, kind, address)
	if err != nil {
		return nil, err
	}
	s := &socket{PacketConn: c, host: h, out: make(chan packet, 4096)}
	sending, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.loop.Go(func() { s.send(sending) })
	return s, nil
}

type packet struct {
	data []byte
	to   net.Addr
}

type socket struct {
	net.PacketConn
	host *host
	out  chan packet
	stop context.CancelFunc
	loop sync.WaitGroup
}

func (s *socket) send(ctx context.Context) {
	for {
		select {
		case p := <-s.out:
			time.Sleep(time.Until(time.Unix(0, s.host.paused.Load())))
			_, _ = s.PacketConn.WriteTo(p.data, p.to) // a failure is a loss
			time.Sleep(time.Microsecond)
		case <-ctx.Done():
			return
		}
	}
}

func (s *socket) WriteTo(b []byte, to net.Addr) (int, error) {
	if mtu := s.host.network.mtu.Load(); mtu == 0 || int64(len(b)) <= mtu {
		select {
		case s.out <- packet{slices.Clone(b), to}:
		default: // as the full buffer of a socket would
		}
	}
	return len(b), nil
}

func (s *socket) Close() error {
	s.stop()
	s.loop.Wait()
	return s.PacketConn.Close()
}

// SyscallConn lets quic-go set its options on a real socket that sends nothing, so that it behaves as in production.
func (s *socket) SyscallConn() (syscall.RawConn, error) { return s.host.network.system.SyscallConn() }
func (s *socket) SetReadBuffer(int) error               { return nil }
func (s *socket) SetWriteBuffer(int) error              { return nil }
