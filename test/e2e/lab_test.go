package e2e

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// A lab is a network of hosts on one switch. The test process has the first address.
type lab struct {
	t     testing.TB
	name  string // network interface of the test process
	net   [3]byte
	hub   int // process that holds the namespace of the switch
	hosts int
}

// A host is a network namespace with one cable to the switch.
type host struct {
	lab  *lab
	pid  int // process that holds the namespace
	addr netip.Addr
}

var labs atomic.Int32 // number of labs in this process

// newLab skips the test if the system does not allow a lab.
func newLab(t testing.TB) *lab {
	t.Helper()
	needLab(t)
	n := int(labs.Add(1))
	l := &lab{t: t, name: fmt.Sprintf("kl%d-%d", os.Getpid(), n), net: freeNet(t, os.Getpid()*7+n)}
	l.hub = newNamespace(t)
	l.runIn(l.hub, "ip", "link", "add", "hub", "type", "bridge")
	l.runIn(l.hub, "ip", "link", "set", "hub", "up")
	l.addCable(l.name, os.Getpid())
	mustRun(t, "ip", "addr", "add", l.addr(1).String()+"/24", "dev", l.name)
	mustRun(t, "ip", "link", "set", l.name, "up")
	return l
}

// needLab skips the test if the system does not allow a lab or a tool is missing.
func needLab(t testing.TB, tools ...string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("SKIP lab: no linux")
	}
	if os.Getuid() != 0 {
		t.Skip("SKIP lab: no root")
	}
	for _, tool := range append(tools, "ip", "nft", "nsenter") {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("SKIP lab: no %s", tool)
		}
	}
}

// freeNet returns an unused /24 network in the range for benchmarks (RFC 2544).
func freeNet(t testing.TB, hint int) [3]byte {
	t.Helper()
	taken, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
next:
	for i := range 512 {
		k := (hint + i) % 512
		p := [3]byte{198, byte(18 + k/256), byte(k)}
		for _, a := range taken {
			if strings.HasPrefix(a.String(), fmt.Sprintf("%d.%d.%d.", p[0], p[1], p[2])) {
				continue next
			}
		}
		return p
	}
	t.Fatal("no free network")
	return [3]byte{}
}

// newNamespace starts a process in a new network namespace and returns its ID.
func newNamespace(t testing.TB) int {
	t.Helper()
	c := launchRole(t, nil, ownNamespace(), "namespace", nil)
	c.read(new(struct{}))
	return c.cmd.Process.Pid
}

func mustRun(t testing.TB, argv ...string) {
	t.Helper()
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(argv, " "), err, out)
	}
}

func (l *lab) runIn(pid int, argv ...string) {
	l.t.Helper()
	mustRun(l.t, append(nsenter(pid), argv...)...)
}

func nsenter(pid int) []string { return []string{"nsenter", "-t", strconv.Itoa(pid), "-n", "--"} }

func (l *lab) addr(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{l.net[0], l.net[1], l.net[2], byte(n)})
}

// addCable connects the network namespace of a process to the switch. The interface there is called
// name.
func (l *lab) addCable(name string, pid int) {
	l.t.Helper()
	l.hosts++
	end := fmt.Sprintf("port%d", l.hosts)
	l.runIn(l.hub, "ip", "link", "add", end, "type", "veth", "peer", "name", name, "netns", strconv.Itoa(pid))
	l.runIn(l.hub, "ip", "link", "set", end, "master", "hub", "up")
}

func (l *lab) host() *host {
	l.t.Helper()
	h := &host{lab: l, pid: newNamespace(l.t)}
	l.addCable("eth0", h.pid)
	h.addr = l.addr(l.hosts)
	h.run("ip", "link", "set", "lo", "up")
	h.run("ip", "addr", "add", h.addr.String()+"/24", "dev", "eth0")
	h.run("ip", "link", "set", "eth0", "up")
	return h
}

func (h *host) run(argv ...string) {
	h.lab.t.Helper()
	h.lab.runIn(h.pid, argv...)
}

func (h *host) launch(argv ...string) *child {
	h.lab.t.Helper()
	return launch(h.lab.t, nil, append(nsenter(h.pid), argv...)...)
}

func (h *host) setRules(in, out string) {
	h.lab.t.Helper()
	h.run("nft", fmt.Sprintf(`table inet kith {}
		delete table inet kith
		table inet kith {
			chain in { type filter hook input priority 0; %s; }
			chain out { type filter hook output priority 0; %s; }
		}`, in, out))
}

// disconnect drops all packets in both directions, without any error to the senders.
func (h *host) disconnect() { h.setRules(`iifname "eth0" drop`, `oifname "eth0" drop`) }

func (h *host) reconnect() { h.setRules("accept", "accept") }

func (h *host) dropPackets(percent int) { h.setRules(lossRule(percent), "accept") }

func lossRule(percent int) string {
	return fmt.Sprintf(`iifname "eth0" numgen random mod 100 < %d drop`, percent)
}

func (h *host) rejectTCP() {
	h.setRules(`iifname "eth0" meta l4proto tcp reject with tcp reset`, "accept")
}
