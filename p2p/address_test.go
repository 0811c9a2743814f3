package p2p_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/loopback"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestSelf_HasTheListenAddress(t *testing.T) {
	for listen, want := range map[string]string{"127.0.0.1:0": "127.0.0.1", "127.0.0.2:0": "127.0.0.2", "[::1]:0": "::1", "": ""} {
		if want != "" && !loopback.Has(want) {
			continue
		}
		s := startRLPx(t, 1, func(s *p2p.Server) { s.ListenAddr = listen })
		self := s.Self()
		host := ""
		if len(self.Hosts) > 0 {
			host, _, _ = net.SplitHostPort(self.Hosts[0])
		}
		if host != want {
			t.Errorf("listening on %q: Hosts = %v, want %s", listen, self.Hosts, want)
		}
		again, err := node.Parse(self.String())
		if err != nil || again.ID != self.ID {
			t.Errorf("Parse(%s) = %v, %v, want the same node", self, again, err)
		}
		if rec := self.Record; want != "" && (rec == nil || len(rec.TCP()) != 1 || rec.TCP()[0].Addr().String() != want) {
			t.Errorf("the record has %v, want %s", rec.TCP(), want)
		}
	}
}

func TestSelf_ListeningOnAllAddresses(t *testing.T) {
	self := startRLPx(t, 1, func(s *p2p.Server) { s.ListenAddr = ":0" }).Self()
	if len(self.Hosts) == 0 || len(self.Record.TCP()) != len(self.Hosts) {
		t.Fatalf("Hosts = %v, the record has %v", self.Hosts, self.Record.TCP())
	}
	lease, err := startRLPx(t, 2, nil).Dial(t.Context(), self)
	if err != nil {
		t.Fatalf("Dial(%v) = %v", self, err)
	}
	lease.Release()
}

func TestNAT_MapsTheListener(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		begin := time.Now()
		r := &fakeRouter{make(map[string]bool)}
		var log bytes.Buffer
		s := server(t, nw, "a", func(s *p2p.Server) {
			s.NAT = r
			s.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})
		if took := time.Since(begin); took != 0 {
			t.Errorf("Start took %v", took)
		}
		home := s.Self().Hosts
		for _, want := range [][]string{home, {"203.0.113.1:1001"}, {"203.0.113.1:1001"}, {"203.0.113.2:1001"}, home} {
			if got := s.Self().Hosts; !slices.Equal(got, want) {
				t.Errorf("Hosts after %v = %v, want %v", time.Since(begin), got, want)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
		}
		if got := strings.Count(log.String(), "port mapped"); got != 2 || strings.Contains(log.String(), "unreachable") {
			t.Errorf("the log has %d messages about a mapping, want 2:\n%s", got, &log)
		}
		if !r.open["tcp1"] {
			t.Errorf("the mapped ports are %v, want tcp1", r.open)
		}
		closing := time.Now()
		s.Close()
		if took := time.Since(closing); len(r.open) != 0 || took > 3*time.Second {
			t.Errorf("Close took %v and left %v mapped", took, r.open)
		}
	})
}

// A fakeRouter maps ports after a minute, changes its address after two, and fails after three.
// Removing a mapping takes two seconds.
type fakeRouter struct{ open map[string]bool }

func (r *fakeRouter) Map(ctx context.Context, proto string, port uint16) iter.Seq2[netip.AddrPort, error] {
	outside := func(last byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{203, 0, 113, last}), port+1000)
	}
	return func(yield func(netip.AddrPort, error) bool) {
		key := fmt.Sprint(proto, port)
		r.open[key] = true
		defer func() {
			time.Sleep(2 * time.Second)
			delete(r.open, key)
		}()
		for i, at := range []netip.AddrPort{outside(1), outside(1), outside(2), {}} {
			select {
			case <-time.After(time.Minute / 2 * time.Duration(1+min(i, 1))):
			case <-ctx.Done():
				return
			}
			var err error
			if !at.IsValid() {
				err = errors.New("fakeRouter unreachable")
			}
			if !yield(at, err) {
				return
			}
		}
		<-ctx.Done()
	}
}

func TestNAT_MapsTheDiscovery(t *testing.T) {
	d := new(lateDiscovery)
	s := startRLPx(t, 1, func(s *p2p.Server) {
		s.Discovery = []p2p.Discovery{d}
		s.NAT = fixedAddr(netip.MustParseAddr("203.0.113.7"))
	})
	at := fmt.Sprintf("203.0.113.7:%d", s.Addr().(interface{ AddrPort() netip.AddrPort }).AddrPort().Port())
	waitFor(t, s, at, "")
	d.self.SetUDP(4000)
	waitFor(t, s, at, "203.0.113.7:4000")
}

// A lateDiscovery is a Discovery that opens its port after Start.
type lateDiscovery struct {
	fakeDiscovery
	self *node.Local
}

func (l *lateDiscovery) Start(self *node.Local) error {
	l.self = self
	return nil
}

// A fixedAddr is a NAT that maps each port to the same port of this address.
type fixedAddr netip.Addr

func (p fixedAddr) Map(_ context.Context, _ string, port uint16) iter.Seq2[netip.AddrPort, error] {
	return func(yield func(netip.AddrPort, error) bool) { yield(netip.AddrPortFrom(netip.Addr(p), port), nil) }
}

func waitFor(t *testing.T, s *p2p.Server, tcp, udp string) {
	t.Helper()
	ctx := withTimeout(t)
	for {
		changed := s.Local().Changed()
		r := s.Self().Record
		if fmt.Sprint(r.TCP()) == "["+tcp+"]" && fmt.Sprint(r.UDP()) == "["+udp+"]" {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatalf("the record has %v and %v, want %s and %s", r.TCP(), r.UDP(), tcp, udp)
		}
	}
}
