package backend

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/admin"
	"kith/internal/netsim"
	"kith/mtls"
	"kith/port"
)

// An endorsedNet has members with process keys. Its seed is at seedAddress.
type endorsedNet struct {
	t   *testing.T
	net *netsim.Net
	ca  *cert.CA
}

const seedAddress = "198.18.0.1"

func newEndorsedNet(t *testing.T) endorsedNet {
	ca, err := cert.CreateCA(cert.CAOptions{Name: "test"})
	noError(t, err)
	return endorsedNet{t, netsim.New(1), ca}
}

// start returns a member with a port 80 of mode request and a port 81 of mode stream.
func (e endorsedNet) start(name, address string) (*cluster.Node, *netsim.Machine) {
	pair, err := e.ca.Issue(cert.NodeOptions{Name: name})
	noError(e.t, err)
	key, err := cert.EncodeKey(pair.Key)
	noError(e.t, err)
	credentials, err := cert.FromPEM(cert.EncodeCerts(e.ca.Cert), cert.EncodeCerts(pair.Cert), key)
	noError(e.t, err)
	machine, log := e.net.Boot(netip.MustParseAddr(address)), slog.New(slog.DiscardHandler)
	n := &cluster.Node{
		Transport: &mtls.Transport{Credentials: credentials, Network: machine, Logger: log}, Logger: log,
		ListenAddr: address + ":24080", Seeds: []string{seedAddress + ":24080"}, ProcessKeys: cert.ProcessKeysUse,
	}
	noError(e.t, n.Handle(80, "", port.Request, port.HandlerFunc(echo)))
	ln, err := n.Listen(81, "")
	noError(e.t, err)
	noError(e.t, n.Start())
	go closeAccepted(ln)
	e.t.Cleanup(func() { n.Close() })
	return n, machine
}

// The old address drops all packets, so a call that stays with the old id can only time out.
func TestCall_OnlyANameFollowsToTheSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEndorsedNet(t)
		caller, _ := e.start("a", seedAddress)
		old, machine := e.start("web", "198.18.0.2")
		b := New(caller, nil, Info{})
		defer b.Close()
		time.Sleep(10 * time.Second)
		machine.Crash()
		time.Sleep(20 * time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		call := func(peer string) error {
			return errorOf(b.Call(ctx, admin.Target{Peer: peer, Port: 80}, port.Request, nil))
		}
		for err := call("web"); !errors.As(err, new(*port.UnreachableError)); err = call("web") { // the next calls wait
			if err == nil || ctx.Err() != nil {
				t.Fatalf("Call of a crashed member = %v, want an UnreachableError", err)
			}
		}
		id := old.ID().ID
		var calls sync.WaitGroup
		defer calls.Wait()
		calls.Go(func() {
			if err := call("web"); err != nil {
				t.Errorf("Call = %v, want the reply of the successor", err)
			}
			for _, peer := range []string{id.String(), id.Short()} { // the client of the name is still open
				if call(peer) == nil {
					t.Errorf("Call(%s) has reached the successor", peer)
				}
			}
		})
		calls.Go(func() {
			if err := closeResult(b.Connect(ctx, admin.Target{Peer: "web", Port: 81})); err != nil {
				t.Errorf("Connect = %v, want a connection to the successor", err)
			}
		})
		time.Sleep(time.Second)
		e.start("web", "198.18.0.3")
	})
}

func TestCall_MessagesByNameAndByIDStayInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEndorsedNet(t)
		caller, _ := e.start("a", seedAddress)
		web, _ := e.start("web", "198.18.0.2")
		handled := make(chan string, 2)
		noError(t, web.Handle(82, "", port.Send, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			if string(m.Data) == "web" {
				time.Sleep(time.Second)
			}
			handled <- string(m.Data)
			return nil, nil
		})))
		b := New(caller, nil, Info{})
		defer b.Close()
		time.Sleep(10 * time.Second)
		for _, peer := range []string{"web", web.ID().ID.String()} {
			noError(t, errorOf(b.Call(t.Context(), admin.Target{Peer: peer, Port: 82}, port.Send, []byte(peer))))
		}
		if first, _ := <-handled, <-handled; first != "web" {
			t.Errorf("the message to %s has overtaken the earlier one", first)
		}
	})
}
