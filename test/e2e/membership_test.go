package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
)

// startThree starts the members a, b and c, and waits until all of them report all alive.
func startThree(t *testing.T, l *lab) (a, b, c *member) {
	t.Helper()
	w := newTestCluster(t, l, newCA(t, "a", "b", "c"))
	a = w.startMember("a", nil)
	b, c = w.startMember("b", nil, a), w.startMember("c", nil, a)
	for _, m := range []*member{a, b, c} {
		m.waitState("alive", "a", "b", "c")
	}
	return a, b, c
}

// noEvents checks that the observer has reported none of these events.
func noEvents(t *testing.T, observer *member, kinds []string, of ...string) {
	t.Helper()
	noEventsSince(t, time.Time{}, observer, kinds, of...)
}

func noEventsSince(t *testing.T, since time.Time, observer *member, kinds []string, of ...string) {
	t.Helper()
	for _, name := range of {
		for _, e := range observer.events(name, kinds...) {
			if e.Time.After(since) {
				t.Errorf("%s: %s", observer.name, e.Text)
			}
		}
	}
}

// Rule: a disconnected machine is reported dead, and alive again when
// it is reconnected. No other member is reported dead.
func TestMembership_DisconnectedMachine(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	a, b, c := startThree(t, newLab(t))
	cut := time.Now()
	c.host.disconnect()
	for _, m := range []*member{a, b} {
		m.waitEvent("c", "dead", cut)
	}
	healed := time.Now()
	c.host.reconnect()
	for _, m := range []*member{a, b} {
		m.waitEvent("c", "returned", healed)
	}
	for _, m := range []*member{a, b, c} {
		m.waitState("alive", "a", "b", "c")
	}
	noEvents(t, a, []string{"dead"}, "b")
	noEvents(t, b, []string{"dead"}, "a")
}

// Rule: a paused process reports no other member dead when it continues, and is reported alive
// again.
func TestMembership_PausedProcess(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	pause := 9 * time.Second
	if long() {
		pause = 20 * time.Second
	}
	a, b, c := startThree(t, nil)
	stopped := time.Now()
	c.pause()
	for _, m := range []*member{a, b} {
		m.waitEvent("c", "dead", stopped)
	}
	time.Sleep(time.Until(stopped.Add(pause))) // the length of the pause matters
	awake := time.Now()
	c.resume()
	for _, m := range []*member{a, b} {
		m.waitEvent("c", "returned", awake)
	}
	for _, m := range []*member{a, b, c} {
		m.waitState("alive", "a", "b", "c")
	}
	noEvents(t, c, []string{"dead"}, "a", "b")
	noEvents(t, a, []string{"dead"}, "b")
	noEvents(t, b, []string{"dead"}, "a")
}

// Rule: killing a process and starting it again immediately appears as one leave and one join, not
// as a failure.
func TestRestart_Immediately(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	a, b, c := startThree(t, nil)
	old := c.gen
	killed := time.Now()
	c.kill()
	c.start()
	atOnce := true // if the machine is too slow, reporting a failure is correct
	for _, m := range []*member{a, b} {
		m.waitState("alive", "a", "b", "c")
		joined := m.events("c", "joined")
		atOnce = atOnce && joined[len(joined)-1].Time.Sub(killed) <= 400*time.Millisecond
	}
	for _, m := range []*member{a, b} {
		joined, left, dead := m.events("c", "joined"), m.events("c", "left"), m.events("c", "dead")
		if len(joined) != 2 || joined[1].Generation != c.gen {
			t.Errorf("%s reported the joins %+v, want a second one of generation %d", m.name, joined, c.gen)
		}
		if ends := slices.Concat(left, dead); len(ends) != 1 || ends[0].Generation != old || atOnce && len(dead) > 0 {
			t.Errorf("%s reported the leaves %+v and failures %+v, want one leave of generation %d", m.name, left, dead, old)
		}
	}
}

// Rule: if two processes use the same key, the newer one stays, and the older one exits with 9 and
// logs the reason.
func TestRestart_WhileOldProcessRuns(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	a, b, c := startThree(t, nil)
	older := c.child
	older.mayExit()
	c.sock = filepath.Join(c.cluster.dir, "c2.sock")
	old := c.gen
	c.start()
	if code := older.exit(); code != 9 {
		t.Errorf("the older process exited with %d, want 9\n%s", code, older.log.tail())
	}
	if older.log.line("superseded") == "" {
		t.Errorf("the older process does not log why it exited:\n%s", older.log.tail())
	}
	if c.gen <= old {
		t.Errorf("generation %d after %d", c.gen, old)
	}
	for _, m := range []*member{a, b} {
		m.waitState("alive", "a", "b", "c")
		if v := m.members()["c"]; v.Generation != c.gen {
			t.Errorf("%s reports generation %d, want %d", m.name, v.Generation, c.gen)
		}
		noEvents(t, m, []string{"dead"}, "c")
	}
}

// Rule: a member that leaves immediately after joining is reported as left, not as dead.
func TestMembership_RepeatedJoinAndLeave(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	a, b, c := startThree(t, nil)
	for range 3 {
		c.run("leave").want(t, "leave", 0)
		if code := c.exit(); code != 0 {
			t.Errorf("kith up exited with %d after a leave, want 0", code)
		}
		for _, m := range []*member{a, b} {
			m.waitState("left", "c")
		}
		c.start()
		for _, m := range []*member{a, b} {
			m.waitState("alive", "c") // possibly only its first record
		}
	}
	for _, m := range []*member{a, b} {
		noEvents(t, m, []string{"dead"}, "c")
		if n := len(m.events("c", "joined")); n != 4 {
			t.Errorf("%s reported %d joins, want 4", m.name, n)
		}
	}
}

// dropFrom drops incoming packets of these members, but no outgoing ones.
func (h *host) dropFrom(to ...*member) {
	h.lab.t.Helper()
	var addrs []string
	for _, m := range to {
		addrs = append(addrs, m.host.addr.String())
	}
	h.setRules(fmt.Sprintf(`ip saddr { %s } drop`, strings.Join(addrs, ", ")), "accept")
}

// startFive starts five members on separate machines. The first one is the seed.
func startFive(t *testing.T) []*member {
	t.Helper()
	names := []string{"a", "b", "c", "d", "e"}
	w := newTestCluster(t, newLab(t), newCA(t, names...))
	var all []*member
	for _, name := range names {
		all = append(all, w.startMember(name, nil, all[:min(1, len(all))]...))
	}
	for _, m := range all {
		m.waitState("alive", names...)
	}
	return all
}

func names(all []*member) (out []string) {
	for _, m := range all {
		out = append(out, m.name)
	}
	return out
}

// partition separates two groups until each reports the other dead, then reconnects them and waits
// until all members are alive for all. No member may report another one of its own group dead.
func partition(t *testing.T, left, right []*member) {
	t.Helper()
	cut := time.Now()
	sides := [][2][]*member{{left, right}, {right, left}}
	for _, s := range sides {
		for _, m := range s[0] {
			m.host.dropFrom(s[1]...)
		}
	}
	for _, s := range sides {
		for _, m := range s[0] {
			for _, other := range s[1] {
				m.waitEvent(other.name, "dead", cut)
			}
		}
	}
	t.Logf("each side reports the other dead after %v", time.Since(cut))
	healed := time.Now()
	for _, s := range sides {
		for _, m := range s[0] {
			m.host.reconnect()
		}
	}
	for _, s := range sides {
		for _, m := range s[0] {
			m.waitState("alive", names(left)...)
			m.waitState("alive", names(right)...)
			noEventsSince(t, cut, m, []string{"dead"}, names(s[0])...)
		}
	}
	t.Logf("all are alive %v after the end of the partition", time.Since(healed))
}

// Rule: a cluster reunites by itself after a network partition, even if the seed has failed.
func TestPartition_Halves(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	all := startFive(t)
	partition(t, all[:2], all[2:])
	if !long() {
		return
	}
	killed := time.Now()
	all[0].kill()
	for _, m := range all[1:] {
		m.waitEvent("a", "dead", killed)
	}
	partition(t, all[1:3], all[3:])
}

// Rule: if only one member cannot receive from another one, no failure is reported.
func TestPartition_OneDirection(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	all := startFive(t)
	a, b := all[0], all[1]
	since := time.Now()
	a.host.dropFrom(b)
	doubt := a.waitEvent("b", "suspect", since)
	cleared := a.waitEvent("b", "cleared", doubt.Time)
	t.Logf("b is suspected after %v, and cleared %v later", doubt.Time.Sub(since), cleared.Time.Sub(doubt.Time))
	sleepReal(t, 3*7*time.Second) // three times the limit for a silent machine
	for _, m := range all {
		noEvents(t, m, []string{"dead"}, names(all)...)
		m.waitState("alive", "c", "d", "e")
	}
}

// With 20 % packet loss, members still learn of a leave, a join and a failure, and report no false
// failure.
func TestMembership_PacketLoss(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	all := startFive(t)
	for _, m := range all {
		m.host.dropPackets(20)
	}
	b, c := all[1], all[2]
	asked := time.Now()
	b.run("leave").want(t, "leave", 0)
	b.exit()
	for _, m := range without(all, b) {
		left := m.waitEvent("b", "left", asked)
		t.Logf("%s reports the leave after %v", m.name, left.Time.Sub(asked))
	}
	b.start()
	for _, m := range all {
		m.waitState("alive", names(all)...)
	}
	killed := time.Now()
	c.kill()
	for _, m := range without(all, c) {
		dead := m.waitEvent("c", "dead", killed)
		t.Logf("%s reports the failure after %v", m.name, dead.Time.Sub(killed))
	}
	for _, m := range without(all, c) {
		noEvents(t, m, []string{"dead"}, names(without(all, c))...)
	}
}

func without(all []*member, one *member) (rest []*member) {
	for _, m := range all {
		if m != one {
			rest = append(rest, m)
		}
	}
	return rest
}

// sleepReal waits in real time to check that nothing happens. The short tests wait for a third of
// d.
func sleepReal(t *testing.T, d time.Duration) {
	t.Helper()
	if !long() {
		d /= 3
	}
	sleep(t.Context(), d)
}

// Rule: if the clock is set back by ten years, a restarted node continues with the next generation,
// and the others accept it.
func TestRestart_ClockSetBack(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	a, b, c := startThree(t, nil)
	c.run("leave").want(t, "leave", 0)
	c.exit()
	ahead := uint64(time.Now().AddDate(10, 0, 0).UnixMilli())
	if err := os.WriteFile(filepath.Join(c.cluster.dir, "c.key.state"), fmt.Appendln(nil, ahead), 0o600); err != nil {
		t.Fatal(err)
	}
	for run := range uint64(3) {
		c.start()
		if c.gen != ahead+1+run {
			t.Errorf("generation %d, want %d", c.gen, ahead+1+run)
		}
		for _, m := range []*member{a, b} {
			eventually(t, maxWait, m.name+" reports the new generation", func() bool {
				v := m.members()["c"]
				return v.State == "alive" && v.Generation == c.gen
			})
		}
		c.kill()
	}
}
