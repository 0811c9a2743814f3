package discover

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
)

func TestDiscovery_TwoNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		x, selfX := start(t, a, 1, "10.0.0.1:30303")
		y, selfY := start(t, a, 2, "10.0.0.2:30303", selfX.Node())
		for n := range y.Nodes(t.Context()) {
			if n.ID != selfX.ID() || n.Record == nil {
				t.Errorf("Nodes returned %v", n)
			}
			break
		}
		for n := range x.Nodes(t.Context()) {
			if n.ID != selfY.ID() || n.Record == nil {
				t.Errorf("Nodes returned %v", n)
			}
			break
		}
		if took, err := x.Ping(t.Context(), selfY.Node()); took != 20*time.Millisecond || err != nil {
			t.Errorf("Ping = %v, %v, want 20ms", took, err)
		}
		n, err := x.Resolve(t.Context(), selfY.ID())
		if err != nil || n.Hosts[0] != "10.0.0.2:30303" {
			t.Errorf("Resolve = %v, %v", n, err)
		}
	})
}

// All nodes know only the first one, and a tenth of all packets is lost. With KITH_LONG=1 there are
// 50 nodes instead of 12, which takes longer because the signatures are real.
func TestDiscovery_ManyNodesWithLoss(t *testing.T) {
	tier.Slow(t)
	seeded.Vary(t)
	number := 12
	if os.Getenv("KITH_LONG") != "" {
		number = 50
	}
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		a.loss = 0.1
		d, first := start(t, a, 0, "10.0.0.1:30303")
		all := map[node.ID]*Discovery{first.ID(): d}
		for i := 1; i < number; i++ {
			d, self := start(t, a, i, netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 1, byte(i)}), 30303).String(), first.Node())
			all[self.ID()] = d
		}
		time.Sleep(time.Minute)
		reached, queue := map[node.ID]bool{first.ID(): true}, []node.ID{first.ID()}
		for ; len(queue) > 0; queue = queue[1:] {
			live := 0
			for _, e := range all[queue[0]].Table() {
				if !e.Live {
					continue
				}
				live++
				if id := e.Node.ID; !reached[id] {
					reached[id] = true
					queue = append(queue, id)
				}
			}
			if live < number/3 {
				t.Errorf("a table contains %d live nodes, want at least %d", live, number/3)
			}
		}
		if len(reached) != len(all) {
			t.Errorf("%d of %d nodes are reachable through the tables", len(reached), len(all))
		}
	})
}

func TestNodes_PausesWithoutNewNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		_, first := start(t, a, 1, "10.0.0.1:30303")
		d, _ := start(t, a, 2, "10.0.0.2:30303", first.Node())
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Minute)
		defer stop()
		times := 0
		for range d.Nodes(ctx) {
			times++
		}
		if times < 10 || times > 20 {
			t.Errorf("Nodes returned the node %d times in 10 minutes, want 10 to 20", times)
		}
		if sent := d.Stats().Sent; sent > 1200 {
			t.Errorf("%d packets sent in 10 minutes, want at most 2 a second", sent)
		}
	})
}

func TestDiscovery_BootNodeWithName(t *testing.T) {
	tier.Slow(t)
	quiet := slog.New(slog.DiscardHandler)
	x, y := &Discovery{ListenAddr: "127.0.0.1:0", Logger: quiet}, &Discovery{ListenAddr: "127.0.0.1:0", Logger: quiet}
	if err := x.Start(node.NewLocalV4(key(t, 1))); err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	_, port, _ := net.SplitHostPort(x.engine.Load().conn.LocalAddr().String())
	y.Boot = []*node.Node{node.NewV4(key(t, 1).Public(), net.JoinHostPort("localhost", port))}
	if err := y.Start(node.NewLocalV4(key(t, 2))); err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	for n := range y.Nodes(t.Context()) {
		if n.ID != y.Boot[0].ID {
			t.Errorf("found %v, want %v", n, y.Boot[0])
		}
		break
	}
}

func TestDiscovery_FiftyNodesDiscv5(t *testing.T) {
	tier.Integration(t)
	const size = 50
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		_, boot := startWith(t, a, V5, 1)
		all := map[node.ID]*Discovery{}
		for i := range size - 1 {
			d, self := startWith(t, a, V5, i+2, boot.Node())
			all[self.ID()] = d
		}
		time.Sleep(2 * time.Minute)
		fewest := size
		for id, d := range all {
			fewest = min(fewest, d.Stats().Live)
			for target := range all {
				n, err := d.Resolve(t.Context(), target)
				if id == target {
					continue
				}
				if err != nil || n.ID != target || n.Record == nil {
					t.Errorf("Resolve = %v, %v, want %v", n, err, target.Hex())
				}
				break
			}
		}
		t.Logf("every node knows at least %d others", fewest)
		if fewest < size/2 {
			t.Errorf("a node knows only %d others", fewest)
		}
	})
}

func TestDiscovery_MixedVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		_, boot := startWith(t, a, V4, 1)
		_, both := startWith(t, a, Both, 2, boot.Node()) // learns about discv5 nodes only if they contact it
		x, selfX := startWith(t, a, V5, 3, both.Node())
		y, selfY := startWith(t, a, V5, 4, both.Node())
		z, selfZ := startWith(t, a, Both, 5, boot.Node())
		time.Sleep(2 * time.Minute)
		for _, c := range []struct {
			name   string
			from   *Discovery
			target *node.Local
			ok     bool
		}{
			{"v5 finds v5", x, selfY, true},
			{"v5 finds v5 again", y, selfX, true},
			{"both finds v5 although its boot node uses only v4", z, selfX, true},
			{"v5 finds both", x, selfZ, true},
			{"both finds v4", z, boot, true},
			{"v5 does not find v4", x, boot, false},
		} {
			if n, err := c.from.Resolve(t.Context(), c.target.ID()); (err == nil) != c.ok {
				t.Errorf("%s: Resolve = %v, %v", c.name, n, err)
			}
			if _, err := c.from.Ping(t.Context(), c.target.Node()); (err == nil) != c.ok {
				t.Errorf("%s: Ping = %v", c.name, err)
			}
		}
	})
}

// Other nodes report its address to a node that does not know it, and can then find the node.
func TestDiscovery_LearnsOwnAddress(t *testing.T) {
	tier.Slow(t)
	for _, v := range []Versions{V4, V5} {
		synctest.Test(t, func(t *testing.T) {
			a := newMemNet(t)
			at := func(n byte) netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{20, n, n, 1}), 30303) }
			join := func(n byte, self *node.Local, boot ...*node.Node) *Discovery {
				d := &Discovery{Boot: boot, Versions: v, Conn: a.listen(at(n).String()), Logger: slog.New(slog.DiscardHandler)}
				if err := d.Start(self); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = d.Close() })
				return d
			}
			var boot *node.Node
			var last *Discovery
			for n := range byte(6) {
				self := node.NewLocalV4(key(t, int(n)))
				self.SetListen(at(n + 1))
				if boot == nil {
					last = join(n+1, self)
					boot = self.Node()
				} else {
					last = join(n+1, self, boot)
				}
			}
			time.Sleep(time.Minute) // otherwise they are still looking for other nodes and may contact it first
			self := node.NewLocalV4(key(t, 9))
			join(9, self, boot)
			time.Sleep(5 * time.Minute)
			if got := self.Node().Record.UDP(); len(got) != 1 || got[0] != at(9) {
				t.Errorf("version %d: the record has the address %v, want %v", v, got, at(9))
			}
			if n, err := last.Resolve(t.Context(), self.ID()); err != nil {
				t.Errorf("version %d: Resolve = %v, %v", v, n, err)
			}
		})
	}
}
