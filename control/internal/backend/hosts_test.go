package backend

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/hostname"
	"kith/node"
	"kith/port"
)

// startNamed returns the Backend of member a. Each other member accepts connections on a port with its own name.
func startNamed(t *testing.T, names ...string) (*clustertest.Cluster, *Backend) {
	c := clustertest.Start(t, func(n *cluster.Node) {
		if _, err := n.Listen(80, n.Name); err != nil {
			t.Fatal(err)
		}
	}, append([]string{"a"}, names...)...)
	b := New(c.Node("a"), nil, Info{})
	t.Cleanup(b.Close)
	return c, b
}

func TestConnect_HostNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := startNamed(t, "NAS", "Web", "web", "old", "old.kith")
		id := c.Node("NAS").ID().ID.String()
		for peer, want := range map[string]string{
			"NAS.kith": "NAS", "nas.KITH.": "NAS", id + ".kith": "NAS", "SELF.kith": "a", "web.kith": "web", "Web.kith": "Web",
			"nas.service.kith": "NAS", "Web.service.kith": "Web", "old.kith": "old.kith", "old.kith.kith": "old.kith",
		} {
			conn, err := b.Connect(t.Context(), admin.Target{Peer: peer, Port: 80})
			if err != nil {
				t.Errorf("Connect(%s): %v", peer, err)
				continue
			}
			if got := conn.(*port.Conn).RemoteAddr().(port.Addr).Node.ID; got != c.Node(want).ID().ID {
				t.Errorf("Connect(%s) has reached %v, want %s", peer, got, want)
			}
			conn.Close()
		}
		began, services := time.Now(), len(c.Node("a").Services())
		for peer, want := range map[string]string{
			"WEB.kith": `"WEB" can mean Web or web`, "WEB.service.kith": `"WEB" can mean Web or web`,
			"hmoe.kith": `no member "hmoe"`, "hmoe.service.kith": `no member offers a service "hmoe"`,
			id[:8] + ".kith": "no member", "NAS.localhost": `no member "NAS.localhost"`,
		} {
			_, err := b.Connect(t.Context(), admin.Target{Peer: peer, Port: 80})
			if exit.CodeOf(err) != exit.NotFound || !strings.Contains(err.Error(), want) {
				t.Errorf("Connect(%s) = %v, want %s", peer, err, want)
			}
		}
		if took, now := time.Since(began), len(c.Node("a").Services()); took != 0 || now != services {
			t.Errorf("unknown names took %v and added %d services, want neither", took, now-services)
		}
	})
}

func TestConnect_WholeIDIsNoName(t *testing.T) {
	var id node.ID // it depends only on the name
	synctest.Test(t, func(t *testing.T) { id = clustertest.Start(t, nil, "ann").Node("ann").ID().ID })
	synctest.Test(t, func(t *testing.T) {
		lower, upper := strings.ToLower(id.String()), strings.ToUpper(id.String())
		c, b := startNamed(t, "ann", id.String()+".kith", lower, upper+".kith", "for-"+id.String())
		reached := func(conn any, err error) node.ID {
			if err != nil {
				return node.ID{}
			}
			defer conn.(*port.Conn).Close()
			return conn.(*port.Conn).RemoteAddr().(port.Addr).Node.ID
		}
		for peer, want := range map[string]node.ID{
			id.String() + ".kith": id, id.String() + ".KITH.": id, id.Hex() + ".kith": id, lower: {}, lower + ".kith": {}, upper + ".kith": {},
			"for-" + id.String(): c.Node("for-" + id.String()).ID().ID,
		} {
			if got := reached(b.Connect(t.Context(), admin.Target{Peer: peer, Port: 80})); got != want {
				t.Errorf("Connect(%s) reaches %v, want %v", peer, got, want)
			}
			if got := reached(c.Node("a").Dial(t.Context(), peer+":80")); got != want {
				t.Errorf("Dial(%s) reaches %v, want %v", peer, got, want)
			}
		}
		if got, err := b.cluster.resolve(t.Context(), hostname.Host{Name: id.String()}); got != id.String() || err != nil {
			t.Errorf("the proxy resolves the id to %q, %v", got, err)
		}
	})
}

func TestConnect_HostNameOfDeadMemberIsNotAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := startNamed(t, "b", "Web", "web")
		c.Kill("web")
		time.Sleep(2 * time.Minute) // until only Past lists it
		if conn, err := b.Connect(t.Context(), admin.Target{Peer: "web.kith", Port: 80}); err == nil {
			t.Errorf("Connect has reached %v", conn.(*port.Conn).RemoteAddr())
		}
	})
}

func TestConnect_HostNameReportsDeadProviders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := startNamed(t, "b", "db")
		c.Kill("db")
		for _, wait := range []time.Duration{10 * time.Second, 2 * time.Minute} {
			time.Sleep(wait)
			_, err := b.Connect(t.Context(), admin.Target{Peer: "DB.service.kith", Port: 80})
			if exit.CodeOf(err) != exit.NotFound || !strings.Contains(err.Error(), `"db" has been dead since `) {
				t.Errorf("Connect after %v = %v, want the dead provider", wait, err)
			}
		}
	})
}

func TestConnect_HostNameBeforeTheJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startNamed(t, "b")
		conn, err := New(c.Restart("a"), nil, Info{}).Connect(t.Context(), admin.Target{Peer: "B.kith", Port: 80})
		if err != nil {
			t.Fatalf("Connect right after the start: %v", err)
		}
		conn.Close()
	})
}

func TestConnect_HostNameReachesOnlyListedProviders(t *testing.T) {
	for _, key := range []string{"Web", "*"} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, func(n *cluster.Node) {
				n.Providers = map[string][]string{key: {"b"}}
				if _, err := n.Listen(80, map[string]string{"b": "Web", "c": "web"}[n.Name]); err != nil {
					t.Fatal(err)
				}
			}, "a", "b", "c", "Web.service.kith")
			b := New(c.Node("a"), nil, Info{})
			t.Cleanup(b.Close)
			for _, peer := range []string{"Web.service.kith", "web.service.kith", "WEB.service.kith"} {
				conn, err := b.Connect(t.Context(), admin.Target{Peer: peer, Port: 80})
				if err != nil {
					t.Errorf("providers.%s: Connect(%s): %v", key, peer, err)
					continue
				}
				if got := conn.(*port.Conn).RemoteAddr().(port.Addr).Name; got != "b" {
					t.Errorf("providers.%s: Connect(%s) has reached %s, want b", key, peer, got)
				}
				conn.Close()
			}
		})
	}
}

func TestConnect_HostNameWithoutProviderCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := startNamed(t, "web")
		to := admin.Target{Peer: "web.service.kith"}
		conn, err := b.Connect(t.Context(), to)
		noError(t, err)
		conn.Close()
		c.Node("web").Close()
		c.Wait()
		_, err = b.Connect(t.Context(), to)
		_, lookup := b.checkTarget(t.Context(), to) // which is no call
		if calls := c.Node("a").Status().Services[0].Calls; err == nil || lookup == nil || calls["ok"] != 1 || calls["no_provider"] != 1 {
			t.Errorf("Connect = %v, checkTarget = %v, and the calls are %v, want one of ok and of no_provider", err, lookup, calls)
		}
	})
}
