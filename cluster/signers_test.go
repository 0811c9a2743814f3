package cluster_test

import (
	"slices"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/tier"
)

func TestProblems_NoSigner(t *testing.T) {
	tier.Slow(t)
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		want := func(when string, want bool, hosts ...*joinHost) {
			t.Helper()
			for _, h := range hosts {
				if slices.ContainsFunc(h.Problems(), func(p cluster.NodeProblem) bool { return p.Kind == cluster.ProblemNoSigner }) != want {
					t.Errorf("%s: %s has %+v, want a missing signer: %v", when, h.addr(), h.Problems(), want)
				}
			}
		}
		w.pub.start()
		time.Sleep(6 * time.Minute)
		want("before the first signer", false, w.pub)
		signer, laptop := w.member("signer", 0).signs(0).start().knows(2), w.host()
		laptop.join(signer.invite(named("laptop"), w.pub))
		time.Sleep(time.Minute)
		signer.stop()
		laptop.start() // it never meets the signer
		time.Sleep(4 * time.Minute)
		want("during a restart", false, w.pub, laptop)
		time.Sleep(2 * time.Minute)
		want("after six minutes", true, w.pub, laptop)
		signer.start().knows(3)
		time.Sleep(15 * time.Second)
		want("after its return", false, w.pub, laptop, signer)
	})
}
