package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/gossip"
	"kith/mtls"
	"kith/port"
)

// offerWeb offers the service web for requests and connections, which both answer with text.
func offerWeb(t *testing.T, n *cluster.Node, text string) (stream uint16) {
	t.Helper()
	ln, err := n.Listen(0, "web")
	if err == nil {
		err = n.Handle(0, "web", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return []byte(text), nil }))
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			_, _ = io.WriteString(c, text) // the caller notices a failure
			go echoBytes(c)
		}
	}()
	return ln.Addr().(port.Addr).Port
}

// dialWeb returns a connection and the first letter of its text.
func dialWeb(t *testing.T, n *cluster.Node, address string) (net.Conn, string, error) {
	conn, err := n.Dial(t.Context(), address)
	if err != nil {
		return nil, "", err
	}
	t.Cleanup(func() { conn.Close() })
	b := make([]byte, 1)
	_, err = conn.Read(b)
	return conn, string(b), err
}

func TestListen_ChoosesNumberWithoutRule(t *testing.T) {
	n := new(cluster.Node)
	defer n.Close()
	first := offerWeb(t, n, "")
	other := &cluster.Node{Allow: map[uint16][]string{first: {"*"}}}
	defer other.Close()
	other.SetAllow(first+1, nil)
	if got := offerWeb(t, other, ""); first < 49152 || got != first+2 || len(other.Ports()) != 2 {
		t.Errorf("with rules for %d and the next number, Listen chooses %d; ports: %v", first, got, other.Ports())
	}
	if _, err := n.Listen(0, ""); err == nil {
		t.Error("Listen without a number and a name succeeds")
	}
}

func TestListen_ObeysTheRuleOfItsFormerNumber(t *testing.T) {
	before := new(cluster.Node)
	defer before.Close()
	former := offerWeb(t, before, "")
	for name, release := range map[string]func(a *cluster.Node, number uint16){
		"another port takes the number": func(a *cluster.Node, _ uint16) { must(a.Listen(former, "")) },
		"the program sets a list":       func(a *cluster.Node, number uint16) { a.SetAllow(number, []string{"b", "c"}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var number uint16
			c := clustertest.Start(t, func(n *cluster.Node) {
				if n.Name == "a" {
					n.Allow = map[uint16][]string{former: {"b", "d"}, 0: {"b", "c"}}
					number = offerWeb(t, n, "a")
				}
			}, "a", "b", "c", "d")
			admitted := func() (names string) {
				for _, caller := range []string{"b", "c", "d"} {
					if _, _, err := dialWeb(t, c.Node(caller), "@web"); err == nil {
						names += caller
					}
				}
				return names
			}
			if got := admitted(); got != "b" {
				t.Errorf("the port admits %q, want only b, which is on both lists", got)
			}
			release(c.Node("a"), number)
			if got := admitted(); got != "bc" {
				t.Errorf("after %s, the port admits %q, want b and c", name, got)
			}
		})
	}
}

func TestDial_NamesAndAllowServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var number uint16
		c := clustertest.Start(t, func(n *cluster.Node) {
			if n.Name == "a" {
				n.Allow = map[uint16][]string{0: {"c"}}
				n.AllowServices = map[string][]string{"web": {"b"}}
				number = offerWeb(t, n, n.Name)
			}
		}, "a", "b", "c")
		for _, address := range []string{"@web", "@web:80", "web.service.kith", "WEB.service.kith.:80", fmt.Sprint("A.kith:", number), fmt.Sprint("a:", number)} {
			if _, got, err := dialWeb(t, c.Node("b"), address); got != "a" {
				t.Errorf("b dials %s: %q, %v", address, got, err)
			}
			if _, _, err := dialWeb(t, c.Node("c"), address); !errors.Is(err, port.ErrNotAllowed) {
				t.Errorf("c dials %s: %v, want ErrNotAllowed", address, err)
			}
		}
		for _, address := range []string{"@none", "none.service.kith:80"} {
			if _, err := c.Node("b").Dial(t.Context(), address); !errors.Is(err, cluster.ErrNoProvider) {
				t.Errorf("Dial(%s) = %v, want ErrNoProvider", address, err)
			}
		}
		if _, err := c.Node("b").Dial(t.Context(), "none.kith:80"); !errors.As(err, new(*net.DNSError)) {
			t.Errorf("Dial of an unknown member = %v, want a DNSError", err)
		}
	})
}

func TestDial_IgnoredProviderCannotTakeName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var number uint16
		c := clustertest.Start(t, func(n *cluster.Node) {
			n.Providers = map[string][]string{"web": {"a"}}
			number = offerWeb(t, n, n.Name)
			if n.Name == "a" {
				return
			}
			if _, err := n.Listen(0, "WEB"); err != nil {
				t.Fatal(err)
			}
		}, "a", "web.service.kith")
		for _, address := range []string{fmt.Sprint("web.service.kith:", number), "WEB.service.kith", "Web.service.kith"} {
			if _, got, err := dialWeb(t, c.Node("a"), address); got != "a" {
				t.Errorf("Dial(%s) reaches %q, %v; want a", address, got, err)
			}
		}
	})
}

// onlyProvider checks every way to reach the service web.
func onlyProvider(t *testing.T, n *cluster.Node, want, ignored string) {
	t.Helper()
	check := func(way, got string, err error) {
		if got != want || err != nil {
			t.Errorf("%s reaches %q, %v; want %q", way, got, err, want)
		}
	}
	s := n.Service("web")
	for i := range 8 {
		reply, err := s.Request(t.Context(), nil)
		check("Request", string(reply), err)
		reply, err = s.RequestKey(t.Context(), fmt.Sprint(i), nil)
		check("RequestKey", string(reply), err)
		_, got, err := dialWeb(t, n, "web.service.kith")
		check("Dial", got, err)
	}
	for r := range s.RequestAll(t.Context(), nil) {
		check("RequestAll", string(r.Data), r.Err)
	}
	if _, err := s.RequestTo(t.Context(), ignored, nil); !port.NotRun(err) {
		t.Errorf("RequestTo(%s) = %v, want a refusal", ignored, err)
	}
	if got := n.Status().IgnoredOffers; !slices.ContainsFunc(got, func(o gossip.Offer) bool { return o.Port.Name == "web" }) {
		t.Errorf("IgnoredOffers = %v, want one of web", got)
	}
	if got := fmt.Sprint(n.Problems()); !strings.Contains(got, "ignored providers of @web") {
		t.Errorf("Problems = %s, want the ignored provider", got)
	}
}

func reloadRules(t *testing.T, n *cluster.Node, conf cluster.Config) {
	t.Helper()
	if err := n.ReloadRules(&conf); err != nil {
		t.Fatal(err)
	}
}

func TestProviders_Reload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := clustertest.Start(t, func(n *cluster.Node) { offerWeb(t, n, n.Name) }, "a", "b", "c").Node("a")
		reloadRules(t, a, cluster.Config{Providers: map[string][]string{"web": {"b"}}})
		onlyProvider(t, a, "b", "c")
		conn, _, err := dialWeb(t, a, "@web")
		if err != nil {
			t.Fatal(err)
		}
		reloadRules(t, a, cluster.Config{Providers: map[string][]string{"*": {"a"}}})
		if _, err := conn.Write([]byte("x")); !errors.Is(err, port.ErrNotAllowed) {
			t.Errorf("Write to a former provider = %v, want ErrNotAllowed", err)
		}
		for _, invalid := range []map[string][]string{{"web-*": nil}, {"@web": nil}, {"web": nil, "WEB": nil}} {
			if a.ReloadRules(&cluster.Config{Providers: invalid}) == nil {
				t.Errorf("ReloadRules accepts %v", invalid)
			}
		}
		onlyProvider(t, a, "a", "b")
		reloadRules(t, a, cluster.Config{})
		if owners := a.Service("web").Owners(""); len(owners) != 3 || a.Problems() != nil {
			t.Errorf("without rules, Owners = %v and Problems = %v", owners, a.Problems())
		}
	})
}

func TestProviders_AnnouncedNameDoesNotCount(t *testing.T) {
	dir := testCerts(t)
	a := onSockets(dir, "a", "127.0.0.1")
	a.Providers = map[string][]string{"web": {"b*"}}
	start(t, a)
	b := onSockets(dir, "b", "127.0.0.1", a.Addr().String())
	files := onSockets(dir, "c", "127.0.0.1").CertFiles()
	if err := files.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { files.Close() })
	c := &cluster.Node{Transport: &mtls.Transport{Credentials: files}, Name: "b2", ListenAddr: "127.0.0.1:0", Seeds: b.Seeds, Logger: b.Logger}
	offerWeb(t, b, "b")
	offerWeb(t, c, "c")
	start(t, b)
	start(t, c)
	eventually(t, socketTimeout, "a knows both", func() bool { return alive(a) == 3 })
	onlyProvider(t, a, "b", c.ID().String())
}

func TestProblems_RulesThatDoNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(n *cluster.Node) {
			cluster.ConfigureRules(n, &cluster.Config{Allow: map[uint16][]string{22: {"bob"}}})
			n.Allow[22] = append(n.Allow[22], "ops")
		}, "a", "b")
		a := c.Node("a")
		reports := func(want ...string) {
			t.Helper()
			got := a.Problems()
			for _, text := range want {
				if len(got) != len(want) || !strings.Contains(fmt.Sprint(got), text) {
					t.Errorf("Problems = %v, want %q", got, want)
				}
			}
		}
		number := offerWeb(t, a, "a")
		reports("allow.22 matches no port")
		must(a.Listen(22, ""))
		reloadRules(t, a, cluster.Config{Allow: map[uint16][]string{22: {}, number: {"b"}}})
		reports("allow.22 was not reloaded", "depends on a chosen number")
		time.Sleep(10 * time.Second)
		if s := c.Node("b").Status(); s.Problems != nil || len(s.MemberProblems()) > 0 {
			t.Errorf("a member without ports reports %v and %v", s.Problems, s.MemberProblems())
		}
	})
}
