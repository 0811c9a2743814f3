package problem

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"kith/gossip"
	"kith/internal/safetext"
	"kith/node"
)

// A circle has the members that this node observes, with those that it considers dead on its own and, while
// it is cut off, those that died since.
type circle struct{ heard, missing []*gossip.Member }

func (c *circle) size() int { return len(c.heard) + len(c.missing) }

// members returns the problems of other members. A node that hears none of several members, or under a
// third, is probably cut off itself: then it knows nothing about the others.
func (t *Tracker) members(v *View) (all []*Problem) {
	t.rememberEnded(v)
	c, dead := t.divide(v)
	cut := c.size() > 1 && 3*len(c.heard) < c.size()
	t.setCut(&c, cut)
	suspects := t.suspects(v, dead)
	switch {
	case cut:
		all = append(all, t.cutOff(v, &c))
	case c.size() == 1 && len(c.missing) == 1:
		all = append(all, t.alone(v, c.missing[0]))
	case len(suspects) > 0:
		all = append(all, t.suspect(v, suspects))
	}
	all = append(all, t.deadGroups(v, dead)...)
	for _, p := range all {
		p.works = answersAgain(p.Members)
	}
	if !cut && len(v.Cluster.LostServices) > 0 {
		all = append(all, lostServices(v))
	}
	return all
}

// lostServices describes dead ephemeral members and crashed scripts, which are a problem only if no other member does their work.
func lostServices(v *View) *Problem {
	p := &Problem{Kind: Dead, Subject: "services", Since: v.Now, Do: []Action{{Command: "kith members --past"}}}
	var services []string
	var providers []*gossip.Member
	for name, m := range v.Cluster.LostServices {
		services = append(services, "@"+name)
		providers = append(providers, &m)
		if m.Since.Before(p.Since) {
			p.Since = m.Since
		}
	}
	slices.Sort(services)
	byName(providers)
	providers = slices.CompactFunc(providers, func(a, b *gossip.Member) bool { return a.ID == b.ID })
	p.Members = refs(providers)
	p.Title = "no member offers " + safetext.Line(strings.Join(services, ", "), maxText)
	p.Why = "All providers have died, most recently " + names(providers) + ". They were ephemeral, so check what should start new ones."
	crashed := slices.DeleteFunc(providers, func(m *gossip.Member) bool { return m.State != gossip.Left })
	if len(crashed) > 0 {
		p.Why = "The program of " + names(crashed) + " has stopped with an uncaught error or at a limit. Its standard error has the cause."
	}
	return p
}

// divide separates the members that are dead for certain from those that are only silent. If this node
// receives from any member, its network works, and the members whose sessions were closed are dead. That holds for a
// guest too, but its silence means nothing.
func (t *Tracker) divide(v *View) (c circle, dead []*gossip.Member) {
	for i := range v.Cluster.Notable {
		m := &v.Cluster.Notable[i]
		switch {
		case m.Self:
		case m.Guest && (m.State == gossip.Dead || isSilent(m)): // a guest may be switched off at any time
		case m.State == gossip.Dead && !m.Local && !t.cut[m.ID]:
			dead = append(dead, m)
		case m.State == gossip.Dead || isSilent(m):
			c.missing = append(c.missing, m)
		case isHeard(m, v.Now):
			c.heard = append(c.heard, m)
		}
	}
	if len(c.heard) > 0 {
		c.missing = slices.DeleteFunc(c.missing, func(m *gossip.Member) bool {
			if t.ended[m.ID] && m.State == gossip.Dead {
				dead = append(dead, m)
			}
			return t.ended[m.ID]
		})
	}
	return c, dead
}

// suspects returns the members that may be dead. Suspicions without a vote are left out, because one lossy
// connection causes one every few seconds.
func (t *Tracker) suspects(v *View, dead []*gossip.Member) (list []*gossip.Member) {
	for i := range v.Cluster.Notable {
		m := &v.Cluster.Notable[i]
		doubted := m.State == gossip.Suspect && (len(m.Votes) > 0 || m.Closed)
		unconfirmed := m.State == gossip.Dead && m.Local && !slices.Contains(dead, m)
		if !m.Guest && (doubted || unconfirmed) {
			list = append(list, m)
		}
	}
	return list
}

// isSilent reports whether this node itself misses the heartbeats of a member: for half of the time after
// which it would be sure, as for a suspicion.
func isSilent(m *gossip.Member) bool {
	return m.Observed && m.Phi*float64(m.Mean) >= float64(m.Limits[1])/2
}

// isHeard leaves out a member that this node has only begun to observe.
func isHeard(m *gossip.Member, now time.Time) bool {
	return m.Observed && !m.LastSeen.IsZero() && now.Sub(m.LastSeen) < m.Limits[1]/2
}

func (t *Tracker) setCut(c *circle, cut bool) {
	if !cut {
		t.cut = nil
		return
	}
	if t.cut == nil {
		t.cut = make(map[node.ID]bool)
	}
	for _, m := range c.missing {
		t.cut[m.ID] = true
	}
}

// cutOff names both explanations, because a node cannot tell them apart.
func (t *Tracker) cutOff(v *View, c *circle) *Problem {
	byName(c.missing)
	first, ended := c.missing[0], t.allEnded(c.missing...)
	p := &Problem{
		Kind: CutOff, Since: t.since(identity{kind: CutOff}, lastHeard(c.missing, v.Now)), Members: refs(c.missing),
		Title: ownName(v) + " hears no other member",
		Why: names(c.missing) + doOrDoes(c.missing) + " not answer. Either they have stopped together, " +
			"or the network of this node has failed.",
	}
	if len(c.heard) > 0 {
		p.Title = fmt.Sprintf("%s hears only %d of the %d members that it observes", ownName(v), len(c.heard), c.size())
	}
	network, members := []Action{{Command: "ip -brief address"}}, []Action{statusOf(first), start(first)}
	if a := addressOf(first); a != "" {
		network = append(network, Action{Command: "ping -c 3 " + a})
	}
	p.Do = slices.Concat(network, members)
	if ended { // a network that fails closes no session
		p.Do = slices.Concat(members, network)
	}
	blameProxy(p, v, v.Cluster.SeedErr)
	return p
}

// lastHeard returns when this node last received a message from one of the members.
func lastHeard(members []*gossip.Member, now time.Time) (last time.Time) {
	for _, m := range members {
		if m.LastSeen.After(last) {
			last = m.LastSeen
		}
	}
	if last.IsZero() {
		return now
	}
	return last
}

func (t *Tracker) alone(v *View, m *gossip.Member) *Problem {
	p := &Problem{
		Kind: Alone, Since: t.since(identity{kind: Alone}, lastHeard([]*gossip.Member{m}, v.Now)), Members: []node.Ref{m.Ref()},
		Title: "alone: no other member answers",
		Why:   fmt.Sprintf("%s was the last one. No third member can say whether it has failed or the network between the two.", nameOf(m)),
		Do:    checkMember(m, t.ended[m.ID]),
	}
	blameProxy(p, v, v.Cluster.SeedErr)
	return p
}

// suspect describes members that this node misses, or that others have voted against.
func (t *Tracker) suspect(v *View, members []*gossip.Member) *Problem {
	byName(members)
	p := &Problem{
		Kind: Suspect, Members: refs(members), Do: checkMember(members[0], t.ended[members[0].ID]),
		Title: names(members) + doOrDoes(members) + " not answer" + whichReplicas(members),
		Why:   "Observers miss the heartbeats. Within seconds they either hear them again or agree on a failure.",
	}
	if !slices.ContainsFunc(members, func(m *gossip.Member) bool { return !m.Local }) {
		p.Title = ownName(v) + " cannot reach " + names(members) + whichReplicas(members)
		p.Why = "Other members do not confirm a failure, so probably only the connection between the two is broken, for example by a firewall."
		p.Do = append([]Action{{Command: "kith members " + argument(members[0])}}, p.Do...)
	}
	return p
}

// sameCause is the longest time between two deaths with one cause. If many members fail together, their
// observers do too, and the last one is noticed up to 30 s after the first.
const sameCause = 15 * time.Second

// together groups the members that died in the same way, because their processes have exited or their machines
// became silent, at the same time.
func (t *Tracker) together(dead []*gossip.Member) (groups [][]*gossip.Member) {
	for _, ended := range []bool{true, false} {
		var last *gossip.Member
		for _, m := range slices.SortedFunc(slices.Values(dead), func(a, b *gossip.Member) int { return a.Since.Compare(b.Since) }) {
			if t.ended[m.ID] != ended {
				continue
			}
			if last == nil || m.Since.Sub(last.Since) > sameCause {
				groups = append(groups, nil)
			}
			last = m
			groups[len(groups)-1] = append(groups[len(groups)-1], m)
		}
	}
	return groups
}

// deadGroups returns a problem for each group. A group keeps its subject while members join it or return.
func (t *Tracker) deadGroups(v *View, dead []*gossip.Member) (all []*Problem) {
	subjects := make(map[node.Ref]string)
	taken := make(map[string]bool)
	for _, group := range t.together(dead) {
		p := t.dead(v, group)
		p.Subject = t.subjectOfDead(p.Members, taken)
		taken[p.Subject] = true
		for _, m := range p.Members {
			subjects[m] = p.Subject
		}
		all = append(all, p)
	}
	t.deaths = subjects
	return all
}

func (t *Tracker) subjectOfDead(members []node.Ref, taken map[string]bool) string {
	for _, m := range members {
		if subject, ok := t.deaths[m]; ok && !taken[subject] {
			return subject
		}
	}
	t.lastDeath++
	return fmt.Sprint(t.lastDeath)
}

// dead describes members that died at the same time. Silence has no known cause: a process that is killed
// also just seems silent to the members that had no session with it.
func (t *Tracker) dead(v *View, members []*gossip.Member) *Problem {
	p := &Problem{Kind: Dead, Since: members[0].Since}
	byName(members)
	n, ended := len(members), t.allEnded(members...)
	p.Members, p.Title, p.Do = refs(members), names(members)+" is dead"+whichReplicas(members), checkMember(members[0], ended)
	if n > 1 {
		p.Do = checkMembers(members, ended)
	}
	switch {
	case n > 1 && 2*n >= v.Cluster.Alive+n && !ended:
		p.Title = fmt.Sprintf("%d of %d members do not answer", n, v.Cluster.Alive+n)
		p.Why = fmt.Sprintf("%s stopped answering at the same time. Either they have failed together, or the network is divided; "+
			"then each part considers the other dead, and they reunite by themselves.", names(members))
	case n > 1:
		p.Title = names(members) + " are dead" + whichReplicas(members)
		p.Why = "They failed at the same time, so look for a common cause, such as a machine, a switch or a deployment."
	case ended:
		p.Why = "Its session has ended, so its process was probably killed or has crashed."
	default:
		p.Why = "None of its observers gets an answer. This node cannot tell whether its process, its machine or the network has failed."
	}
	return p
}

// rememberEnded keeps whose sessions were closed, because gossip forgets the evidence after a minute.
func (t *Tracker) rememberEnded(v *View) {
	ended := make(map[node.ID]bool)
	for i := range v.Cluster.Notable {
		m := &v.Cluster.Notable[i]
		if m.State != gossip.Alive && (m.Closed || t.ended[m.ID]) {
			ended[m.ID] = true
		}
	}
	t.ended = ended
}

// allEnded reports whether the sessions of all members were closed and did not just become silent.
func (t *Tracker) allEnded(members ...*gossip.Member) bool {
	return !slices.ContainsFunc(members, func(m *gossip.Member) bool { return !t.ended[m.ID] })
}

// checkMember returns how to find out why a member does not answer. If its session was closed, its machine
// works.
func checkMember(m *gossip.Member, ended bool) []Action {
	if a := addressOf(m); a != "" && !ended {
		return []Action{{Command: "ping -c 3 " + a}, statusOf(m), start(m)}
	}
	return []Action{statusOf(m), readLog(on(m)), start(m)}
}

func start(m *gossip.Member) Action {
	return Action{"kith up -c FILE", on(m) + ", if it is not running"}
}

// checkMembers returns one command for each of the first members.
func checkMembers(members []*gossip.Member, ended bool) (all []Action) {
	for _, m := range members[:min(len(members), listed)] {
		all = append(all, checkMember(m, ended)[0])
	}
	return all
}

func byName(members []*gossip.Member) {
	slices.SortFunc(members, func(a, b *gossip.Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), bytes.Compare(a.ID[:], b.ID[:]))
	})
}

func doOrDoes(members []*gossip.Member) string {
	if len(members) > 1 {
		return " do"
	}
	return " does"
}
