package cluster_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
)

// errorLevel marks the report of a duplicate in a log. A test that required the absence of its words would go on
// passing after they have changed.
const errorLevel = "level=ERROR"

// A copy of a node whose only seed is the original has not joined, and says why.
func TestDuplicate_FindsItselfAtSeed(t *testing.T) {
	dir := testCerts(t)
	a := start(t, onSockets(dir, "a", "127.0.0.1"))
	seed := a.Addr().String()
	log := new(logBuffer)
	twin := onSockets(dir, "a", "127.0.0.1", seed)
	twin.StateFile, twin.Logger = t.TempDir()+"/state", log.logger()
	start(t, twin)
	var err *gossip.JoinError
	for range twin.Watch(t.Context()) {
		if errors.As(twin.JoinErr(), &err) && err.Err != nil {
			break
		}
	}
	if err.Cause != gossip.SameCertificate || err.Seed != seed || twin.Joined() {
		t.Errorf("JoinErr = %v, Joined = %v; want another process at %s", err, twin.Joined(), seed)
	}
	eventually(t, socketTimeout, "the log names the address and what to do", func() bool { return log.has(errorLevel, "runs twice", seed, "needs a certificate") })
	if a.Err() != nil || !a.Joined() {
		t.Errorf("the original: Err = %v, Joined = %v", a.Err(), a.Joined())
	}
	t.Log(log)
}

// A node may reach itself through a router that forwards a port to it.
func TestDuplicate_NotReportedForOwnForwardedAddress(t *testing.T) {
	router, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	log := new(logBuffer)
	n := onSockets(testCerts(t), "a", "127.0.0.1", router.Addr().String())
	n.Logger = log.logger()
	start(t, n)
	var loops sync.WaitGroup
	defer loops.Wait()
	defer router.Close()
	loops.Go(func() { forward(&loops, router, n.Addr().String()) })
	eventually(t, socketTimeout, "the node has joined", n.Joined)
	if err := n.JoinErr(); err != nil || log.has(errorLevel) {
		t.Errorf("JoinErr = %v, log:\n%s", err, log)
	}
}

// forward copies each connection to addr, until l is closed.
func forward(loops *sync.WaitGroup, l net.Listener, addr string) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", addr)
		if err != nil {
			in.Close()
			continue
		}
		for _, pair := range [][2]net.Conn{{in, out}, {out, in}} {
			loops.Go(func() {
				io.Copy(pair[0], pair[1])
				pair[0].Close()
			})
		}
	}
}

// If the router forwards only UDP, the node reaches itself over QUIC.
func TestDuplicate_NotReportedForOwnAddressOverQUIC(t *testing.T) {
	router, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	log := new(logBuffer)
	n := onSockets(testCerts(t), "a", "127.0.0.1", router.LocalAddr().String())
	n.Logger = log.logger()
	start(t, n)
	to := net.UDPAddrFromAddrPort(netip.MustParseAddrPort(n.Addr().String()))
	var loops sync.WaitGroup
	defer loops.Wait()
	defer router.Close()
	loops.Go(func() { forwardPackets(router, to) })
	eventually(t, socketTimeout, "the node has joined", n.Joined)
	if log.has(errorLevel) {
		t.Errorf("log:\n%s", log)
	}
}

// forwardPackets sends what arrives at router to the address to, from a socket for each sender, until
// router is closed.
func forwardPackets(router *net.UDPConn, to *net.UDPAddr) {
	senders := make(map[netip.AddrPort]*net.UDPConn)
	var loops sync.WaitGroup
	defer loops.Wait()
	b := make([]byte, 1<<16)
	for {
		n, from, err := router.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		out := senders[from]
		if out == nil {
			if out, err = net.DialUDP("udp", nil, to); err != nil {
				return
			}
			defer out.Close()
			senders[from] = out
			loops.Go(func() {
				b := make([]byte, 1<<16)
				for {
					n, err := out.Read(b)
					if err != nil {
						return
					}
					router.WriteToUDPAddrPort(b[:n], from)
				}
			})
		}
		out.Write(b[:n])
	}
}

// In a cluster the newer process takes over, and other members report both addresses. A restart,
// however quick, is not reported.
func TestDuplicate_OtherMembersNameBothAddresses(t *testing.T) {
	withSimCluster(t, 1, 5, nil, func(t *testing.T, c *simCluster) {
		original := c.all[2]
		original.Close()
		original.restart()
		time.Sleep(time.Minute)
		original.m.Kill()
		original.Close()
		original.restart()
		time.Sleep(time.Minute)
		if reports := duplicates(c); len(reports) > 0 {
			t.Errorf("a restart was reported: %v", reports)
		}
		twin := &simNode{cluster: c, i: len(c.all), name: original.name, pair: original.pair, cert: original.cert}
		c.all = append(c.all, twin)
		twin.restart()
		eventually(t, 10*time.Second, "the original ends", func() bool { return errors.Is(original.Err(), cluster.ErrSuperseded) })
		time.Sleep(5 * time.Second)
		reports := duplicates(c)
		for _, e := range reports {
			t.Log(e)
		}
		if !slices.ContainsFunc(reports, func(e gossip.Event) bool {
			return e.ID == original.ID().ID && e.Address == twin.Addr().String() && e.Other == original.Addr().String()
		}) {
			t.Errorf("no member has named %v and %v", twin.Addr(), original.Addr())
		}
		if twin.Err() != nil || !twin.Joined() {
			t.Errorf("the newer process: Err = %v, Joined = %v", twin.Err(), twin.Joined())
		}
	})
}

func duplicates(c *simCluster) (all []gossip.Event) {
	for _, s := range c.all {
		for _, e := range s.events.all() {
			if e.Kind == gossip.Duplicate {
				all = append(all, e)
			}
		}
	}
	return all
}
