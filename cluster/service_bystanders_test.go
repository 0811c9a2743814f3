package cluster_test

import (
	"context"
	"crypto/x509/pkix"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/access"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/mtls"
	"kith/p2p"
	"kith/topic"
)

var bystanderRuns = flag.Int("bystanders.runs", 4, "the number of clusters in TestBystanders; ten have all sizes")

// Some members have outages, one-way links, pauses and packet loss, while two healthy ones use each other. With -v,
// the test reports the false verdicts, which it tolerates: two faulty observers can reach one.
func TestBystanders(t *testing.T) {
	tier.Integration(t)
	seeded.Vary(t)
	for i := range *bystanderRuns {
		size := 3 + 3*i%10
		runBystanders(t, uint64(i), size, (size-1)/2, false)
		if i%4 == 0 {
			runBystanders(t, uint64(i), 8, 6, true)
		}
	}
}

func runBystanders(t *testing.T, seed uint64, size, faulty int, guests bool) {
	t.Run(fmt.Sprintf("seed=%d,n=%d,faulty=%d,guests=%v", seed, size, faulty, guests), func(t *testing.T) {
		withSimCluster(t, seed, size-faulty, nil, func(t *testing.T, c *simCluster) {
			healthy := slices.Clone(c.all)
			if guests {
				c.configure = c.makeGuest
			}
			for range faulty {
				c.add()
			}
			rng := seeded.Rand(t, seed)
			order := rng.Perm(len(healthy))
			pair := newHealthyPair(t, healthy[order[0]], healthy[order[1]])
			ctx := timeLimit(t, 2*time.Minute)
			var faults sync.WaitGroup
			for _, s := range c.all[len(healthy):] {
				own := rand.New(rand.NewPCG(rng.Uint64(), 0))
				faults.Go(func() { s.suffer(ctx, own) })
			}
			pair.run(ctx, guests)
			faults.Wait()
			reportVerdicts(t, healthy)
		})
	})
}

// Two members answer dials only after the deadline. That is congestion, unless they are guests.
func TestBystanders_SlowHandshakes(t *testing.T) {
	for _, guests := range []bool{false, true} {
		withSimCluster(t, 1, 1, nil, func(t *testing.T, c *simCluster) {
			if guests {
				c.configure = c.makeGuest
			}
			server, slow := c.all[0], []*simNode{c.add(), c.add()}
			time.Sleep(10 * time.Second)
			c.net.SetConditions(1500*time.Millisecond, 0, 0)
			for _, s := range slow {
				server.Server().Peer(s.ID().ID).Disconnect(p2p.DiscRequested)
			}
			warned := false
			for range 30 {
				time.Sleep(time.Second)
				warned = warned || strings.Contains(titles(server.Node), "congestion")
			}
			if warned == guests {
				t.Errorf("guests = %v: the server warns of congestion: %v", guests, warned)
			}
		})
	}
}

// makeGuest gives node i the certificate of a guest.
func (c *simCluster) makeGuest(n *cluster.Node, i int) {
	s := c.all[i]
	subject := pkix.Name{CommonName: s.name, OrganizationalUnit: access.Limits{Only: []string{"n0:80"}}.Units()}
	leaf := must(c.ca.Certify(s.pair.Key.Public(), subject, nil, 0, time.Now()))
	material := cert.Material{CA: cert.EncodeCerts(c.ca.Cert), Cert: cert.EncodeCerts(leaf), Key: must(cert.EncodeKey(s.pair.Key))}
	n.Transport.(*mtls.Transport).Credentials = must(material.Load(time.Now()))
}

// suffer gives the node one fault after the other. Most last about as long as it takes to vote, so that votes are
// still in transit at their end.
func (s *simNode) suffer(ctx context.Context, rng *rand.Rand) {
	upTo := func(d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
	for netsim.Sleep(ctx, upTo(10*time.Second)) == nil {
		length := 3*time.Second + upTo(6*time.Second)
		if rng.IntN(3) == 0 {
			length += upTo(30 * time.Second)
		}
		var blocked [][2]*netsim.Machine
		switch rng.IntN(5) {
		case 0:
			blocked = s.links(rng, 1, 1)
		case 1:
			blocked = s.links(rng, 0.7, 0)
		case 2:
			blocked = s.links(rng, 0, 0.7)
		case 3: // Its timers keep running, so it votes more than a paused process would.
			s.m.Impair(netsim.Impairment{HeldUntil: time.Now().Add(length)})
		case 4:
			s.m.Impair(netsim.Impairment{Loss: 0.2 * float64(1+rng.IntN(4))})
		}
		s.m.SetBlocked(blocked, true)
		_ = netsim.Sleep(ctx, length) // the loop ends with ctx
		s.m.SetBlocked(blocked, false)
		s.m.Impair(netsim.Impairment{})
	}
}

// links returns random shares of the links to and from the node.
func (s *simNode) links(rng *rand.Rand, in, out float64) (chosen [][2]*netsim.Machine) {
	for _, other := range s.cluster.all {
		if rng.Float64() < in {
			chosen = append(chosen, [2]*netsim.Machine{other.m, s.m})
		}
		if rng.Float64() < out {
			chosen = append(chosen, [2]*netsim.Machine{s.m, other.m})
		}
	}
	return chosen
}

// A healthyPair has a service, a lasting connection without resumption, and a topic.
type healthyPair struct {
	t         *testing.T
	web, db   *simNode
	near, far net.Conn
	news      *topic.Subscription
}

func newHealthyPair(t *testing.T, web, db *simNode) *healthyPair {
	p := &healthyPair{t: t, web: web, db: db, news: must(db.Topics().Subscribe("news"))}
	offerAllModes(t, db.Node)
	ln := must(db.Listen(90, "lasting"))
	time.Sleep(10 * time.Second)
	p.near = must(web.Service("lasting").Dial(t.Context()))
	p.far = must(ln.Accept())
	return p
}

// run uses everything twice a second. Among guests, the caller must not report a problem either.
func (p *healthyPair) run(ctx context.Context, guests bool) {
	uses, excused := 0, 0
	for netsim.Sleep(ctx, 500*time.Millisecond) == nil {
		round := timeLimit(p.t, time.Second)
		results := useWork(round, p.web.Node)
		results["connection"] = p.transfer()
		results["topic"] = p.publish(round)
		uses += len(results)
		if problems := titles(p.web.Node); guests && problems != "" {
			results["health"] = errors.New(problems)
		}
		for way, err := range results {
			switch {
			case err == nil:
			case p.web.holdsDead(p.db) || p.db.holdsDead(p.web):
				excused++
			default:
				p.t.Errorf("%s at %s: %v", way, time.Now().Format(time.TimeOnly), err)
			}
		}
	}
	p.t.Logf("%d uses, %d failed after a false verdict", uses, excused)
}

func (p *healthyPair) transfer() error {
	if err := p.far.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	if _, err := p.near.Write([]byte{1}); err != nil {
		return err
	}
	_, err := io.ReadFull(p.far, make([]byte, 1))
	return err
}

func (p *healthyPair) publish(ctx context.Context) (err error) {
	hub := p.web.Topics()
	if err := errors.Join(hub.Publish(ctx, "news", nil), hub.Flush(ctx)); err != nil {
		return err
	}
	for _, err = range p.news.Messages(ctx) {
		break
	}
	return err
}

// holdsDead reports whether s lists the other node as dead, or has done so during the last round.
func (s *simNode) holdsDead(other *simNode) bool {
	return state(s.Node, other.Node) == gossip.Dead || slices.ContainsFunc(s.events.all(), func(e gossip.Event) bool {
		return e.Name == other.name && e.Kind == gossip.Returned && time.Since(e.Time) < 2*time.Second
	})
}

// reportVerdicts logs what the healthy members have thought of each other.
func reportVerdicts(t *testing.T, healthy []*simNode) {
	var refuted uint64
	counts := make(map[gossip.EventKind]int)
	for _, s := range healthy {
		refuted += s.Stats().Gossip.Refutations
		for _, e := range s.events.all() {
			if !e.Again && slices.ContainsFunc(healthy, func(h *simNode) bool { return h.name == e.Name }) {
				counts[e.Kind]++
			}
		}
	}
	t.Logf("%d suspicions, %d false verdicts refuted, %d accepted", counts[gossip.Suspected], refuted, counts[gossip.Died])
}
