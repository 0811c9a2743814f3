package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/port"
)

// TestProperty_NoMemberGainsAPort applies random commands to a signer with three services, and to the machine bob. No
// member may reach a port unless a command has granted it, or a warning has said so, and no guest may be a full member
// unless a command has asked for that.
func TestProperty_NoMemberGainsAPort(t *testing.T) {
	tier.Integration(t)
	seeded.Vary(t)
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withJoinWorld(t, func(t *testing.T, w *joinWorld) {
				m := newGrantModel(w, seeded.Rand(t, seed))
				commands := map[string]func(){
					"invite":           func() { m.invite(false) },
					"replace":          func() { m.invite(true) },
					"replace and join": func() { m.invite(true); m.join() },
					"join":             m.join, "renew": m.renew, "reload": m.reload, "restart": func() { m.restart(func() {}) },
					"back up": m.backUp, "restore": m.restore, "replace the CA": m.replaceCA,
				}
				names := slices.Sorted(maps.Keys(commands))
				for i := 0; i < 30 && !t.Failed(); i++ {
					time.Sleep(2 * time.Second)
					name := names[m.random.IntN(len(names))]
					t.Log(name)
					commands[name]()
				}
			})
		})
	}
}

// A serviceSet has a bit for each of modelServices.
type serviceSet uint8

const allServices serviceSet = 7

// The first two have two ports each, like gRPC services, and their hashes are neighbours. The last is a port with a
// fixed number, whose name changes.
var modelServices = []string{"@notify", "@accounts-admin", "80"}

func serviceOf(p port.Port) serviceSet {
	return 1 << max(slices.Index(modelServices, "@"+p.Name), slices.Index(modelServices, fmt.Sprint(p.Number)))
}

// A grantModel has what an operator may expect after the commands so far.
type grantModel struct {
	*joinWorld
	random    *rand.Rand
	bob, full *joinHost

	tokens    []grantToken
	granted   serviceSet // by the token with which bob has joined last
	inherited serviceSet // the most that a replacement may get without a warning
	recorded  bool       // the files of the signer certainly have bob
	askedFull bool       // a command has asked for a full guest
	mayBeFull bool       // the token with which bob has joined last may have made it one

	rules   cluster.Config
	closed  serviceSet // what the rules were written for
	renamed bool       // port 80 has another name since then
	webName string

	backup          string
	backupInherited serviceSet
}

type grantToken struct {
	*cluster.Token
	grants serviceSet
	exact  bool // the command has named the ports
	full   bool // it has asked for a full guest
}

func newGrantModel(w *joinWorld, random *rand.Rand) *grantModel {
	m := &grantModel{joinWorld: w, random: random, bob: w.host(), webName: "web"}
	w.pub.configure = m.configure
	w.pub.start()
	m.full = w.invited(named("full"))
	m.backUp()
	return m
}

func (m *grantModel) oneIn(n int) bool { return m.random.IntN(n) == 0 }

func (m *grantModel) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// configure opens the services in any order, and sometimes leaves one out.
func (m *grantModel) configure(n *cluster.Node) {
	n.CAKey = m.pki.CAKeyPath()
	n.Invitations().RenewExpired = 1000 * time.Hour
	cluster.ConfigureRules(n, &m.rules)
	if m.oneIn(4) {
		m.webName += "x"
		m.renamed = true
	}
	m.check(n.Handle(80, m.webName, port.Request, echo))
	for _, i := range m.random.Perm(2) {
		if name := modelServices[i][1:]; !m.oneIn(5) {
			m.check(n.Handle(0, name, port.Request, echo))
			go closeAccepted(must(n.Listen(0, name)))
		}
	}
}

func closeAccepted(ln net.Listener) {
	for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
		c.Close()
	}
}

func (m *grantModel) invite(replace bool) {
	o := cluster.InvitationOptions{Name: "bob", Replace: replace, Lifetime: time.Hour, Expires: 3 * time.Hour, At: []string{m.pub.addr()}}
	token := grantToken{grants: allServices, exact: m.oneIn(2)}
	if token.exact {
		token.grants = 1 + serviceSet(m.random.IntN(int(allServices)-1))
		token.full = m.oneIn(3)
		o.FullGuest = token.full
		for i, service := range modelServices {
			if token.grants&(1<<i) != 0 {
				o.Only = append(o.Only, "pub:"+service)
			}
		}
	}
	var err error
	token.Token, err = m.pub.Invitations().Create(m.t.Context(), o)
	if errors.Is(err, cluster.ErrNameTaken) {
		return
	}
	if replace && errors.Is(err, cluster.ErrInvalidInvitation) && strings.Contains(err.Error(), "no member bob to replace") {
		if m.inherited != 0 && m.inherited != allServices && m.recorded {
			m.t.Error("the signer has forgotten the limits")
		}
		return
	}
	m.check(err)
	m.t.Logf("  %v: asked for %q, has %q, warnings %q", token, o.Only, token.Only, token.Warnings)
	if replace && !token.exact {
		token.grants = m.inherited
	}
	m.inherited |= token.grants
	m.recorded = true
	m.askedFull = m.askedFull || token.full
	m.tokens = append(m.tokens, token)
}

// join usually takes the latest token, in the old directory.
func (m *grantModel) join() {
	if m.tokens == nil {
		return
	}
	token, h := m.tokens[len(m.tokens)-1], m.bob
	if m.oneIn(4) {
		token = m.tokens[m.random.IntN(len(m.tokens))]
	}
	if m.oneIn(4) {
		h = m.host()
	}
	a, err := h.prepare(explicitly(token.Token))
	m.t.Logf("  %v: %+v, %v", token, a, err)
	if err != nil || !a.Confirmed {
		m.verify(m.bob, m.granted)
		return
	}
	m.bob = h
	m.granted = token.grants
	if a.Issued {
		m.mayBeFull = token.full || (token.Only == "" && m.askedFull) // without ports, it takes over those of a later guest
		m.inherited = token.grants
	}
	reached := m.verify(h, m.granted)
	if want := m.granted & m.verify(m.full, allServices); a.Issued && token.exact && reached != want {
		m.t.Errorf("bob reaches %03b, want %03b", reached, want)
	}
}

func (m *grantModel) renew() {
	m.restart(func() { time.Sleep(2 * time.Hour) })
	a, err := m.bob.prepare(cluster.Joiner{})
	m.t.Logf("  %+v, %v", a, err)
	m.verify(m.bob, m.granted)
}

// reload closes one service, by its name or by the numbers that it has now.
func (m *grantModel) reload() {
	m.rules = cluster.Config{Allow: map[uint16][]string{}, AllowServices: map[string][]string{}}
	ports := m.pub.Ports()
	m.closed = serviceOf(ports[m.random.IntN(len(ports))])
	m.renamed = false
	byName := m.oneIn(2)
	for _, p := range ports {
		if serviceOf(p) != m.closed {
			continue
		}
		if byName {
			m.rules.AllowServices[p.Name] = []string{"ops"}
		} else {
			m.rules.Allow[p.Number] = []string{"ops"}
		}
	}
	m.check(m.pub.ReloadRules(&m.rules))
	m.verify(m.full, allServices)
}

// restart leaves bob switched off half of the time, because a restored signer learns its certificate from it.
func (m *grantModel) restart(whileDown func()) {
	m.pub.stop()
	whileDown()
	m.pub.start()
	m.verify(m.full, allServices)
	if m.oneIn(2) {
		m.verify(m.bob, m.granted)
	}
}

func (m *grantModel) backUp() {
	m.backup = m.t.TempDir()
	m.backupInherited = m.inherited
	m.restart(func() { m.check(os.CopyFS(m.backup, os.DirFS(m.pki.Path))) })
}

// restore also restores what was granted at the time of the backup.
func (m *grantModel) restore() {
	m.inherited = m.backupInherited | m.granted
	m.recorded = false
	m.restart(func() {
		m.check(os.RemoveAll(m.pki.Path))
		for _, file := range must(os.ReadDir(m.backup)) {
			putFile(m.t, filepath.Join(m.pki.Path, file.Name()), getFile(m.t, filepath.Join(m.backup, file.Name())))
		}
	})
}

// replaceCA leaves the files as docs/CERTIFICATES.md does, and sometimes gives bob a certificate of the new CA.
func (m *grantModel) replaceCA() {
	m.pub.stop()
	next := cert.Dir{Path: m.t.TempDir()}
	must(next.CreateCA(cert.CAOptions{}))
	move := func(name string, h *joinHost) error {
		moved, err := next.RenewFrom(m.pki, name, 0)
		if err == nil && bytes.Equal(moved.RawSubjectPublicKeyInfo, h.stored().Leaf.RawSubjectPublicKeyInfo) {
			putFile(m.t, h.files.Cert, cert.EncodeCerts(moved))
			putFile(m.t, h.files.CA, getFile(m.t, next.CAPath()))
		}
		return err
	}
	if _, err := m.bob.files.CertFiles().Load(); m.oneIn(3) && err == nil {
		m.t.Logf("  moving bob: %v", move("bob", m.bob)) // a restored signer may not know it
	}
	m.check(move("full", m.full))
	m.check(move("pub", m.pub))
	issued := filepath.Join(m.pki.Path, "issued.pem")
	putFile(m.t, issued, append(getFile(m.t, issued), getFile(m.t, filepath.Join(next.Path, "issued.pem"))...))
	putFile(m.t, m.pki.CAKeyPath(), getFile(m.t, next.CAKeyPath()))
	putFile(m.t, m.pki.CRLPath(), getFile(m.t, next.CRLPath()))
	m.tokens = nil // they end with their CA
	m.backUp()
}

// verify starts a machine, tries all ports, and returns the services of which it has reached one.
func (m *grantModel) verify(h *joinHost, granted serviceSet) (reached serviceSet) {
	if _, err := h.files.CertFiles().Load(); err != nil {
		return 0
	}
	defer h.start().stop()
	ctx, cancel := context.WithTimeout(m.t.Context(), 3*time.Second)
	defer cancel()
	if err := h.AwaitJoin(ctx); h == m.full {
		m.check(err)
	}
	if self, _ := h.Member(h.ID().ID); self.Guest && !self.Light && !m.mayBeFull {
		m.t.Errorf("%s is a full guest", self.Name)
	}
	for _, p := range m.pub.Ports() {
		if !h.reaches(ctx, p) {
			continue
		}
		reached |= serviceOf(p)
		warned := p.Number == 80 && m.renamed && m.pub.reports("matches no port")
		if serviceOf(p)&granted == 0 || (serviceOf(p) == m.closed && !warned) {
			m.t.Errorf("%s reaches port %d (%s), with the grant %03b and the rules %v", h.stored().Name, p.Number, p.Name, granted, m.pub.Rules())
		}
	}
	return reached
}

func (h *joinHost) reaches(ctx context.Context, p port.Port) bool {
	if p.Mode == port.Stream {
		conn, err := h.Dial(ctx, fmt.Sprint("pub:", p.Number))
		if err == nil {
			conn.Close()
		}
		return err == nil
	}
	client, err := h.ConnectTo(ctx, "pub", p.Number)
	if err != nil {
		return false
	}
	defer client.Close()
	_, err = client.Request(ctx, nil)
	return err == nil
}
