//go:build unix

// Command kith is the application of package meshapp on kith/mesh, with default settings.
package main

import (
	"context"
	"log"
	"net"
	"os"

	"kith/bench/load/meshapp"
	"kith/crypto"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

const (
	echoPort   = 1
	uploadPort = 2
)

func main() { meshapp.Main(new(app), os.Args[1:]) }

type app struct {
	server  *p2p.Server
	network mesh.Network
	mux     port.Mux
	far     *node.Node
	client  *port.Client
}

func (a *app) start(addr string) error {
	key, err := crypto.GenerateKey()
	if err != nil {
		return err
	}
	a.server = &p2p.Server{PrivateKey: key, ListenAddr: addr, Protocols: []p2p.Protocol{a.mux.Protocol()}, Mesh: &a.network}
	return a.server.Start()
}

func (a *app) startWithRelay(url string) error {
	relay, err := node.Parse(url)
	if err != nil {
		return err
	}
	a.network.Relays = []*node.Node{relay}
	return a.start(":0")
}

func (a *app) Relay(ip string) (string, error) {
	a.network.Serve = &mesh.Limits{}
	if err := a.start(ip + ":0"); err != nil {
		return "", err
	}
	return a.server.Self().String(), nil
}

func (a *app) Serve(relay string) (string, error) {
	echo := func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil }
	if err := a.mux.Handle(echoPort, "echo", port.Request, port.HandlerFunc(echo)); err != nil {
		return "", err
	}
	uploads, err := a.mux.Listen(uploadPort, "upload")
	if err != nil {
		return "", err
	}
	go receive(uploads)
	if err := a.startWithRelay(relay); err != nil {
		return "", err
	}
	return a.server.Self().IDText(), a.network.Wait(context.Background())
}

func receive(uploads net.Listener) {
	for {
		conn, err := uploads.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go meshapp.Receive(conn)
	}
}

func (a *app) Dial(relay, id string) (_ meshapp.Client, err error) {
	if a.far, err = node.Parse(id); err != nil {
		return nil, err
	}
	if err := a.startWithRelay(relay); err != nil {
		return nil, err
	}
	a.client, err = a.mux.Connect(context.Background(), a.server, a.far, 0, echoPort)
	return a, err
}

func (a *app) Request(data []byte) ([]byte, error) {
	return a.client.Request(context.Background(), data)
}

func (a *app) Upload() (meshapp.Stream, error) {
	return a.mux.Dial(context.Background(), a.server, a.far, 0, uploadPort)
}

func (a *app) Carrier() string { return a.network.Path(a.server.Peer(a.far.ID)).Carrier }
