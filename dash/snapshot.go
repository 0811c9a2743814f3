package dash

import (
	"cmp"
	"crypto/x509"
	"math"
	"slices"
	"sync"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/access"
	"kith/internal/safetext"
	"kith/node"
	"kith/p2p"
	"kith/port"
	"kith/topic"
)

const (
	// freshness is how long readers share a snapshot, so that many pages cost as much as one.
	freshness = 900 * time.Millisecond
	// certificateAge is how long the dates of certificates are kept, because each takes 50 µs to parse.
	certificateAge = time.Minute
	// maxEvents limits an Overview.
	maxEvents = 200
	// maxName is the length at which names are cut.
	maxName = 64
	// maxText is the same for other texts.
	maxText = 300
)

// snapshots keeps the last Overview.
type snapshots struct {
	mu        sync.Mutex // protects the fields below
	last      *Overview
	at        time.Time
	expires   map[node.ID]validity
	expiresAt time.Time // when they were read
}

// latest returns an Overview that the caller must not modify.
func (c *snapshots) latest(s *Server) *Overview {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.last != nil && now.Sub(c.at) < freshness {
		return c.last
	}
	status := s.Node.Status()
	v := &view{
		now: now, self: status.Ref, kith: s.Version, fleet: status.Fleet,
		problems: allProblems(&status), history: status.History, ports: status.Ports, topics: status.Topics,
		moreTopics: status.MoreTopics, sessions: sessions(s.Node),
		conns: Connections{status.Stats.Ports.WaitingConns, status.Stats.Ports.ResumedConns},
	}
	v.devices, v.members = separate(listed(status.Members, status.Past))
	v.ignored, v.lost, v.called = status.IgnoredOffers, status.LostServices, status.Services
	v.portHealth, v.udp = status.PortHealth, status.UDP
	v.joinErr = s.Node.JoinErr()
	v.proxy = s.proxyPort()
	isNew := func(m gossip.Member) bool { _, known := c.expires[m.ID]; return !known }
	if now.Sub(c.expiresAt) > certificateAge || slices.ContainsFunc(v.members, isNew) {
		c.expires, c.expiresAt = expiries(s.Node, status.Certificate, v.members), now
	}
	v.expires, v.callers = c.expires, make(map[uint16][]cluster.Caller)
	for _, p := range v.ports {
		v.callers[p.Number] = s.Node.Callers(p.Number)
	}
	c.last, c.at = v.overview(), now
	return c.last
}

// allProblems returns those of the node and of other members. Within a severity, those of the node come first.
func allProblems(status *cluster.Status) []cluster.NodeProblem {
	all := slices.Concat(status.Problems, status.MemberProblems())
	slices.SortStableFunc(all, func(a, b cluster.NodeProblem) int { return cmp.Compare(b.Severity, a.Severity) })
	return all
}

// listed returns each member once. Of several generations of a node it keeps the one that is alive, or else the
// last.
func listed(members, past []gossip.Member) []gossip.Member {
	all := slices.Clone(members)
	for i := range past {
		if (past[i].State == gossip.Dead && !past[i].Replaced) || past[i].Light {
			all = append(all, past[i])
		}
	}
	index := make(map[node.ID]int)
	var out []gossip.Member
	for i := range all {
		m := &all[i]
		at, ok := index[m.ID]
		switch {
		case !ok:
			index[m.ID] = len(out)
			out = append(out, *m)
		case m.Generation > out[at].Generation:
			out[at] = *m
		}
	}
	return out
}

func sessions(n *cluster.Node) map[node.ID]p2p.SessionStats {
	all := make(map[node.ID]p2p.SessionStats)
	if server := n.Server(); server != nil {
		for _, p := range server.Peers() {
			all[p.ID()] = p.Stats()
		}
	}
	return all
}

// A validity has the dates of a certificate.
type validity struct{ from, until time.Time }

func expiries(n *cluster.Node, own *x509.Certificate, members []gossip.Member) map[node.ID]validity {
	all := make(map[node.ID]validity, len(members))
	for i := range members {
		leaf := own
		if !members[i].Self {
			leaf = n.PeerCertificate(members[i].ID)
		}
		all[members[i].ID] = validity{}
		if leaf != nil {
			all[members[i].ID] = validity{leaf.NotBefore, leaf.NotAfter}
		}
	}
	return all
}

// A view is what the node knows at a time. Its methods put it into the words of an Overview.
type view struct {
	now        time.Time
	self       node.Ref
	kith       string
	members    []gossip.Member
	devices    []gossip.Member // the light members, which are not in members
	fleet      gossip.Fleet
	problems   []cluster.NodeProblem
	joinErr    error
	portHealth func(*gossip.Member, uint16) cluster.PortHealth
	ignored    []gossip.Offer
	lost       []cluster.LostService
	called     []cluster.ServiceStats
	history    cluster.History
	ports      []port.Port
	conns      Connections
	topics     []topic.Stats
	moreTopics int
	callers    map[uint16][]cluster.Caller
	sessions   map[node.ID]p2p.SessionStats
	expires    map[node.ID]validity
	udp        []cluster.UDPStats
	proxy      uint16 // its port, or 0
}

func (v *view) overview() *Overview {
	o := &Overview{
		Schema: Schema, Now: millis(v.now), Node: v.node(), Headline: v.headline(), Problems: v.problemList(), Steps: v.steps(),
		Members: []Member{}, Ports: v.portList(), Events: v.events(), Samples: v.samples(), run: v.self.Generation,
	}
	o.Services, o.MoreServices = v.serviceList()
	o.Calls = v.serviceCalls()
	o.ProblemEvents, o.ServiceEvents = v.problemEvents(), v.serviceEvents()
	o.Fleet, o.view = v.fleetCounts(), v
	o.Links = v.links()
	o.Connections = new(v.conns)
	o.UDP = append([]cluster.UDPStats{}, v.udp...) // an empty list tells a page that the last one has ended
	o.Topics = v.topicList()
	o.MoreTopics = v.moreTopics + len(v.topics) - len(o.Topics)
	if n := len(o.Samples); n > 0 {
		o.sampled = o.Samples[n-1].Time
	}
	for i := range v.members {
		o.Members = append(o.Members, v.member(&v.members[i]))
	}
	return o
}

// own returns this node as a member, also while it is not running.
func (v *view) own() *gossip.Member {
	for i := range v.members {
		if v.members[i].Self {
			return &v.members[i]
		}
	}
	return &gossip.Member{ID: v.self.ID, Self: true}
}

func (v *view) node() *Self {
	return &Self{
		ID: v.self.ID.String(), Name: nameOf(v.own()), SPIFFEID: v.own().SPIFFEID, Kith: v.kith, Started: time.UnixMilli(int64(v.self.Generation)).UTC(),
	}
}

func nameOf(m *gossip.Member) string {
	return safetext.Line(cmp.Or(m.Name, m.ID.Short()), maxName)
}

func labelOf(m *gossip.Member) string { return access.Label(m.Name, m.SPIFFEID, m.ID.Short()) }

// millis makes times shorter in JSON, and comparable.
func millis(t time.Time) time.Time {
	if t.IsZero() {
		return time.Time{}
	}
	return time.UnixMilli(t.UnixMilli()).UTC()
}

func (v *view) member(m *gossip.Member) Member {
	out := Member{
		ID: m.ID.String(), Name: nameOf(m), State: v.state(m), Since: millis(m.Since), Self: m.Self,
		Started: time.UnixMilli(int64(m.Generation)).UTC(), Observed: m.Observed, Expires: v.expires[m.ID].until,
		Issued: v.expires[m.ID].from, ProcessKey: m.ProcessKey, SPIFFEID: m.SPIFFEID,
		Kith: safetext.Line(m.Kith, maxName), Health: healthOf(m), Services: servicesOf(m),
	}
	if len(m.Addresses) > 0 {
		out.Address = safetext.Line(m.Addresses[0], maxName)
	}
	if !m.Self {
		out.Seen = millis(m.LastSeen)
		out.Relayed = len(m.Reach.Relays) > 0
	}
	if s, ok := v.sessions[m.ID]; ok {
		out.RTT, out.Carrier = rounded(s.RTT.Seconds()*1000), s.Carrier
		out.BytesIn, out.BytesOut = s.BytesIn, s.BytesOut
		out.Relayed = s.Carrier == "relay"
	}
	return out
}

func healthOf(m *gossip.Member) Level {
	if m.Kith == "" || m.State == gossip.Dead || m.State == gossip.Left {
		return ""
	}
	if problems := cluster.ReportedProblems(*m); len(problems) > 0 {
		return Level(problems[0].Severity.String())
	}
	return OK
}

// state returns the state that the page shows. A node that is cut off does not know whether others are
// alive.
func (v *view) state(m *gossip.Member) string {
	switch {
	case m.Self:
		return Alive
	case m.State == gossip.Dead && m.Local, m.State == gossip.Suspect && v.hasProblem(cluster.ProblemCutOff):
		return NotHeard
	}
	return m.State.String()
}

func (v *view) hasProblem(kind cluster.ProblemKind) bool {
	return slices.ContainsFunc(v.problems, func(p cluster.NodeProblem) bool { return p.Kind == kind })
}

func (v *view) problemList() []Problem {
	all := []Problem{}
	for _, p := range v.problems {
		one := Problem{
			Kind: string(p.Kind), Severity: Level(p.Severity.String()), Since: millis(p.Since), Title: p.Title, Why: p.Why,
			Do: append([]cluster.Action{}, p.Do...), NotReady: p.NotReady,
		}
		for _, ref := range p.Members {
			one.Members = append(one.Members, ref.ID.String())
		}
		all = append(all, one)
	}
	return all
}

// samples replaces the counters of calls by rates.
func (v *view) samples() []Sample {
	out := []Sample{}
	var last *cluster.Sample
	for i := range v.history.Samples {
		s := &v.history.Samples[i]
		one := Sample{Time: millis(s.Time), Phi: make(map[string]float64), Rate: make(map[uint16]float64)}
		for _, p := range s.Phi {
			if !math.IsNaN(p.Phi) && !math.IsInf(p.Phi, 0) {
				one.Phi[p.ID.String()] = rounded(p.Phi)
			}
		}
		for _, c := range s.Calls {
			one.Rate[c.Port] = rate(last, s, c)
		}
		out, last = append(out, one), s
	}
	return out
}

// rate returns the calls per second since the sample before, or since the port was opened.
func rate(before, now *cluster.Sample, c cluster.CallSample) float64 {
	if before == nil {
		return 0
	}
	was := callsOf(before, c.Port)
	if was.Calls > c.Calls { // the port was opened again
		was.Calls = 0
	}
	seconds := now.Time.Sub(before.Time).Seconds()
	if seconds <= 0 {
		return 0
	}
	return rounded(float64(c.Calls-was.Calls) / seconds)
}

func callsOf(s *cluster.Sample, number uint16) cluster.CallSample {
	for _, c := range s.Calls {
		if c.Port == number {
			return c
		}
	}
	return cluster.CallSample{Port: number}
}

func rounded(f float64) float64 { return math.Round(f*100) / 100 }
