package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"kith/crypto"
	"kith/internal/tier"
	"kith/lan"
	"kith/node"
	"kith/p2p"
)

// Values for runLANNode in place of an address.
const (
	notListening = ""

	usePort    = "use the port of multicast DNS"
	occupyPort = "use the port of multicast DNS and do not share it"
)

// runLANNode runs a node without boot nodes until standard input is closed. It prints its own ID, then
// those of the peers that it finds. It can also be another program that uses multicast DNS.
func runLANNode(arg string) error {
	var listen string
	if err := json.Unmarshal([]byte(arg), &listen); err != nil {
		return err
	}
	if listen == usePort || listen == occupyPort {
		return printDatagrams(listen == usePort)
	}
	key, err := crypto.GenerateKey()
	if err != nil {
		return err
	}
	met := make(chan node.ID, 16)
	met <- node.V4ID(key.Public())
	run := func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
		met <- p.ID()
		<-p.Done()
		return nil
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	srv := &p2p.Server{
		PrivateKey: key, ListenAddr: listen, Logger: log, Discovery: []p2p.Discovery{&lan.Discovery{Logger: log}},
		Protocols: []p2p.Protocol{{Name: "meet", Version: 1, Length: 1, Run: run}},
	}
	if err := srv.Start(); err != nil {
		return err
	}
	defer srv.Close()
	go func() {
		for id := range met {
			_ = json.NewEncoder(os.Stdout).Encode(id) // the test notices missing IDs
		}
	}()
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// printDatagrams prints "ready", and then the text of each datagram for the port of multicast DNS.
func printDatagrams(share bool) error {
	ifi, err := net.InterfaceByName("eth0")
	if err != nil {
		return err
	}
	var conn net.PacketConn
	if share { // on all addresses, like Avahi
		conn, err = net.ListenMulticastUDP("udp4", ifi, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353})
	} else {
		conn, err = net.ListenPacket("udp", ":5353")
	}
	if err != nil {
		return err
	}
	out := json.NewEncoder(os.Stdout)
	_ = out.Encode("ready")
	go func() {
		for b := make([]byte, 9000); ; {
			n, _, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			_ = out.Encode(string(b[:n]))
		}
	}()
	_, err = io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, conn.Close())
}

// Three nodes on one switch, two of them on the same machine, connect over IPv4, and over IPv6
// without any IPv4 address.
func TestLAN_NodesFindEachOther(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, c := range []struct{ name, listen string }{{"IPv4", "0.0.0.0:0"}, {"IPv6", "[::]:0"}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if _, err := os.Stat("/proc/net/if_inet6"); err != nil && c.name == "IPv6" {
				t.Skip("SKIP lab: no IPv6")
			}
			l := newLab(t)
			a, b := l.host(), l.host()
			if c.name == "IPv6" {
				for _, h := range []*host{a, b} {
					h.run("ip", "-4", "addr", "flush", "dev", "eth0")
				}
			}
			children := make(map[node.ID]*child)
			for _, h := range []*host{a, a, b} {
				n := launchRole(t, h, nil, "lan node", c.listen)
				var id node.ID
				n.read(&id)
				children[id] = n
			}
			for self, n := range children {
				for met := map[node.ID]bool{self: true}; len(met) < len(children); {
					var id node.ID
					n.read(&id)
					if children[id] == nil {
						t.Errorf("%s found %s, which does not exist", self.Short(), id.Short())
					}
					met[id] = true
				}
			}
		})
	}
}

func startLANNode(t *testing.T, h *host, listen string) (n *child, id node.ID) {
	t.Helper()
	n = launchRole(t, h, nil, "lan node", listen)
	n.read(&id)
	return n, id
}

func startMDNSProgram(t *testing.T, h *host, use string) *child {
	t.Helper()
	p := launchRole(t, h, nil, "lan node", use)
	var ready string
	p.read(&ready)
	return p
}

func (c *child) mustMeet(want node.ID) {
	c.t.Helper()
	var got node.ID
	if c.read(&got); got != want {
		c.t.Errorf("the node has found %s, want %s", got.Short(), want.Short())
	}
}

// A program that does not share the port of multicast DNS delays discovery, but does not prevent
// it.
func TestLAN_PortInUse(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	l := newLab(t)
	a, b, c := l.host(), l.host(), l.host()
	program := startMDNSProgram(t, a, occupyPort)
	_, id := startLANNode(t, b, "0.0.0.0:0")
	first, _ := startLANNode(t, a, notListening) // so no other node can find it
	first.mustMeet(id)
	if first.log.line("level=WARN", "another program uses UDP port 5353") == "" {
		t.Error("the node does not log a warning")
	}
	program.kill()
	eventually(t, maxWait, "the node uses the port", func() bool { return first.log.line("level=INFO", "free again") != "" })
	_, id = startLANNode(t, c, "0.0.0.0:0")
	first.mustMeet(id)
}

// Other programs on the port of multicast DNS continue to receive what is sent only to them.
func TestLAN_LeavesUnicastToOthers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	l := newLab(t)
	a := l.host()
	before := startMDNSProgram(t, a, usePort)
	n, id := startLANNode(t, a, "0.0.0.0:0")
	_, otherID := startLANNode(t, a, "0.0.0.0:0")
	n.mustMeet(otherID) // so it has opened its sockets
	conn, err := net.Dial("udp", net.JoinHostPort(a.addr.String(), "5353"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for i := range 20 {
		want := fmt.Sprintf("%s %d", id, i)
		if _, err := io.WriteString(conn, want); err != nil {
			t.Fatal(err)
		}
		for got := ""; got != want; { // it also receives the nodes' messages to the group
			before.read(&got)
		}
	}
}

// The node uses the last of many interfaces, also after all have been replaced by new ones with the
// same names and indices, as containers do. Linux allows a socket 20 memberships in multicast
// groups.
func TestLAN_InterfacesComeAndGo(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	l := newLab(t)
	a, b, c := l.host(), l.host(), l.host()
	a.run("ip", "link", "del", "eth0")
	addLinks(a)
	n, _ := startLANNode(t, a, notListening) // so it has to receive the announcements of the others
	_, id := startLANNode(t, b, "0.0.0.0:0")
	n.mustMeet(id)
	for i := range containers + 1 {
		a.run("ip", "link", "del", fmt.Sprintf("veth%d", i))
	}
	addLinks(a)
	_, id = startLANNode(t, c, "0.0.0.0:0")
	n.mustMeet(id)
}

const containers = 30

// addLinks adds an interface for each container, and then one that is connected to the switch.
func addLinks(h *host) {
	h.lab.t.Helper()
	for i := range containers + 1 {
		name, index := fmt.Sprintf("veth%d", i), strconv.Itoa(1000+i)
		addr, end := fmt.Sprintf("10.0.%d.1/24", i), []string{"name", "end" + name}
		if i == containers {
			addr, end = h.addr.String()+"/24", []string{"name", "last", "netns", strconv.Itoa(h.lab.hub)}
		}
		h.run(append([]string{"ip", "link", "add", name, "index", index, "type", "veth", "peer"}, end...)...)
		h.run("ip", "addr", "add", addr, "dev", name)
		h.run("ip", "link", "set", name, "up")
	}
	h.lab.runIn(h.lab.hub, "ip", "link", "set", "last", "master", "hub", "up")
}

// The only seed is "lan".
func TestLAN_MembersFindEachOther(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	l := newLab(t)
	w := newTestCluster(t, l, newCA(t, "a", "b", "c"))
	nearby := map[string]any{"seeds": []string{"lan"}}
	all := []*member{w.startMember("a", nearby), w.startMember("b", nearby), w.startMember("c", nearby)}
	for _, m := range all {
		m.waitState("alive", "a", "b", "c")
	}
}

func TestLAN_ScriptFindsMembers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	l := newLab(t)
	w := newTestCluster(t, l, newCA(t, "a", "b"))
	a := w.startMember("a", map[string]any{"seeds": []string{"lan"}})
	config, err := os.ReadFile(w.writeConfig("b", "0.0.0.0:38080", []string{"lan"}, nil))
	if err != nil {
		t.Fatal(err)
	}
	script := filepath.Join(w.dir, "b.js")
	if err := os.WriteFile(script, fmt.Appendf(nil, `require("native/js_p2p.js").P2PNat.startP2P(%s)`, config), 0o600); err != nil {
		t.Fatal(err)
	}
	l.host().launch(w.kith, "run", "--turn", "10m", "--admin", filepath.Join(w.dir, "b.sock"), script)
	a.waitState("alive", "a", "b")
}

// Machines on a cable or a switch without DHCP have only link-local addresses. The zone of an IPv6
// address is valid on only one of them.
func TestLAN_LinkLocalMembers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, c := range []struct{ name, addr, advertised string }{
		{"IPv4", "169.254.7.%d/16", "169.254.7.%d:38080"},
		{"IPv6", "fe80::7:%d/64", "[fe80::7:%d]:38080"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if _, err := os.Stat("/proc/net/if_inet6"); err != nil && c.name == "IPv6" {
				t.Skip("SKIP lab: no IPv6")
			}
			l, names := newLab(t), []string{"a", "b", "c"}
			w := newTestCluster(t, l, newCA(t, names...))
			var all []*member
			for i, name := range names {
				m := &member{cluster: w, name: name, sock: filepath.Join(w.dir, name+".sock"), host: l.host()}
				m.host.run("ip", "addr", "flush", "dev", "eth0")
				m.host.run("ip", "addr", "add", fmt.Sprintf(c.addr, i+1), "dev", "eth0")
				w.writeConfig(name, "[::]:38080", []string{"lan"}, nil)
				m.start()
				all = append(all, m)
			}
			for _, m := range all {
				m.waitState("alive", names...)
				for i, name := range names {
					want := fmt.Sprintf(c.advertised, i+1)
					eventually(t, maxWait, m.name+" knows that "+name+" is at "+want, func() bool { return m.members()[name].Address == want })
				}
			}
			all[1].run("ping", "c").want(t, "ping", 0)
		})
	}
}
