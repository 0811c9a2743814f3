package cluster_test

import (
	"path/filepath"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/cluster/internal/statefile"
)

func TestJoiner_FormerName(t *testing.T) {
	for name, c := range map[string]struct {
		chosen       string
		meanwhile    func(h *joinHost, token *cluster.Token)
		keeps, warns bool
	}{
		"chosen":    {chosen: "dev-1", keeps: true},
		"generated": {},
		"superseded by a clone": {chosen: "dev-1", meanwhile: func(h *joinHost, _ *cluster.Token) {
			must(0, statefile.Write(h.files.StatePath(), &statefile.State{Node: h.ID().ID, Generation: 1, Lost: statefile.Superseded}))
		}},
		"taken over": {chosen: "dev-1", warns: true, meanwhile: func(h *joinHost, token *cluster.Token) {
			other := h.w.host()
			must(other.prepare(cluster.Joiner{Invitation: token.Text, Name: "dev-1"}))
			other.startLight()
		}},
		"another fleet": {chosen: "dev-1", warns: true, meanwhile: func(h *joinHost, token *cluster.Token) {
			token.Text = h.w.pub.invite(named("web-*")).Text
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withSigner(t, func(t *testing.T, w *joinWorld) {
				h, token := w.host(), w.pub.invite(cluster.InvitationOptions{Name: "dev-*", ChooseNames: true})
				before := must(h.prepare(cluster.Joiner{Invitation: token.Text, Name: c.chosen}))
				h.start().stop()
				w.pub.stop()
				time.Sleep(10 * lifeDay) // the signer forgets the certificate, so a takeover does not revoke it
				w.pub.start()
				time.Sleep(time.Second)
				if c.meanwhile != nil {
					c.meanwhile(h, token)
				}
				after := h.join(token)
				warns := h.log.has("WARN", "the former name is unavailable")
				if after.ID == before.ID || (after.Name == before.Name) != c.keeps || warns != c.warns {
					t.Errorf("%s returns as %s, with a warning: %v", before.Name, after.Name, warns)
				}
			})
		})
	}
}

func TestJoiner_FormerNameOfRevokedMachine(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		h, token := w.host(), w.pub.invite(cluster.InvitationOptions{Name: "dev-*", ChooseNames: true})
		for _, holder := range []*joinHost{h, w.host()} { // the second one has the first revoked
			must(holder.prepare(cluster.Joiner{Invitation: token.Text, Name: "dev-1"}))
		}
		w.pub.stop()
		time.Sleep(2 * lifeDay)
		w.pub.start()
		h.refused(with(token), cluster.RefusedRevoked)
	})
}

// An overlay root restores the expired certificate at each boot.
func TestJoiner_FormerNameWithRestoredDisk(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		image, token := w.host(), w.pub.invite(cluster.InvitationOptions{Name: "dev-*", ChooseNames: true})
		must(image.prepare(cluster.Joiner{Invitation: token.Text, Name: "dev-1"}))
		w.pub.stop()
		time.Sleep(2 * lifeDay)
		w.pub.start()
		for boot := range 3 {
			time.Sleep(time.Minute)
			if name := image.clone().join(token).Name; name != "dev-1" {
				t.Errorf("at boot %d, dev-1 returns as %s", boot, name)
			}
		}
		if _, err := w.pki.Renew("dev-1", 0); err != nil {
			t.Errorf("Renew beside the expired certificate = %v", err)
		}
	})
}

// The overlay root has a certificate of the previous CA, and the signer has kept its records.
func TestJoiner_RestoredDiskAfterNewCA(t *testing.T) {
	for _, configured := range []string{"", "dev-1"} {
		withSigner(t, func(t *testing.T, w *joinWorld) {
			image, fleet := w.host(), cluster.InvitationOptions{Name: "dev-*", ChooseNames: true}
			must(image.prepare(cluster.Joiner{Invitation: w.pub.invite(fleet).Text, Name: "dev-1"}))
			image.start().knows(2).stop()
			records := getFile(t, filepath.Join(w.pki.Path, "issued.pem"))
			w.replaceCA()
			w.pub.stop()
			putFile(t, filepath.Join(w.pki.Path, "issued.pem"), records)
			w.pub.start()
			j := cluster.Joiner{Invitation: w.pub.invite(fleet).Text, Name: configured}
			for boot := range 3 {
				time.Sleep(time.Minute)
				if a, err := image.clone().prepare(j); err != nil || a.Name != "dev-1" {
					t.Errorf("at boot %d, Prepare with the name %q = %+v, %v", boot, configured, a, err)
				}
			}
		})
	}
}

func TestJoiner_PowerCutAfterTheSignerHasFreedTheName(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		h, token := w.host(), w.pub.invite(cluster.InvitationOptions{Name: "dev-*", ChooseNames: true})
		j := cluster.Joiner{Invitation: token.Text, Name: "dev-1"}
		must(h.prepare(j))
		w.pub.stop()
		time.Sleep(2 * lifeDay)
		w.pub.start()
		cut := h.clone()
		issued := must(h.prepare(j))
		cut.clone().refused(j, cluster.RefusedRevoked) // it has begun no join, so another machine has its name
		putFile(t, cut.files.Key+".new", getFile(t, h.files.Key))
		if a, err := cut.clone().prepare(j); err != nil || a.ID != issued.ID {
			t.Errorf("Prepare after the power cut = %v, %v; want the identity that was issued", a, err)
		}
		must(w.pki.Revoke("dev-1"))
		time.Sleep(time.Minute)
		cut.refused(j, cluster.RefusedRevoked)
	})
}

// The key of a join that never reached a signer must not let a replaced machine lock its successor out.
func TestJoiner_UnfinishedJoinOfReplacedMachine(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		old, successor := w.host(), w.host()
		j := cluster.Joiner{Invitation: w.pub.invite(cluster.InvitationOptions{Name: "dev-*", ChooseNames: true}).Text, Name: "dev-1"}
		must(old.prepare(j))
		w.pub.stop()
		time.Sleep(2 * lifeDay)
		w.pub.start()
		putFile(t, old.files.Key+".new", must(cert.EncodeKey(must(cert.GenerateKey(cert.Ed25519)))))
		must(successor.prepare(j))
		successor.start().knows(2).stop()
		time.Sleep(time.Minute)
		old.clone().refused(j, cluster.RefusedRevoked)
		successor.start().knows(2)
		old.refused(j, cluster.RefusedRevoked)
	})
}
