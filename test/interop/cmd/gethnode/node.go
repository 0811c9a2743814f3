// Command gethnode runs nodes of go-ethereum's p2p package for the tests. Package puppet
// describes its input and output.
package main

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/event"
	"github.com/ethereum/go-ethereum/log"
	"github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/p2p/enode"
	"kith/interop/puppet"
)

func main() {
	c := new(config)
	flag.StringVar(&c.key, "key", "", "private key of the first node in hex; empty: a new key")
	flag.StringVar(&c.listen, "listen", "127.0.0.1", "address of the first node; the others use the next ones")
	flag.IntVar(&c.maxPeers, "max", 50, "maximum number of peers of a node")
	flag.StringVar(&c.protos, "protos", "MyProtocol,blob,flood", "protocols of the nodes")
	flag.StringVar(&c.boot, "boot", "", "enode URL of a boot node; enables discv4")
	count := flag.Int("n", 1, "number of nodes")
	flag.Parse()
	if err := run(c, *count); err != nil {
		fmt.Fprintln(os.Stderr, "gethnode:", err)
		os.Exit(1)
	}
}

func run(c *config, count int) error {
	out := puppet.NewOut(os.Stdout)
	var nodes []puppet.Node
	var actors []*puppet.Actor
	for i := range count {
		a := puppet.NewActor(i, out)
		n, err := c.start(i, a)
		if err != nil {
			return err
		}
		nodes, actors = append(nodes, n), append(actors, a)
	}
	return puppet.Play(os.Stdin, out, nodes, actors)
}

type config struct {
	key, listen, protos, boot string
	maxPeers                  int
}

type node struct {
	server *p2p.Server
	events event.Subscription
	stop   func()
}

func (c *config) start(number int, a *puppet.Actor) (*node, error) {
	key, err := c.privateKey(number)
	if err != nil {
		return nil, err
	}
	host, err := nth(c.listen, number)
	if err != nil {
		return nil, err
	}
	srv := &p2p.Server{Config: p2p.Config{
		PrivateKey:  key,
		Name:        "gethnode",
		MaxPeers:    c.maxPeers,
		ListenAddr:  net.JoinHostPort(host, "0"),
		NoDiscovery: c.boot == "",
		DiscoveryV4: c.boot != "",
		Logger:      log.NewLogger(&failures{actor: a}),
		Protocols:   c.protocols(a),
	}}
	if c.boot != "" {
		boot, err := enode.ParseV4(c.boot)
		if err != nil {
			return nil, err
		}
		srv.BootstrapNodes = []*enode.Node{boot}
	}
	if err := srv.Start(); err != nil {
		return nil, err
	}
	srv.LocalNode().SetStaticIP(net.ParseIP(host)) // otherwise it announces 127.0.0.1
	feed := make(chan *p2p.PeerEvent, 256)
	n := &node{server: srv, events: srv.SubscribeEvents(feed)}
	n.stop = sync.OnceFunc(srv.Stop)
	go follow(a, feed, n.events)
	addr, err := netip.ParseAddrPort(srv.ListenAddr)
	if err != nil {
		return nil, err
	}
	url := enode.NewV4(&key.PublicKey, addr.Addr().AsSlice(), int(addr.Port()), 0).URLv4()
	a.Tell(puppet.Event{Event: puppet.Listens, Enode: url, Reason: puppet.NoReason})
	return n, nil
}

func (c *config) privateKey(number int) (*ecdsa.PrivateKey, error) {
	if c.key == "" || number > 0 {
		return crypto.GenerateKey()
	}
	return crypto.HexToECDSA(c.key)
}

func nth(host string, n int) (string, error) {
	a, err := netip.ParseAddr(host)
	for range n {
		a = a.Next()
	}
	return a.String(), err
}

func (c *config) protocols(a *puppet.Actor) []p2p.Protocol {
	lengths := map[string]uint64{puppet.FooBar: puppet.FooBarLength, puppet.Blob: puppet.BlobLength, puppet.Flood: puppet.FloodLength}
	var all []p2p.Protocol
	for _, name := range strings.Split(c.protos, ",") {
		all = append(all, p2p.Protocol{Name: name, Version: 1, Length: max(1, lengths[name]), Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
			return a.Talk(name, p.ID().String(), func() (uint64, []byte, error) { return read(rw) }, func(code uint64, payload []byte) error {
				return rw.WriteMsg(p2p.Msg{Code: code, Size: uint32(len(payload)), Payload: bytes.NewReader(payload)})
			})
		}})
	}
	return all
}

func read(rw p2p.MsgReader) (uint64, []byte, error) {
	msg, err := rw.ReadMsg()
	if err != nil {
		return 0, nil, err
	}
	payload, err := io.ReadAll(msg.Payload)
	return msg.Code, payload, err
}

func follow(a *puppet.Actor, feed <-chan *p2p.PeerEvent, sub event.Subscription) {
	for {
		select {
		case e := <-feed:
			if e.Type == p2p.PeerEventTypeDrop {
				a.Tell(puppet.Event{Event: puppet.Down, Peer: e.Peer.String(), Reason: reason(e.Error), Why: e.Error})
			}
		case <-sub.Err():
			return
		}
	}
}

// reason returns the number of a reason that geth reports only as text.
func reason(text string) int {
	for r := p2p.DiscRequested; r <= p2p.DiscSubprotocolError; r++ {
		if strings.HasSuffix(text, r.String()) {
			return int(r)
		}
	}
	return puppet.NoReason
}

func (n *node) Dial(url string) error {
	to, err := enode.ParseV4(url)
	if err == nil {
		n.server.AddPeer(to)
	}
	return err
}

func (n *node) Drop(peer string) error {
	for _, p := range n.server.Peers() {
		if p.ID().String() == peer {
			n.server.RemovePeer(p.Node()) // otherwise it would be dialled again
			return nil
		}
	}
	return fmt.Errorf("no peer %s", peer)
}

func (n *node) Close() error {
	n.stop()
	n.events.Unsubscribe()
	return nil
}

// failures is a log handler that reports failed connections, which geth only logs.
type failures struct {
	actor *puppet.Actor
	peer  string
}

func (f *failures) Enabled(context.Context, slog.Level) bool { return true }

func (f *failures) Handle(_ context.Context, r slog.Record) error {
	switch r.Message {
	case "Rejected peer", "Failed p2p handshake", "Failed RLPx handshake", "Dial error", "Wrong devp2p handshake identity":
	default:
		return nil
	}
	e := puppet.Event{Event: puppet.Failed, Peer: f.peer, Reason: puppet.NoReason, Why: r.Message}
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "id":
			e.Peer = fmt.Sprint(a.Value.Any())
		case "err":
			text := fmt.Sprint(a.Value.Any())
			e.Why += ": " + text
			e.Reason = reason(text)
		}
		return true
	})
	f.actor.Tell(e)
	return nil
}

func (f *failures) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *f
	for _, a := range attrs {
		if a.Key == "id" {
			with.peer = fmt.Sprint(a.Value.Any())
		}
	}
	return &with
}

func (f *failures) WithGroup(string) slog.Handler { return f }
