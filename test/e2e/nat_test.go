package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kith/crypto"
	"kith/discover"
	"kith/internal/proctest"
	"kith/internal/tier"
	"kith/nat"
	"kith/node"
	"kith/p2p"
)

// A natLab is a home network behind a router that runs miniupnpd.
//
//	home 192.168.77.2 --- 192.168.77.1 router 9.9.9.1 --- 9.9.9.2 world
//
// The outside addresses are public ones, because miniupnpd considers the ranges for documentation
// private. No packet leaves the three namespaces.
type natLab struct {
	home, router, world *host
	daemon              *child
}

const (
	outsideIP   = "9.9.9.1"
	outsideAddr = outsideIP + ":30303"
)

func newNATLab(t *testing.T) *natLab {
	t.Helper()
	needLab(t, "miniupnpd")
	l := &lab{t: t}
	h := &natLab{home: &host{lab: l}, router: &host{lab: l}, world: &host{lab: l}}
	for _, x := range []*host{h.home, h.router, h.world} {
		x.pid = newNamespace(t)
		x.run("ip", "link", "set", "lo", "up")
	}
	for _, x := range []struct {
		end, near, far string
		to             *host
	}{{"lan", "192.168.77.1", "192.168.77.2", h.home}, {"wan", outsideIP, "9.9.9.2", h.world}} {
		h.router.run("ip", "link", "add", x.end, "type", "veth", "peer", "name", "eth0", "netns", strconv.Itoa(x.to.pid))
		h.router.run("ip", "addr", "add", x.near+"/24", "dev", x.end)
		h.router.run("ip", "link", "set", x.end, "up")
		x.to.run("ip", "addr", "add", x.far+"/24", "dev", "eth0")
		x.to.run("ip", "link", "set", "eth0", "up")
	}
	h.home.run("ip", "route", "add", "default", "via", "192.168.77.1")
	h.router.run("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
	h.router.run("nft", `table inet filter {
		chain miniupnpd {}
		chain prerouting_miniupnpd {}
		chain postrouting_miniupnpd {}
		chain forward {
			type filter hook forward priority 0; policy drop;
			ct state established,related accept; iifname "lan" accept; jump miniupnpd;
		}
		chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
		chain postrouting { type nat hook postrouting priority 100; jump postrouting_miniupnpd; oifname "wan" masquerade; }
	}`)
	h.startRouter(t)
	return h
}

func (h *natLab) startRouter(t *testing.T) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "conf")
	writeFile(t, file, []byte("ext_ifname=wan\nlistening_ip=lan\nhttp_port=5000\nenable_natpmp=yes\nenable_upnp=yes\nsecure_mode=yes\n"+
		"uuid=00000000-0000-0000-0000-000000000001\nallow 1024-65535 192.168.77.0/24 1024-65535\ndeny 0-65535 0.0.0.0/0 0-65535\n"))
	h.daemon = h.router.launch("miniupnpd", "-d", "-f", file, "-P", file+".pid")
	eventually(t, maxWait, "the router is ready", func() bool { return h.daemon.log.line("NAT-PMP/PCP traffic") != "" })
}

func (h *natLab) forwards(t *testing.T) bool {
	t.Helper()
	c := h.router.launch("nft", "list", "table", "inet", "filter")
	c.exit()
	return strings.Contains(c.stdout.String(), "dnat")
}

const routerTimeout = "the router did not answer in time"

// runNATNode runs a node that configures the router with the given protocol, until standard input
// is closed. It prints its record after each change.
func runNATNode(arg string) error {
	var way string
	if err := json.Unmarshal([]byte(arg), &way); err != nil {
		return err
	}
	router, err := nat.Parse(way)
	if err != nil {
		return err
	}
	srv, err := openNode(&p2p.Server{ListenAddr: "0.0.0.0:30303", NAT: router, Discovery: []p2p.Discovery{discover.New()}})
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		ended <- err
	}()
	for {
		changed := srv.Local().Changed()
		if err := json.NewEncoder(os.Stdout).Encode(srv.Self().Record); err != nil {
			return err
		}
		select {
		case <-changed:
		case err := <-ended:
			began := time.Now()
			err = errors.Join(err, srv.Close())
			if time.Since(began) >= 2*time.Second { // it gave up waiting for the router
				fmt.Fprintln(os.Stderr, routerTimeout)
			}
			return err
		}
	}
}

func openNode(srv *p2p.Server) (*p2p.Server, error) {
	key, err := crypto.GenerateKey()
	if err != nil {
		return nil, err
	}
	srv.PrivateKey = key
	srv.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	srv.Protocols = []p2p.Protocol{{Name: "meet", Version: 1, Length: 1, Run: func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
		<-p.Done()
		return nil
	}}}
	return srv, srv.Start()
}

// runNATClient connects to the node of a record over UDP and TCP.
func runNATClient(arg string) error {
	var r node.Record
	if err := json.Unmarshal([]byte(arg), &r); err != nil {
		return err
	}
	n, err := node.FromRecord(&r)
	if err != nil {
		return err
	}
	finder := discover.New()
	srv, err := openNode(&p2p.Server{Discovery: []p2p.Discovery{finder}})
	if err != nil {
		return err
	}
	defer srv.Close()
	ctx, stop := context.WithTimeout(context.Background(), maxWait)
	defer stop()
	for _, err = finder.Ping(ctx, n); err != nil; _, err = finder.Ping(ctx, n) {
		if ctx.Err() != nil {
			return fmt.Errorf("ping %v: %w", r.UDP(), err)
		}
	}
	lease, err := srv.Dial(ctx, n)
	if err != nil {
		return err
	}
	lease.Release()
	return nil
}

// A node behind a router can be reached from outside with each protocol for port forwarding, and
// removes its mapping when it stops. It needs a router that gets CPU time, so test/integration.sh runs it alone.
func TestNAT_NodeIsReachable(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	h := newNATLab(t)
	for _, way := range []string{"pcp", "pmp", "upnp", "any"} {
		resident := launchRole(t, h.home, nil, "nat node", way)
		r := resident.waitAddr(outsideAddr)
		if !h.forwards(t) {
			t.Errorf("%s: the router does not forward the port", way)
		}
		caller := launchRole(t, h.world, nil, "nat client", r)
		if code := caller.exit(); code != 0 {
			t.Errorf("%s: the node is not reachable from outside:\n%s", way, caller.log.tail())
		}
		resident.stdin.Close()
		if code := resident.exit(); code != 0 {
			t.Errorf("%s: the node exited with %d", way, code)
		}
		if resident.log.line(routerTimeout) != "" { // the machine is slow: the mapping remains until its lease expires
			eventually(t, 4*time.Minute+maxWait, way+": the lease ends", func() bool { return !h.forwards(t) })
		} else if h.forwards(t) {
			t.Errorf("%s: the router still forwards the port", way)
		}
	}
	h.testCommand(t)
	if long() {
		h.testRouterRestart(t)
	}
}

func (h *natLab) testCommand(t *testing.T) {
	t.Helper()
	kith := proctest.Kith(t)
	var c *child
	missing := []string{"pcp", "pmp", "upnp"}
	eventually(t, maxWait, "nat status reports each protocol", func() bool { // the router of a busy machine can answer too late
		c = h.home.launch(kith, "devp2p", "nat", "status")
		c.exit()
		words := fmt.Sprint(strings.Fields(c.stdout.String()))
		missing = slices.DeleteFunc(missing, func(way string) bool { return strings.Contains(words, way+" external address "+outsideIP) })
		return len(missing) == 0
	})
	eventually(t, maxWait, "the command maps a port", func() bool {
		if c.hasExited() { // at first, and if the router of a busy machine has answered too late
			c = h.home.launch(kith, "devp2p", "nat", "map", "30303")
			c.mayExit()
		}
		return c.stdout.line(outsideAddr) != ""
	})
	c.cmd.Process.Signal(os.Interrupt)
	if code := c.exit(); code != 0 && code != 130 {
		t.Errorf("nat map exited with %d", code)
	}
}

// waitAddr waits until the record has the address for TCP and UDP.
func (c *child) waitAddr(at string) *node.Record {
	c.t.Helper()
	for {
		r := new(node.Record)
		c.read(r)
		if fmt.Sprint(r.TCP(), r.UDP()) == fmt.Sprintf("[%s] [%s]", at, at) {
			return r
		}
	}
}

// testRouterRestart restarts the router without its mappings. The node must renew them within two
// minutes.
func (h *natLab) testRouterRestart(t *testing.T) {
	resident := launchRole(t, h.home, nil, "nat node", "any")
	resident.waitAddr(outsideAddr)
	h.daemon.kill()
	h.router.run("nft", "flush", "chain", "inet", "filter", "prerouting_miniupnpd")
	h.startRouter(t)
	eventually(t, 2*time.Minute+maxWait, "the router forwards again", func() bool { return h.forwards(t) })
}
