//go:build unix

// Command mesh is the application of package meshapp on go-libp2p. It has no DHT: like Kith, it finds a node at a
// relay that all nodes know.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"log"
	"net"
	"slices"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	manet "github.com/multiformats/go-multiaddr/net"

	"kith/bench/load/meshapp"
)

const (
	echoID   = "/bench/echo/1"
	uploadID = "/bench/upload/1"
)

func main() {
	a := new(app)
	flag.BoolVar(&a.reuse, "reuse", false, "send all requests on one stream")
	flag.Parse()
	// The public addresses of the lab are reserved for tests, and go-libp2p would not make them known.
	manet.Unroutable4 = slices.DeleteFunc(manet.Unroutable4, func(n *net.IPNet) bool { return n.Contains(net.IPv4(198, 18, 0, 1)) })
	meshapp.Main(a, flag.Args())
}

type app struct {
	host   host.Host
	relay  peer.AddrInfo
	far    peer.ID
	reuse  bool
	stream network.Stream // the reused one
	reply  [meshapp.RequestSize]byte
}

func (a *app) start(ip string) (err error) {
	a.host, err = libp2p.New(
		libp2p.ListenAddrStrings("/ip4/"+ip+"/tcp/0", "/ip4/"+ip+"/udp/0/quic-v1"),
		libp2p.EnableHolePunching(),
		libp2p.ResourceManager(&network.NullResourceManager{}),
	)
	return err
}

func (a *app) startWithRelay(addr string) error {
	if err := json.Unmarshal([]byte(addr), &a.relay); err != nil {
		return err
	}
	if err := a.start("0.0.0.0"); err != nil {
		return err
	}
	a.host.Peerstore().AddAddrs(a.relay.ID, a.relay.Addrs, peerstore.PermanentAddrTTL)
	return nil
}

func (a *app) Relay(ip string) (string, error) {
	if err := a.start(ip); err != nil {
		return "", err
	}
	// With limits, streams would wait for a direct connection.
	if _, err := relay.New(a.host, relay.WithInfiniteLimits()); err != nil {
		return "", err
	}
	addr, err := json.Marshal(host.InfoFromHost(a.host))
	return string(addr), err
}

func (a *app) Serve(addr string) (string, error) {
	if err := a.startWithRelay(addr); err != nil {
		return "", err
	}
	a.host.SetStreamHandler(echoID, echo)
	a.host.SetStreamHandler(uploadID, func(s network.Stream) { meshapp.Receive(s) })
	_, err := client.Reserve(context.Background(), a.host, a.relay)
	return a.host.ID().String(), err
}

func echo(s network.Stream) {
	defer s.Close()
	if _, err := io.CopyBuffer(s, s, make([]byte, meshapp.RequestSize)); err != nil {
		log.Print("answer a request: ", err)
	}
}

func (a *app) Dial(addr, id string) (meshapp.Client, error) {
	if err := a.startWithRelay(addr); err != nil {
		return nil, err
	}
	far, err := peer.AddrInfoFromString("/p2p/" + a.relay.ID.String() + "/p2p-circuit/p2p/" + id)
	if err != nil {
		return nil, err
	}
	a.far = far.ID
	return a, a.host.Connect(context.Background(), *far)
}

func (a *app) Request(data []byte) ([]byte, error) {
	if a.stream != nil {
		return a.exchange(a.stream, data)
	}
	s, err := a.host.NewStream(context.Background(), a.far, echoID)
	if err != nil {
		return nil, err
	}
	if a.reuse && carrier(s.Conn()) != "relay" { // a stream never moves to a direct connection
		a.stream = s
	} else {
		defer s.Close()
	}
	return a.exchange(s, data)
}

func (a *app) exchange(s network.Stream, data []byte) ([]byte, error) {
	if _, err := s.Write(data); err != nil {
		return nil, err
	}
	_, err := io.ReadFull(s, a.reply[:])
	return a.reply[:], err
}

func (a *app) Upload() (meshapp.Stream, error) {
	return a.host.NewStream(context.Background(), a.far, uploadID)
}

// Carrier prefers a direct connection, as NewStream does. It dials one if there is none, because hole punching
// sometimes leaves two hosts that have just started on the relay.
func (a *app) Carrier() string {
	ctx := network.WithForceDirectDial(context.Background(), "measurement")
	if _, err := a.host.Network().DialPeer(ctx, a.far); err != nil {
		log.Print("dial directly: ", err)
	}
	for _, c := range a.host.Network().ConnsToPeer(a.far) {
		if name := carrier(c); name != "relay" {
			return name
		}
	}
	return "relay"
}

func carrier(c network.Conn) string {
	switch c.ConnState().Transport {
	case "tcp":
		return "tcp"
	case "quic-v1":
		return "quic"
	}
	return "relay"
}
