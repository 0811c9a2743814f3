package backend

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/admin"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/mtls"
	"kith/port"
)

var crowdSize = flag.Int("crowd", 200, "number of members, ports and subscriptions in TestOperations_CostIsIndependentOfSize")

// A crowd is a server with light members. All operations address the first of these, whose name is "first".
type crowd struct {
	t             *testing.T
	ca            *cert.CA
	net           *netsim.Net
	server, first *cluster.Node
	others        []*cluster.Node
	started       int
}

var crowdEcho = port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil })

func (c *crowd) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *crowd) start(name string) *cluster.Node {
	pair, err := c.ca.Issue(cert.NodeOptions{Name: name})
	c.must(err)
	key, err := cert.EncodeKey(pair.Key)
	c.must(err)
	own, err := cert.Material{CA: cert.EncodeCerts(c.ca.Cert), Cert: cert.EncodeCerts(pair.Cert), Key: key}.Parse()
	c.must(err)
	log, machine := slog.New(slog.DiscardHandler), c.net.Boot(netip.AddrFrom4([4]byte{10, byte(c.started >> 8), byte(c.started), 1}))
	c.started++
	n := &cluster.Node{Transport: &mtls.Transport{Credentials: own, Network: machine, NoQUIC: true, Logger: log}, Signer: pair.Key, Name: name, Logger: log}
	if c.server == nil {
		n.ListenAddr = "10.0.0.1:24080"
	} else {
		n.Light, n.Seeds = true, []string{"10.0.0.1:24080"}
		c.must(n.Handle(1, "echo", port.Request, crowdEcho))
	}
	c.must(n.Start())
	c.t.Cleanup(func() { n.Close() })
	c.must(n.AwaitJoin(c.t.Context()))
	return n
}

// grow adds members, ports at both ends, and subscriptions of other topics.
func (c *crowd) grow(size int) {
	for i := len(c.others); i < size; i++ {
		c.others = append(c.others, c.start(fmt.Sprint("device-", i)))
		if i < 250 { // a member can announce only 256
			c.must(c.server.Handle(uint16(1000+i), "", port.Request, crowdEcho))
			c.must(c.first.Handle(uint16(1000+i), "", port.Request, crowdEcho))
		}
		_, err := c.server.Topics().Subscribe(fmt.Sprint("room.", i/2))
		c.must(err)
		time.Sleep(2 * time.Millisecond)
	}
	time.Sleep(3 * time.Second)
}

func closeResult(c io.Closer, err error) error {
	if err != nil {
		return err
	}
	return c.Close()
}

func errorOf[T any](_ T, err error) error { return err }

func failureOf[T any](_ T, err error) error {
	if err == nil {
		return errors.New("it has succeeded")
	}
	return nil
}

// operations returns what users repeat, in Go and through the local socket.
func (c *crowd) operations(b *Backend) map[string]func() error {
	ctx, n, id := c.t.Context(), c.server, c.first.ID().ID
	news, err := n.Topics().Subscribe("room.news")
	c.must(err)
	all := map[string]func() error{
		"Find":                func() error { return errorOf(n.Find("device-1")) },
		"Find, unknown":       func() error { return failureOf(n.Find("unknown")) },
		"Request":             func() error { return errorOf(n.Service("only").Request(ctx, nil)) },
		"Request, unknown":    func() error { return failureOf(n.Service("unknown").Request(ctx, nil)) },
		"RequestTo":           func() error { return errorOf(n.Service("echo").RequestTo(ctx, "first", nil)) },
		"RequestTo, unknown":  func() error { return failureOf(n.Service("echo").RequestTo(ctx, "unknown", nil)) },
		"RequestTo, no offer": func() error { return failureOf(n.Service("web").RequestTo(ctx, "device-1", nil)) },
		"ConnectTo":           func() error { return closeResult(n.ConnectTo(ctx, "first", 1)) },
		"Dial, unknown":       func() error { return failureOf(n.Dial(ctx, "unknown.service.kith:80")) },
		"Subscribe":           func() error { return closeResult(n.Topics().Subscribe("room.news")) },
		"Publish": func() error {
			c.must(c.first.Topics().Publish(ctx, "room.news", nil))
			for _, err := range news.Messages(ctx) {
				return err
			}
			return nil
		},
		"call":                   func() error { return errorOf(b.Call(ctx, admin.Target{Peer: "first", Port: 1}, port.Request, nil)) },
		"ping":                   func() error { return errorOf(b.cluster.ping(ctx, "first")) },
		"ping, short id":         func() error { return errorOf(b.cluster.ping(ctx, id.String()[:8])) },
		"forward, check":         func() error { return errorOf(b.checkTarget(ctx, admin.Target{Peer: "first.kith", Port: 80})) },
		"forward, check failure": func() error { return failureOf(b.checkTarget(ctx, admin.Target{Peer: "device-1", Port: 80})) },
	}
	for _, host := range []string{"first", "FIRST.kith", id.String() + ".kith", "@web", "WEB.service.kith"} {
		all["Dial "+host] = func() error { return closeResult(n.Dial(ctx, host+":80")) }
		all["connect "+host] = func() error { return closeResult(b.Connect(ctx, admin.Target{Peer: host, Port: 80})) }
	}
	for _, host := range []string{"unknown", "unknown.kith", "unknown.service.kith", "echo.service.kith"} {
		all["connect "+host] = func() error { return failureOf(b.Connect(ctx, admin.Target{Peer: host, Port: 80})) }
	}
	return all
}

// allocated returns the fewest bytes that each operation allocates in all nodes. With the race detector, a sync.Pool
// discards buffers at random, so two of three dials allocate one. One of 48 almost certainly does not.
func (c *crowd) allocated(operations map[string]func() error) map[string]uint64 {
	least := map[string]uint64{}
	for name, run := range operations {
		least[name] = math.MaxUint64
		for range 48 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			if err := run(); err != nil {
				c.t.Errorf("%s: %v", name, err)
				break
			}
			synctest.Wait()
			runtime.ReadMemStats(&after)
			least[name] = min(least[name], after.TotalAlloc-before.TotalAlloc)
		}
	}
	return least
}

func closeAccepted(ln net.Listener) {
	for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
		conn.Close()
	}
}

func TestOperations_CostIsIndependentOfSize(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		ca, err := cert.CreateCA(cert.CAOptions{Name: "test"})
		c := &crowd{t: t, ca: ca, net: netsim.New(1)}
		c.must(err)
		c.net.SetConditions(0, 0, 0) // so no timer fires during an operation
		c.server = c.start("server")
		c.first = c.start("first")
		ln, err := c.first.Listen(80, "web")
		c.must(err)
		c.must(c.first.Handle(2, "only", port.Request, crowdEcho))
		go closeAccepted(ln)
		b := New(c.server, nil, Info{})
		defer b.Close()
		operations := c.operations(b)
		c.grow(10)
		small := c.allocated(operations)
		compare := func(what string, size int) {
			if size < *crowdSize {
				t.Fatalf("there are %d %s, want %d", size, what, *crowdSize)
			}
			for name, large := range c.allocated(operations) {
				if large > small[name]+4000 { // the ids of 200 members take 6,400 bytes
					t.Errorf("%s allocates %d bytes with %d %s, and %d with 10", name, large, size, what, small[name])
				}
			}
		}
		c.grow(*crowdSize)
		compare("members, ports and subscriptions", len(c.server.Members()))
		var leaving sync.WaitGroup
		for _, n := range c.others {
			leaving.Go(func() { n.Close() })
		}
		leaving.Wait()
		time.Sleep(3 * time.Minute)
		compare("past members", len(c.server.Past()))
	})
}
