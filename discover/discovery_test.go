package discover

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/discover/internal/v4"
	"kith/internal/loopback"
	"kith/internal/tier"
	"kith/node"
)

func TestDiscovery_MethodsAtAnyTime(t *testing.T) {
	other := node.NewV4(key(t, 9).Public(), "10.0.0.9:30303")
	for _, c := range []call{
		{"Ping", func(ctx context.Context, d *Discovery) error {
			_, err := d.Ping(ctx, other)
			return err
		}, ErrNoAnswer, true},
		{"RequestRecord", func(ctx context.Context, d *Discovery) error {
			_, err := d.RequestRecord(ctx, other)
			return err
		}, ErrNoAnswer, true},
		{"Lookup", func(ctx context.Context, d *Discovery) error {
			found, err := d.Lookup(ctx, other.ID)
			if len(found) > 0 {
				t.Errorf("Nodes returned %v", found)
			}
			return err
		}, nil, false},
		{"Resolve", func(ctx context.Context, d *Discovery) error {
			_, err := d.Resolve(ctx, other.ID)
			return err
		}, ErrNotFound, false},
		{"Nodes", func(ctx context.Context, d *Discovery) error {
			for n := range d.Nodes(ctx) {
				t.Errorf("Nodes returned %v", n)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return ErrNotRunning // Nodes has returned before the end of ctx
		}, context.DeadlineExceeded, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, c.test)
		})
	}
}

// A call tests one method of a node that is alone in the network.
type call struct {
	name  string
	f     func(context.Context, *Discovery) error
	alone error // the result while the Discovery is running
	waits bool  // whether the method is still running after 10 ms
}

func (c *call) test(t *testing.T) {
	d, a := &Discovery{Logger: slog.New(slog.DiscardHandler)}, newMemNet(t)
	want := func(when string, want error) {
		t.Helper()
		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		if err := c.f(ctx, d); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", when, err, want)
		}
	}
	self := node.NewLocalV4(key(t, 1))
	for range 2 {
		want("before Start", ErrNotRunning)
		if err := d.Close(); err != nil {
			t.Errorf("Close before Start = %v", err)
		}
		d.Conn = a.listen("10.0.0.1:30303")
		if err := d.Start(self); err != nil {
			t.Fatal(err)
		}
		if err := d.Start(self); err == nil || !strings.Contains(err.Error(), "already started") {
			t.Errorf("second Start = %v", err)
		}
		want("running", c.alone)
		closed := make(chan error)
		go func() {
			time.Sleep(10 * time.Millisecond)
			closed <- errors.Join(d.Close(), d.Close())
		}()
		if c.waits {
			want("during Close", ErrNotRunning)
		}
		if err := <-closed; err != nil {
			t.Error(err)
		}
	}
}

func TestStart_Errors(t *testing.T) {
	self := node.NewLocalV4(key(t, 1))
	taken := &Discovery{ListenAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	if err := taken.Start(self); err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := t.TempDir()
	for _, c := range []struct {
		d    *Discovery
		self *node.Local
		want string
	}{
		{&Discovery{}, node.NewLocal(node.ID{1}, node.Cert), "no key"},
		{&Discovery{ListenAddr: "nonsense"}, self, "nonsense"},
		{&Discovery{ListenAddr: taken.engine.Load().conn.LocalAddr().String()}, self, "in use"},
		{&Discovery{ListenAddr: "127.0.0.1:0", Store: filepath.Join(dir, "no", "such", "file")}, self, "store"},
	} {
		err := c.d.Start(c.self)
		if err == nil || !strings.HasPrefix(err.Error(), "discover: start: ") || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Start = %v, want something about %q", err, c.want)
		}
		if err := c.d.Close(); err != nil {
			t.Errorf("Close after a failed Start = %v", err)
		}
	}
}

// By default the socket uses the server's address. The record contains its port until Close.
func TestStart_ListenAddress(t *testing.T) {
	for _, c := range []struct {
		server, set string
		ip          string
	}{
		{"127.0.0.1:0", "", "127.0.0.1"},
		{"127.0.0.1:30303", "127.0.0.2:0", "127.0.0.2"},
		{"127.0.0.2:30303", "127.0.0.1:0", "127.0.0.1"},
		{"", "127.0.0.1:0", "127.0.0.1"},
		{"", "[::1]:0", "::1"},
	} {
		if !loopback.Has(c.ip) {
			continue
		}
		self := node.NewLocalV4(key(t, 1))
		if c.server != "" {
			self.SetListen(netip.MustParseAddrPort(c.server))
		}
		d := &Discovery{ListenAddr: c.set, Logger: slog.New(slog.DiscardHandler)}
		if err := d.Start(self); err != nil {
			t.Fatal(err)
		}
		at := portOf(d.engine.Load().conn)
		if at.Addr().String() != c.ip {
			t.Errorf("%+v: listens at %v", c, at)
		}
		var udp uint16
		if err := self.Node().Record.Get("udp", &udp); c.server != "" && (err != nil || udp != at.Port()) {
			t.Errorf("%+v: the record has udp %d, %v, want %d", c, udp, err, at.Port())
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
		if self.Node().Record.Has("udp") {
			t.Errorf("%+v: the record still contains udp after Close", c)
		}
	}
}

func TestDiscovery_Store(t *testing.T) {
	tier.Slow(t)
	path := filepath.Join(t.TempDir(), "nodes")
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		_, self := start(t, a, 1, "10.0.0.1:30303")
		run := func(d *Discovery) {
			d.Versions, d.Store, d.Conn, d.Logger = V4, path, a.listen("10.0.0.2:30303"), slog.New(slog.DiscardHandler)
			if err := d.Start(node.NewLocalV4(key(t, 2))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Minute)
			if st := d.Stats(); st.Live != 1 {
				t.Errorf("Live = %d, want 1", st.Live)
			}
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		}
		run(New(self.Node()))
		run(New())
		if err := os.WriteFile(path, []byte("nonsense"), 0o600); err != nil {
			t.Fatal(err)
		}
		run(New(self.Node()))
	})
}

// Some implementations drop a PING whose sender has no address, even if it accepts no connections.
func TestPing_HasAddressOfDialOnlyNode(t *testing.T) {
	a := newMemNet(t)
	boot := a.listen("10.0.0.1:30303")
	defer boot.Close()
	d := New(node.NewV4(key(t, 1).Public(), "10.0.0.1:30303"))
	d.Versions, d.Conn, d.Logger = V4, a.listen("10.0.0.2:4000"), slog.New(slog.DiscardHandler)
	if err := d.Start(node.NewLocalV4(key(t, 2))); err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	b := make([]byte, maxPacket)
	n, _, err := boot.ReadFromUDPAddrPort(b)
	if err != nil {
		t.Fatal(err)
	}
	p, err := v4.Open(b[:n])
	if err != nil {
		t.Fatal(err)
	}
	var ping v4.Ping
	if err := ping.Decode(p.Data); err != nil || ping.From != (v4.Endpoint{IP: netip.IPv4Unspecified(), UDP: 4000}) {
		t.Errorf("From = %+v, %v, want the UDP port 4000", ping.From, err)
	}
}

// Other nodes would ignore a record with a lower number than the one that they know.
func TestStart_RecordIsNewerThanInTheLastRun(t *testing.T) {
	path := filepath.Join(t.TempDir(), "nodes")
	before := node.NewLocalV4(key(t, 2))
	d := &Discovery{ListenAddr: "127.0.0.1:0", Store: path, Logger: slog.New(slog.DiscardHandler)}
	if err := d.Start(before); err != nil {
		t.Fatal(err)
	}
	last := before.Node().Record
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { // the clock now shows the year 2000
		self := node.NewLocalV4(key(t, 2))
		d := &Discovery{Conn: newMemNet(t).listen("10.0.0.2:30303"), Store: path, Logger: slog.New(slog.DiscardHandler)}
		if err := d.Start(self); err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		if r := self.Node().Record; r.Seq() <= last.Seq() {
			t.Errorf("Seq() = %d, was %d in the last run", r.Seq(), last.Seq())
		}
	})
}

// Discovery uses another port, unless ListenAddr names one.
func TestStart_PortInUse(t *testing.T) {
	taken, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	at := portOf(taken)
	self := node.NewLocalV4(key(t, 1))
	self.SetListen(at)
	d := &Discovery{Logger: slog.New(slog.DiscardHandler)}
	if err := d.Start(self); err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if udp := self.Node().Record.UDP(); len(udp) != 1 || udp[0].Addr() != at.Addr() || udp[0].Port() == at.Port() {
		t.Errorf("Record.UDP() = %v, want another port than %v", udp, at)
	}
	asked := &Discovery{ListenAddr: at.String(), Logger: slog.New(slog.DiscardHandler)}
	if err := asked.Start(self); err == nil {
		asked.Close()
		t.Errorf("Start with ListenAddr %v, which is in use, = nil", at)
	}
}

// withSilentNameServer runs f on virtual time, with a DNS server that never answers.
func withSilentNameServer(t *testing.T, f func(t *testing.T)) {
	// Package net creates a channel at the first lookup, which must not belong to this synctest
	// bubble, because later tests use it too.
	_, _ = net.LookupHost("localhost")
	synctest.Test(t, func(t *testing.T) {
		system := net.DefaultResolver
		defer func() { net.DefaultResolver = system }()
		net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		f(t)
		time.Sleep(time.Minute) // until abandoned lookups have ended
	})
}

func TestPing_ContextLimitsNameLookup(t *testing.T) {
	withSilentNameServer(t, func(t *testing.T) {
		d, _ := start(t, newMemNet(t), 1, "10.0.0.1:30303")
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		began := time.Now()
		_, err := d.Ping(ctx, node.NewV4(key(t, 2).Public(), "node.example:30303"))
		if took := time.Since(began); took != time.Second || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Ping = %v after %v, want context.DeadlineExceeded after 1s", err, took)
		}
	})
}

// The lookup is repeated many times, but logged once. One that Close interrupts has not failed.
func TestDiscovery_WarnsOfUnresolvedBootNode(t *testing.T) {
	withSilentNameServer(t, func(t *testing.T) {
		for lifetime, want := range map[time.Duration]int{time.Second: 0, 10 * time.Minute: 1} {
			var log bytes.Buffer
			d := New(node.NewV4(key(t, 2).Public(), "node.example:30303"))
			d.Conn, d.Logger = newMemNet(t).listen("10.0.0.1:30303"), slog.New(slog.NewTextHandler(&log, nil))
			if err := d.Start(node.NewLocalV4(key(t, 1))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(lifetime)
			d.Close()
			if got := strings.Count(log.String(), `msg="cannot look up a boot node" addr=node.example:30303`); got != want {
				t.Errorf("after %v: %d warnings, want %d:\n%s", lifetime, got, want, &log)
			}
		}
	})
}

// With a wrong clock all responses seem to have expired.
func TestDiscovery_WarnsOfWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		other := a.listen("10.0.0.2:30303")
		defer other.Close()
		go func() {
			b := make([]byte, maxPacket)
			for {
				n, from, err := other.ReadFromUDPAddrPort(b)
				if err != nil {
					return
				}
				if p, err := v4.Open(b[:n]); err == nil && p.Kind == v4.PingKind {
					now := time.Now()
					if from.Port() == 7000 {
						now = now.Add(-time.Hour)
					}
					pong, _ := (&v4.Pong{Ping: p.Hash, Expiry: v4.ExpiryAt(now.Add(time.Second))}).Append(nil, key(t, 2))
					other.WriteToUDPAddrPort(pong, from)
				}
			}
		}()
		for at, want := range map[string]int{"10.0.0.1:30303": 0, "10.0.0.1:7000": 1} {
			var log bytes.Buffer
			d := New(node.NewV4(key(t, 2).Public(), "10.0.0.2:30303"))
			d.Versions, d.Conn, d.Logger = V4, a.listen(at), slog.New(slog.NewTextHandler(&log, nil))
			if err := d.Start(node.NewLocalV4(key(t, 1))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Minute)
			if err := d.Close(); err != nil {
				t.Error(err)
			}
			if warnings := strings.Count(log.String(), "clock"); warnings != want {
				t.Errorf("%s: %d warnings about the clock, want %d:\n%s", at, warnings, want, &log)
			}
		}
	})
}
