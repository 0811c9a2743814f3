package dnsdisc_test

import (
	"encoding/base32"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/crypto"
	"kith/dnsdisc"
	"kith/internal/tier"
	"kith/node"
)

const honest = 20

// withHonest starts a Discovery with the given hostile lists and an honest one, which must not
// suffer from them. It returns the records of the honest list.
func withHonest(t *testing.T, d *dns, urls ...string) (*dnsdisc.Discovery, []*node.Record) {
	t.Helper()
	all := records(t, 900, honest)
	urls = append(urls, d.put(t, "honest.example", 9000, &dnsdisc.List{Nodes: all}))
	return start(t, &dnsdisc.Discovery{URLs: urls, Resolver: d}), all
}

func TestHostile_WrongRootSignature(t *testing.T) {
	virtual(t, func(t *testing.T, d *dns) {
		bad := records(t, 1, 20)
		url := d.put(t, "a.example", 1000, &dnsdisc.List{Nodes: bad})
		d.put(t, "a.example", 1001, &dnsdisc.List{Nodes: bad}) // signed by another key
		disc, good := withHonest(t, d, url)
		if got := during(t, disc, time.Hour); of(got, bad) != 0 || of(got, good) != honest {
			t.Errorf("%d nodes of the list with the wrong signature, %d of the honest one; want 0, %d", of(got, bad), of(got, good), honest)
		}
		if n := d.asked["a.example"]; n > 100 {
			t.Errorf("the root was looked up %d times in an hour, want at most 100", n)
		}
		if _, err := disc.Fetch(t.Context(), url, nil); !errors.Is(err, dnsdisc.ErrSignature) {
			t.Errorf("Fetch = %v, want ErrSignature", err)
		}
	})
}

// A DNS server may return an old version of a list, validly signed.
func TestHostile_Rollback(t *testing.T) {
	virtual(t, func(t *testing.T, d *dns) {
		old, now := records(t, 1, 20), records(t, 100, 20)
		disc, good := withHonest(t, d, d.put(t, "a.example", 1000, &dnsdisc.List{Seq: 8, Nodes: now}))
		during(t, disc, 5*time.Minute)
		d.put(t, "a.example", 1000, &dnsdisc.List{Seq: 7, Nodes: old})
		if got := during(t, disc, 3*time.Hour); of(got, old) != 0 || of(got, now) != 20 || of(got, good) != honest {
			t.Errorf("%d nodes of the old version, %d of the new one, %d of the honest list; want 0, 20, %d", of(got, old), of(got, now), of(got, good), honest)
		}
	})
}

func TestHostile_LinkLoop(t *testing.T) {
	virtual(t, func(t *testing.T, d *dns) {
		a, b := records(t, 1, 20), records(t, 100, 20)
		urlA := dnsdisc.URL{Key: *keyOf(t, 1000).Public(), Domain: "a.example"}
		urlB := dnsdisc.URL{Key: *keyOf(t, 1001).Public(), Domain: "b.example"}
		both := []dnsdisc.URL{urlA, urlB}
		d.put(t, "a.example", 1000, &dnsdisc.List{Nodes: a, Links: both})
		d.put(t, "b.example", 1001, &dnsdisc.List{Nodes: b, Links: both})
		disc, good := withHonest(t, d, urlA.String())
		got := during(t, disc, time.Hour)
		if of(got, a) != 20 || of(got, b) != 20 || of(got, good) != honest {
			t.Errorf("%d, %d and %d nodes, want 20 of each", of(got, a), of(got, b), of(got, good))
		}
		if n := d.count(); n > 100 {
			t.Errorf("%d lookups for three lists of 20 nodes in an hour, want at most 100", n)
		}
	})
}

// A list links to many lists, and each of these to many more. Together they get no more lookups
// than the list that links to them.
func TestHostile_LinkFlood(t *testing.T) {
	tier.Slow(t)
	virtual(t, func(t *testing.T, d *dns) {
		var links []dnsdisc.URL
		for i := range 16 {
			var more []dnsdisc.URL
			for j := range 16 {
				u, _ := dnsdisc.ParseURL(d.put(t, fmt.Sprintf("x%d-%d.example", i, j), 1000, &dnsdisc.List{Nodes: records(t, 5*((i+j)%16)+1, 5)}))
				more = append(more, u)
			}
			u, _ := dnsdisc.ParseURL(d.put(t, fmt.Sprintf("x%d.example", i), 1000, &dnsdisc.List{Links: more}))
			links = append(links, u)
		}
		all := records(t, 100, 600)
		disc := start(t, &dnsdisc.Discovery{URLs: []string{
			d.put(t, "evil.example", 1000, &dnsdisc.List{Links: links}),
			d.put(t, "honest.example", 9000, &dnsdisc.List{Nodes: all}),
		}, Resolver: d, Rate: 10})
		if got := of(during(t, disc, time.Minute), all); got < 250 {
			t.Errorf("%d nodes of the honest list after 600 lookups, want about 300", got)
		}
		during(t, disc, 20*time.Minute)
		lists := 0
		for name := range d.asked {
			if strings.Count(name, ".") == 1 {
				lists++
			}
		}
		if lists != 2+64 {
			t.Errorf("%d lists were read, want 2 and 64 linked ones", lists)
		}
	})
}

func label(text string) string {
	sum := crypto.Keccak256([]byte(text))
	return base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(sum[:16])
}

// bomb returns a list in which the 20 branches of each level have the same 20 children, so the
// number of paths to the leaf is exponential in levels.
func bomb(levels int, leaf string) dnsdisc.Zone {
	const wide = 20
	z := dnsdisc.Zone{label(leaf): leaf, label("enrtree-branch:"): "enrtree-branch:"}
	labels := []string{label(leaf)}
	for range levels {
		var above []string
		for i := range wide {
			i %= len(labels)
			text := "enrtree-branch:" + strings.Join(append(slices.Clone(labels[i:]), labels[:i]...), ",")
			z[label(text)] = text
			above = append(above, label(text))
		}
		labels = above
	}
	z["@"] = fmt.Sprintf("enrtree-root:v1 e=%s l=%s seq=1", labels[0], label("enrtree-branch:"))
	return z
}

func TestHostile_BranchBomb(t *testing.T) {
	virtual(t, func(t *testing.T, d *dns) {
		one := records(t, 1, 1)
		disc, good := withHonest(t, d, d.putZone(t, "a.example", 1000, bomb(12, one[0].String())))
		before := heap()
		got := during(t, disc, 2*time.Hour)
		if of(got, good) != honest {
			t.Errorf("%d nodes of the honest list, want %d", of(got, good), honest)
		}
		if grown := heap() - before; grown > 8<<20 {
			t.Errorf("the heap has grown by %d bytes for a list of %d entries, want at most 8 MiB", grown, len(d.texts))
		}
	})
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestHostile_HugeTXT(t *testing.T) {
	virtual(t, func(t *testing.T, d *dns) {
		huge := strings.Repeat("enrtree-branch:", 1<<20/15)
		all := records(t, 1, 20)
		d.put(t, "a.example", 1000, &dnsdisc.List{Nodes: all})
		for name := range d.texts { // in addition to the valid ones
			d.extra[name] = []string{huge, "v=spf1 -all"}
		}
		// This list is only a huge root.
		evil := dnsdisc.URL{Key: *keyOf(t, 1001).Public(), Domain: "b.example"}.String()
		d.extra["b.example"] = []string{"enrtree-root:v1 " + huge}
		disc, good := withHonest(t, d, dnsdisc.URL{Key: *keyOf(t, 1000).Public(), Domain: "a.example"}.String(), evil)
		if got := during(t, disc, time.Hour); of(got, all) != 20 || of(got, good) != honest || len(got) != 20+honest {
			t.Errorf("%d nodes of the list with huge texts, %d of the honest one; want 20, %d", of(got, all), of(got, good), honest)
		}
		if _, err := disc.Fetch(t.Context(), evil, nil); !errors.Is(err, dnsdisc.ErrBadEntry) || len(err.Error()) > 500 {
			t.Errorf("Fetch = %.600v, want ErrBadEntry in at most 500 bytes", err)
		}
	})
}

func TestHostile_SlowDNS(t *testing.T) {
	virtual(t, func(t *testing.T, d *dns) {
		slow, dead := records(t, 1, 300), records(t, 301, 19)
		urls := []string{d.put(t, "slow.example", 1000, &dnsdisc.List{Nodes: slow}), d.put(t, "dead.example", 1001, &dnsdisc.List{Nodes: dead})}
		d.slow["slow.example"], d.slow["dead.example"] = 4900*time.Millisecond, time.Hour
		all := records(t, 320, 300)
		urls = append(urls, d.put(t, "honest.example", 9000, &dnsdisc.List{Nodes: all}))
		disc := start(t, &dnsdisc.Discovery{URLs: urls, Resolver: d})
		began := time.Now()
		got := during(t, disc, 5*time.Minute)
		if took := time.Since(began); took != 5*time.Minute {
			t.Errorf("Nodes ended after %v, want 5m", took)
		}
		// A lookup is charged one second and its duration, so slow lists get fewer lookups.
		if good := of(got, all); good < 150 || of(got, slow) < 20 || of(got, dead) != 0 {
			t.Errorf("%d nodes of the honest list, %d of the slow, %d of the dead one; want 150, 20, 0", good, of(got, slow), of(got, dead))
		}
	})
}

// Private addresses in a node's record could make others connect to services in their own networks.
// They are used only if the node has no public one.
func TestNodes_PrivateAddresses(t *testing.T) {
	for _, c := range []struct{ ip, ip6, want string }{
		{"8.8.8.8", "::1", "[8.8.8.8:6379]"},
		{"192.168.1.1", "2606:2800:220::1", "[[2606:2800:220::1]:6379]"},
		{"8.8.8.8", "2606:2800:220::1", "[8.8.8.8:6379 [2606:2800:220::1]:6379]"},
		{"192.168.1.1", "fd00::1", "[192.168.1.1:6379 [fd00::1]:6379]"},
	} {
		virtual(t, func(t *testing.T, d *dns) {
			r := new(node.Record)
			err := errors.Join(r.Set("ip", netip.MustParseAddr(c.ip)), r.Set("ip6", netip.MustParseAddr(c.ip6)), r.Set("tcp", uint16(6379)), r.Sign(keyOf(t, 1)))
			if err != nil {
				t.Fatal(err)
			}
			f := start(t, &dnsdisc.Discovery{URLs: []string{d.put(t, "nodes.example.org", 1, &dnsdisc.List{Nodes: []*node.Record{r}})}, Resolver: d})
			for n := range f.Nodes(t.Context()) {
				if got := fmt.Sprint(n.Hosts); got != c.want {
					t.Errorf("record with %s and %s: Hosts = %s, want %s", c.ip, c.ip6, got, c.want)
				}
				break
			}
		})
	}
}
