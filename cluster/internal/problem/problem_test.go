package problem

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/gossip"
	"kith/node"
)

var now = time.Date(2030, 6, 1, 12, 0, 0, 0, time.UTC)

// observed returns a member that this node observes, with a heartbeat each second.
func observed(name string, silence time.Duration) gossip.Member {
	m := gossip.Member{
		ID: node.ID{name[0]}, Generation: 1, Name: name, Addresses: []string{"10.0.0." + fmt.Sprint(name[0]-'a'+1) + ":24080"},
		Observed: true, Mean: time.Second, Phi: silence.Seconds(), LastSeen: now.Add(-silence),
		Limits: [2]time.Duration{6 * time.Second, 8 * time.Second},
	}
	if silence >= 4*time.Second {
		m.State = gossip.Suspect
	}
	return m
}

func died(name string, ago time.Duration) gossip.Member {
	m := observed(name, 0)
	m.Observed, m.State, m.Since, m.LastSeen, m.Phi = false, gossip.Dead, now.Add(-ago), now.Add(-ago-8*time.Second), 0
	return m
}

func leaf(lifetime, left time.Duration) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: "a"}, NotBefore: now.Add(left - lifetime), NotAfter: now.Add(left)}
}

func view(change func(v *View), members ...gossip.Member) *View {
	v := &View{Now: now, Name: "a", Cert: "a.crt", CA: "ca.pem", Member: findIn(members)}
	v.Cluster.Notable = members
	v.Cluster.Alive = 1
	for _, m := range members {
		if m.State == gossip.Dead {
			v.Cluster.Dead++
		} else {
			v.Cluster.Alive++
		}
	}
	if change != nil {
		change(v)
	}
	return v
}

func summary(all []*Problem) string {
	var list []string
	for _, p := range all {
		text := fmt.Sprintf("%s %s: %s", p.Severity, p.Kind, p.Title)
		if p.NotReady {
			text += " (not ready)"
		}
		list = append(list, text)
	}
	return strings.Join(list, "; ")
}

const day = 24 * time.Hour

func TestUpdate(t *testing.T) {
	local := func(m gossip.Member) gossip.Member { m.Local = true; return m }
	closed := func(m gossip.Member) gossip.Member { m.Closed = true; return m }
	voted := func(m gossip.Member) gossip.Member { m.Votes = []gossip.Vote{{Name: "x"}}; return m }
	const revoked = "failure certificate: the certificate was revoked, so other members reject this node (not ready)"
	listed := func(v *View) {
		v.Leaf, v.Revoked, v.FilesErr = leaf(day, day), errors.New("revoked"), errors.New("revoked")
	}
	refused := func(v *View) { v.Leaf, v.Refusal = leaf(day, day), errors.New("peer said: revoked") }
	silent := []gossip.Member{observed("b", 5*time.Second), observed("c", 5*time.Second)}
	for _, c := range []struct {
		name string
		view *View
		want string
	}{
		{"first node", view(nil), ""},
		{"all alive", view(nil, observed("b", 0), observed("c", time.Second)), ""},
		{"has left", view(nil, gossip.Member{Name: "b", State: gossip.Left}), ""},
		{"one missing without a vote", view(nil, observed("b", 0), observed("c", 5*time.Second), observed("d", 0)), ""},
		{"suspect", view(nil, observed("b", 0), voted(observed("c", 5*time.Second)), observed("d", 0)), "warning suspect: c does not answer"},
		{"two suspects", view(nil, observed("b", 0), voted(observed("c", 5*time.Second)), voted(observed("d", 5*time.Second))), "warning suspect: c and d do not answer"},
		{"unreachable for this node", view(nil, observed("b", 0), local(died("c", 0)), observed("d", 0)), "warning suspect: a cannot reach c"},
		{"dead", view(nil, observed("b", 0), died("c", time.Hour)), "failure dead: c is dead"},
		{"dead at different times", view(nil, observed("b", 0), died("c", time.Hour), died("d", time.Minute)), "failure dead: d is dead; failure dead: c is dead"},
		{"dead in different ways", view(nil, observed("b", 0), observed("e", 0), died("c", time.Hour), closed(died("d", time.Hour))), "failure dead: c is dead; failure dead: d is dead"},
		{"half of the cluster", view(nil, observed("b", 0), died("c", 9*time.Second), died("d", 0)), "failure dead: 2 of 4 members do not answer"},
		{"half was killed", view(nil, observed("b", 0), closed(died("c", 9*time.Second)), closed(died("d", 0))), "failure dead: c and d are dead"},
		{"hears none", view(nil, observed("b", 5*time.Second), observed("c", 4*time.Second), observed("d", 9*time.Second)), "failure cut-off: a hears no other member"},
		{"hears one of four", view(nil, observed("b", 5*time.Second), observed("c", 0), observed("d", 9*time.Second), local(died("e", time.Minute))), "failure cut-off: a hears only 1 of the 4 members that it observes"},
		{"hears one of three", view(nil, observed("b", 5*time.Second), observed("c", 0), observed("d", 9*time.Second)), ""},
		{"cut off after a death", view(nil, observed("b", 5*time.Second), observed("c", 5*time.Second), died("d", time.Hour)), "failure cut-off: a hears no other member; failure dead: d is dead"},
		{"the only other member", view(nil, observed("b", 5*time.Second)), "failure alone: alone: no other member answers"},
		{"the only other member, later", view(nil, local(died("b", time.Hour))), "failure alone: alone: no other member answers"},
		{"not joined", view(func(v *View) { v.JoinErr = &gossip.JoinError{Seed: "10.0.0.1:1", Cause: gossip.NoAnswer} }), "failure not-joined: a is still joining: no answer yet from 10.0.0.1:1 (not ready)"},
		{"certificate for a year", view(func(v *View) { v.Leaf = leaf(365*day, 31*day) }), ""},
		{"certificate for a year, a month left", view(func(v *View) { v.Leaf = leaf(365*day, 29*day) }), "warning certificate: the certificate expires in 29 days"},
		{"certificate for 90 days, renewed at 30", view(func(v *View) { v.Leaf = leaf(90*day, 29*day) }), ""},
		{"certificate for 90 days", view(func(v *View) { v.Leaf = leaf(90*day, 17*day) }), "warning certificate: the certificate expires in 17 days"},
		{"certificate for a day", view(func(v *View) { v.Leaf = leaf(day, 5*time.Hour) }), ""},
		{"certificate for a day, almost over", view(func(v *View) { v.Leaf = leaf(day, 4*time.Hour) }), "warning certificate: the certificate expires in 4 hours"},
		{"expired", view(func(v *View) { v.Leaf = leaf(day, 0) }), "failure certificate: the certificate has expired, so other members reject this node (not ready)"},
		{"expired, hears none", view(func(v *View) { v.Leaf = leaf(day, 0) }, silent...), "failure certificate: the certificate has expired, so other members reject this node (not ready)"},
		{"on its revocation list", view(listed, silent...), revoked},
		{"refused, hears none", view(refused, silent...), revoked},
		{"refused by one member", view(refused, observed("b", 0), observed("c", 0)), ""},
		{"not valid yet", view(func(v *View) { v.Leaf = leaf(day, 2*day) }), "failure certificate: the certificate is not valid yet, so other members reject this node (not ready)"},
		{"other key", view(func(v *View) { v.FilesErr = errors.New("another key") }), "warning certificate-files: changed certificate files are not used"},
		{"few failed calls", view(func(v *View) { v.Ports = []PortCount{{Number: 80, Calls: 19, Errors: 19}} }), ""},
		{"failed calls", view(func(v *View) { v.Ports = []PortCount{{Number: 80, Name: "web", Calls: 100, Errors: 6}} }), "warning port: port 80 (web) fails 6 % of the calls"},
		{"most calls fail", view(func(v *View) { v.Ports = []PortCount{{Number: 80, Calls: 100, Errors: 51}} }), "failure port: port 80 fails 51 % of the calls"},
		{"the latest calls fail", view(func(v *View) { v.Ports = []PortCount{{Number: 80, Calls: 1000, Errors: 5, Failing: 5}} }), "failure port: port 80 fails all calls"},
		{"they failed long ago", view(func(v *View) { v.Ports = []PortCount{{Number: 80, Failing: 5}} }), "failure port: port 80 fails all calls"},
		{"busy", view(func(v *View) { v.Ports = []PortCount{{Number: 80, Calls: 100, Busy: 1}} }), "warning port: port 80 is overloaded"},
	} {
		t.Run(c.name, func(t *testing.T) {
			all := new(Tracker).Update(c.view)
			if got := summary(all); got != c.want {
				t.Errorf("problems:\n%s\nwant:\n%s", got, c.want)
			}
			for _, p := range all {
				if p.Why == "" || len(p.Do) == 0 || p.Since.IsZero() || p.Since.After(now) {
					t.Errorf("incomplete: %+v", p)
				}
			}
		})
	}
}

func TestUpdate_Since(t *testing.T) {
	var tracker Tracker
	v := view(func(v *View) { v.JoinErr = errors.New("gossip: join") })
	for range 5 {
		tracker.Update(v)
		v.Now = v.Now.Add(time.Minute)
	}
	if p := tracker.Update(v)[0]; !p.Since.Equal(now) {
		t.Errorf("since %v, want %v", p.Since, now)
	}
	v.JoinErr = nil
	tracker.Update(v)
	v.JoinErr = errors.New("gossip: join")
	if p := tracker.Update(v)[0]; !p.Since.Equal(v.Now) {
		t.Errorf("a new problem since %v, want %v", p.Since, v.Now)
	}
}

// The text of an expiring certificate has the remaining days.
func TestUpdate_SinceOfAnAuthority(t *testing.T) {
	var tracker Tracker
	expiring := func(left string) func(v *View) {
		return func(v *View) {
			v.Expiring = []cert.Expiring{{Name: "ca", NotAfter: now.Add(6 * day), Text: "certificate of ca expires " + left}}
		}
	}
	tracker.Update(view(expiring("6 days from now")))
	later := view(expiring("5 days from now"))
	later.Now = now.Add(day)
	if p := tracker.Update(later)[0]; !p.Since.Equal(now) {
		t.Errorf("a day later: since %v, want %v", p.Since, now)
	}
}

// A relay is usually found within a second.
func TestUpdate_Unreachable(t *testing.T) {
	var tracker Tracker
	v := view(func(v *View) { v.Unreachable = true }, observed("b", 0), observed("c", 0))
	if all := tracker.Update(v); len(all) != 0 {
		t.Errorf("at once: %s", summary(all))
	}
	v = view(func(v *View) { v.Unreachable, v.Now = true, now.Add(relayTime) }, observed("b", -relayTime), observed("c", -relayTime))
	if got := summary(tracker.Update(v)); got != "warning unreachable: other members cannot reach a" {
		t.Errorf("after %v: %q", relayTime, got)
	}
	v.Cluster.Notable = []gossip.Member{observed("b", 5*time.Second), observed("c", 5*time.Second)}
	if got := summary(tracker.Update(v)); got != "failure cut-off: a hears no other member" {
		t.Errorf("when it hears no member: %q", got)
	}
}

func TestEvent(t *testing.T) {
	var tracker Tracker
	tracker.Event(&gossip.Event{Kind: gossip.Duplicate, Time: now, ID: node.ID{1}, Name: "b", Address: "10.0.0.2:1", Other: "10.0.0.3:1"})
	if got := summary(tracker.Update(view(nil))); got != "failure duplicate: two processes have the certificate of b" {
		t.Errorf("duplicate: %q", got)
	}
	if all := tracker.Update(view(func(v *View) { v.Now = now.Add(twinsFor + 1) })); len(all) != 0 {
		t.Errorf("later: %s", summary(all))
	}
	tracker.Event(&gossip.Event{Kind: gossip.Superseded, Time: now, ID: node.ID{2}, Name: "a"})
	v := view(func(v *View) { v.JoinErr = errors.New("closed") })
	if got := summary(tracker.Update(v)); got != "failure superseded: a has stopped, because a newer generation with the same key has joined (not ready)" {
		t.Errorf("superseded: %q", got)
	}
}

// Members announce any name, and operators copy the commands.
func TestUpdate_HostileNames(t *testing.T) {
	for _, name := range []string{"b; reboot", "b$(reboot)", "--help", "b\nreboot", "b\x1b[2J", "\u202eb", strings.Repeat("b", 9999)} {
		b, c := died("b", time.Hour), died("c", 0)
		b.Name, c.Name, c.Local = name, name, true
		b.Addresses = []string{"10.0.0.1;reboot:1", "$(reboot):1"}
		for _, p := range new(Tracker).Update(view(nil, b, c, observed("d", 0), observed("e", 0))) {
			for _, text := range []string{p.Title, p.Why} {
				if strings.ContainsAny(text, "\n\x1b\u202e") || len(text) > 400 {
					t.Errorf("%.20q: text %.100q", name, text)
				}
			}
			for _, a := range p.Do {
				if strings.ContainsAny(a.Command, ";$\n\x1b\u202e") || strings.Contains(a.Command, "--help") || len(a.Command) > 200 || strings.ContainsAny(a.Where, "\n\x1b\u202e") {
					t.Errorf("%.20q: action %.100q", name, a)
				}
			}
		}
	}
}

// Ports are sampled together, so their problems can begin at the same time.
func TestChanges_TwoPorts(t *testing.T) {
	var changes Changes
	var tracker Tracker
	busy := func(after time.Duration, ports ...uint16) (began, ended string) {
		v := view(func(v *View) { v.Now = now.Add(after) })
		for _, number := range ports {
			v.Ports = append(v.Ports, PortCount{Number: number, Busy: 1})
		}
		b, e := changes.Update(v.Now, tracker.Update(v))
		return summary(b), summary(e)
	}
	busy(0, 80, 81)
	if began, _ := busy(settle, 80, 81); began != "warning port: port 80 is overloaded; warning port: port 81 is overloaded" {
		t.Errorf("began: %q, want both ports", began)
	}
	if _, ended := busy(2*settle, 81); ended != "warning port: port 80 is overloaded" {
		t.Errorf("ended: %q, want port 80", ended)
	}
}

func TestChanges(t *testing.T) {
	var changes Changes
	at := func(seconds int) time.Time { return now.Add(time.Duration(seconds) * time.Second) }
	dead := func(subject string, members ...byte) *Problem {
		p := &Problem{Kind: Dead, Subject: subject, Title: fmt.Sprint(members)}
		for _, m := range members {
			p.Members = append(p.Members, node.Ref{ID: node.ID{m}})
		}
		return p
	}
	for _, step := range []struct {
		at           int
		list         []*Problem
		began, ended string
	}{
		{0, []*Problem{dead("1", 1), {Kind: Suspect, Since: at(0)}}, "", ""},
		{1, []*Problem{dead("1", 1, 2)}, "", ""}, // a short suspicion is not reported
		{3, []*Problem{dead("1", 1, 2)}, "[1 2]", ""},
		{4, []*Problem{dead("1", 1, 2)}, "", ""},
		{5, []*Problem{dead("1", 1, 2, 3)}, "", ""},
		{8, []*Problem{dead("1", 1, 2, 3)}, "[1 2 3]", ""},
		{9, []*Problem{dead("1", 2, 3)}, "", ""}, // the first has returned
		{12, []*Problem{dead("1", 2, 3), dead("2", 4)}, "", ""},
		{13, []*Problem{dead("2", 4)}, "", "[2 3]"},
		{15, []*Problem{dead("2", 4)}, "[4]", ""},
		{16, nil, "", "[4]"},
		{17, nil, "", ""},
	} {
		join := func(all []*Problem) (text string) {
			for _, p := range all {
				text += p.Title
			}
			return text
		}
		began, ended := changes.Update(at(step.at), step.list)
		if join(began) != step.began || join(ended) != step.ended {
			t.Errorf("after %d s: began %q, ended %q; want %q, %q", step.at, join(began), join(ended), step.began, step.ended)
		}
	}
}
