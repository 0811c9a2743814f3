package nat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"kith/internal/deadline"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	errOff      = errors.New("off")
	errRejected = errors.New("rejected")
)

// A memRouter is an in-memory router.
type memRouter struct {
	mu sync.Mutex // protects the fields below

	addr    string // external address; empty: switched off
	used    uint16 // an external port that another machine uses
	lease   time.Duration
	rejects bool
	noPort  bool          // does not return the external port
	delay   time.Duration // of each response
	boots   int           // number of restarts; after each one it has to be found again

	mapped   map[uint16]time.Time // end of each lease, by external port
	requests int                  // for mappings
}

// A memSession is a search result, valid until the memRouter restarts.
type memSession struct {
	*memRouter
	boot int
}

func (s memSession) String() string { return "mem" }

func (s memSession) add(ctx context.Context, m mapping) (lease, error) {
	if !deadline.Sleep(ctx, s.delay) {
		return lease{}, ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	switch {
	case s.addr == "" || s.boot != s.boots:
		return lease{}, errOff
	case s.rejects:
		return lease{}, errRejected
	}
	if m.external == s.used {
		m.external++
	}
	s.mapped[m.external] = time.Now().Add(s.lease)
	if s.noPort {
		m.external = 0
	}
	return lease{netip.AddrPortFrom(netip.MustParseAddr(s.addr), m.external), s.lease}, nil
}

func (s memSession) remove(ctx context.Context, m mapping) error {
	if !deadline.Sleep(ctx, s.delay) {
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mapped, m.external)
	return nil
}

func (r *memRouter) search(_ context.Context, found func(router)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.addr != "" {
		found(memSession{r, r.boots})
	}
}

func (r *memRouter) setAddr(addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addr = addr
}

// keepMapped calls Map while f changes the routers. It returns what Map has yielded, one line each,
// with the time since the start.
func keepMapped(t *testing.T, f func(), routers ...*memRouter) string {
	t.Helper()
	var yielded strings.Builder
	synctest.Test(t, func(t *testing.T) {
		m := new(Mapper)
		for _, r := range routers {
			r.mapped = make(map[uint16]time.Time)
			m.searches = append(m.searches, r.search)
		}
		ctx, stop := context.WithCancel(t.Context())
		begin := time.Now()
		done := make(chan struct{})
		go func() {
			defer close(done)
			for at, err := range m.Map(ctx, "tcp", 30303) {
				what := at.String()
				if err != nil {
					what = strings.TrimPrefix(err.Error(), "nat: map tcp port 30303: ")
				}
				fmt.Fprintf(&yielded, "%v %s\n", time.Since(begin), what)
			}
		}()
		synctest.Wait()
		f()
		stop()
		stopped := time.Now()
		<-done
		if took := time.Since(stopped); took > removeTimeout {
			t.Errorf("Map returned %v after the end of its context, want at most %v", took, removeTimeout)
		}
		for _, r := range routers {
			if len(r.mapped) > 0 && r.delay < removeTimeout {
				t.Errorf("still mapped at the end: %v", r.mapped)
			}
		}
	})
	return yielded.String()
}

const external = "203.0.113.1"

func TestMap_RouterChanges(t *testing.T) {
	pass := func(minutes float64) {
		time.Sleep(time.Duration(minutes * float64(time.Minute)))
		synctest.Wait()
	}
	for name, x := range map[string]*struct {
		router memRouter
		f      func(*memRouter)
		want   string
	}{
		"normal": {memRouter{addr: external}, func(r *memRouter) {
			pass(60)
			if !r.mapped[30303].After(time.Now()) || r.requests > 31 {
				t.Errorf("after an hour and %d requests the lease ends at %v", r.requests, r.mapped[30303])
			}
		}, "0s 203.0.113.1:30303\n"},
		"port in use": {memRouter{addr: external, used: 30303}, func(*memRouter) { pass(60) }, "0s 203.0.113.1:30304\n"},
		"new external address": {memRouter{addr: external}, func(r *memRouter) {
			pass(7)
			r.setAddr("203.0.113.2")
			pass(60)
		}, "0s 203.0.113.1:30303\n8m0s 203.0.113.2:30303\n"},
		"restarted": {memRouter{addr: external}, func(r *memRouter) {
			pass(7)
			r.mu.Lock()
			r.boots++
			clear(r.mapped)
			r.mu.Unlock()
			pass(1.1)
			if len(r.mapped) != 1 {
				t.Error("the port is not mapped again after a restart")
			}
		}, "0s 203.0.113.1:30303\n"},
		"off for less than the lease": {memRouter{addr: external}, func(r *memRouter) {
			pass(7.9)
			r.setAddr("")
			pass(1)
			r.setAddr(external)
			pass(60)
		}, "0s 203.0.113.1:30303\n"},
		"off for longer than the lease": {memRouter{addr: external}, func(r *memRouter) {
			pass(7)
			r.setAddr("")
			pass(5)
			r.setAddr(external)
			pass(60)
		}, "0s 203.0.113.1:30303\n10m0s no router answers\n10m15s no router answers\n10m45s no router answers\n" +
			"11m45s no router answers\n13m45s 203.0.113.1:30303\n"},
		"behind another router": {
			memRouter{addr: "192.168.1.2"},
			func(*memRouter) { pass(0.1) },
			"0s mem: external address 192.168.1.2: the router is behind another NAT\n",
		},
		"behind carrier-grade NAT": {
			memRouter{addr: "100.64.1.2"},
			func(*memRouter) { pass(0.1) },
			"0s mem: external address 100.64.1.2: the router is behind another NAT\n",
		},
		"moved behind another router": {memRouter{addr: external}, func(r *memRouter) {
			pass(1)
			r.setAddr("10.0.0.2")
			pass(1.1)
		}, "0s 203.0.113.1:30303\n2m0s mem: external address 10.0.0.2: the router is behind another NAT\n"},
		"rejected":               {memRouter{addr: external, rejects: true}, func(*memRouter) { pass(0.3) }, "0s mem: rejected\n15s mem: rejected\n"},
		"lease of a second":      {memRouter{addr: external, lease: time.Second}, func(*memRouter) { pass(1) }, "0s 203.0.113.1:30303\n"},
		"no port":                {memRouter{addr: external, noPort: true}, func(*memRouter) { pass(0.1) }, "0s mem: the router returned no external port\n"},
		"slow":                   {memRouter{addr: external, delay: time.Second}, func(*memRouter) { pass(10) }, "1s 203.0.113.1:30303\n"},
		"stopped during request": {memRouter{addr: external, delay: time.Second}, func(*memRouter) { pass(0.01) }, ""},
		"too slow":               {memRouter{addr: external, delay: time.Hour}, func(*memRouter) { pass(0.1) }, "5s mem: no answer in time\n"},
	} {
		r := &x.router
		r.lease = cmp.Or(r.lease, leaseTime)
		if got := keepMapped(t, func() { x.f(r) }, r); got != x.want {
			t.Errorf("%s: Map yields\n%swant\n%s", name, got, x.want)
		}
	}
}

// Mappings that were added one after the other are renewed together, in time, and stay together when their
// renewals take different times.
func TestUntilRenewal(t *testing.T) {
	const interval = 2 * time.Minute
	tcp := time.Date(2026, 1, 1, 0, 0, 1, 0, time.UTC)
	udp := tcp.Add(10 * time.Second)
	for range 1000 {
		for _, at := range []*time.Time{&tcp, &udp} {
			wait := untilRenewal(*at, interval)
			if wait < interval/2 || wait > interval*3/2 {
				t.Fatalf("renewed after %v, want about %v", wait, interval)
			}
			*at = at.Add(wait)
		}
		if !tcp.Equal(udp) {
			t.Fatalf("renewed at %v and %v", tcp, udp)
		}
		udp = udp.Add(20 * time.Millisecond)
	}
}

// Map uses the first router that accepts the mapping.
func TestMap_SeveralRouters(t *testing.T) {
	inner, off, good := &memRouter{addr: "10.0.0.2", lease: leaseTime}, new(memRouter), &memRouter{addr: external, lease: 0}
	rejecting := &memRouter{addr: external, rejects: true}
	got := keepMapped(t, func() { time.Sleep(time.Hour) }, inner, off, rejecting, good)
	if want := "0s 203.0.113.1:30303\n"; got != want {
		t.Errorf("Map yields\n%swant\n%s", got, want)
	}
}

func TestMap_CallerBreaks(t *testing.T) {
	r := &memRouter{addr: external, lease: leaseTime, mapped: make(map[uint16]time.Time)}
	for at, err := range (&Mapper{searches: []search{r.search}}).Map(t.Context(), "udp", 1) {
		if at.Port() != 1 || err != nil || len(r.mapped) != 1 {
			t.Errorf("Map yields %v, %v with the mappings %v", at, err, r.mapped)
		}
		break
	}
	if len(r.mapped) != 0 {
		t.Errorf("still mapped after the loop: %v", r.mapped)
	}
}

func TestFixed_AddressThatNoNodeCanDial(t *testing.T) {
	for _, addr := range []string{"0.0.0.0", "::", "224.0.0.1"} {
		for at, err := range Fixed(netip.MustParseAddr(addr)).Map(t.Context(), "tcp", 1) {
			if at.IsValid() || err == nil || !strings.Contains(err.Error(), "no node can dial "+addr) {
				t.Errorf("Fixed(%s) yields %v, %v, want an error", addr, at, err)
			}
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"none": "", "any": "", "upnp": "", "pmp": "", "pcp": "", "pmp:192.168.1.1": "", "pcp:192.168.1.1": "",
		"extip:203.0.113.7": "203.0.113.7:1", "extip:2001:db8::7": "[2001:db8::7]:1", "extip:::ffff:203.0.113.7": "203.0.113.7:1",
	} {
		m, err := Parse(text)
		if err != nil || m.String() != text && !strings.Contains(text, "ffff") {
			t.Errorf("Parse(%s) = %v, %v", text, m, err)
		}
		if m != nil && !m.fixed.IsValid() {
			continue // Map would send packets to routers
		}
		got := ""
		for at, err := range m.Map(t.Context(), "tcp", 1) {
			if got = at.String(); err != nil {
				t.Errorf("%s: Map yields the error %v", text, err)
			}
		}
		if got != want {
			t.Errorf("%s: Map yields %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{"", "all", "extip", "extip:", "extip:a.example", "pmp:", "pcp:2001:db8::1", "pmp:1.2.3.4:5", "upnp:1.2.3.4", "extip:fe80::1%eth0"} {
		if m, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %v, want an error", text, m)
		}
	}
}
