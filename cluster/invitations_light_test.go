package cluster_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/netsim"
)

// A nameContest has the running device dev-1, whose host is the signer, and a machine that wants its name.
type nameContest struct {
	*joinWorld
	device, rival *joinHost
	claim         cluster.Joiner
}

func withNameContest(t *testing.T, f func(c *nameContest)) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		signs, state := w.pub.signs(0).configure, filepath.Join(t.TempDir(), "state")
		w.pub.configure = func(n *cluster.Node) {
			signs(n)
			n.StateFile = state
		}
		token := w.pub.start().invite(cluster.InvitationOptions{Name: "dev-*", ChooseNames: true})
		c := &nameContest{w, w.host(), w.host(), cluster.Joiner{Invitation: token.Text, Name: "dev-1"}}
		must(c.device.prepare(c.claim))
		c.device.startLight()
		time.Sleep(2 * cluster.ReattachTime)
		f(c)
	})
}

// wantFreed lets the rival try until it has the name, which must take between least and most.
func (c *nameContest) wantFreed(least, most time.Duration) {
	c.t.Helper()
	began := time.Now()
	_, err := c.rival.prepare(c.claim)
	for err != nil && time.Since(began) < most {
		time.Sleep(time.Second)
		_, err = c.rival.prepare(c.claim)
	}
	if took := time.Since(began); err != nil || took < least || took > most {
		c.t.Errorf("Prepare = %v after %v, want the name after %v to %v", err, took, least, most)
	}
}

func TestFleet_NameOfADevice(t *testing.T) {
	const wait, slack = cluster.ReattachTime, 20 * time.Second
	for name, test := range map[string]func(c *nameContest){
		"runs, and then leaves": func(c *nameContest) {
			c.rival.refused(c.claim, cluster.RefusedNameTaken)
			c.device.stop()
			c.wantFreed(0, 5*time.Second)
		},
		"is killed": func(c *nameContest) {
			c.device.m.Kill()
			c.wantFreed(wait, wait+slack)
		},
		"is slow to return to a restarted signer": func(c *nameContest) {
			c.net.Block(c.device.m, c.pub.m)
			c.pub.stop()
			c.pub.start()
			c.wantFreed(wait, wait+slack)
		},
		"runs at a host that the signer cannot reach": func(c *nameContest) {
			web := c.member("web", 0).start().knows(3)
			time.Sleep(5 * time.Second)
			c.net.Partition([]*netsim.Machine{c.pub.m, c.rival.m}, []*netsim.Machine{web.m, c.device.m})
			time.Sleep(2 * wait)
			c.rival.refused(c.claim, cluster.RefusedBusy)
		},
	} {
		t.Run(name, func(t *testing.T) { withNameContest(t, test) })
	}
}

func TestFleet_SignerRetriesAFailedMark(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.signs(0).start()
		mark := w.pub.StatePath() + ".light"
		must(0, os.Mkdir(mark, 0o700)) // unlike a permission, it also stops root
		w.member("dev", 0).startLight()
		time.Sleep(time.Second)
		if !w.pub.log.has("WARN", "cannot record that there are light members") {
			t.Errorf("the log lacks the failure:\n%s", &w.pub.log)
		}
		must(0, os.Remove(mark))
		time.Sleep(time.Minute)
		if _, err := os.Stat(mark); err != nil {
			t.Errorf("after the repair of the disk: %v", err)
		}
	})
}
