package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/control/internal/opennet"
	"kith/control/internal/ownfiles"
	"kith/internal/access"
	"kith/internal/endpoint"
	"kith/internal/fallback"
	"kith/internal/operr"
)

var discard = slog.New(slog.DiscardHandler)

// Check returns why Start would fail, unless the cause lies outside the configuration, like an address that
// another program uses. It also rejects a missing directory, which Start tolerates. It leaves no file and opens
// no socket. The certificates are nil if there is an error, no cluster, or an invitation that has yet to be used.
func Check(conf *cluster.Config) (*cert.Snapshot, error) {
	uncertified, err := conf.CheckInvitation()
	if err != nil {
		return nil, exit.With(err, exit.Config, "kith config explain invitation")
	}
	d := &Daemon{Config: conf, Log: discard, dry: true, uncertified: uncertified}
	defer d.Close()
	if err := d.prepare(); err != nil {
		return nil, err
	}
	if err := locate.CheckPath(conf.Admin); err != nil {
		return nil, keyError("admin", err)
	}
	if conf.Open != nil && conf.Open.NodesFile != "" {
		_, used := opennet.Versions(conf.Open.Discover) // only discv4 and discv5 open the file
		if err := fallback.Probe(conf.Open.NodesFile); used && err != nil {
			return nil, keyError("open.nodes_file", err)
		}
	}
	if !conf.InCluster() || uncertified {
		return nil, nil
	}
	now, err := conf.CheckStart()
	if err != nil {
		return nil, exit.With(err, exit.Config, "")
	}
	return now, nil
}

// RuleWarnings describes the access rules of a configuration that do not fit the ports in its key serve.
func RuleWarnings(conf *cluster.Config) (all []string) {
	var ports []access.Port
	for _, s := range conf.Serve {
		ports = append(ports, access.Port{Number: s.Port, Name: s.Name})
	}
	rules := access.Rules{Ports: conf.Allow, Services: conf.AllowServices, Providers: conf.Providers}.Clone()
	for _, d := range rules.Drifts(ports) {
		all = append(all, d.String())
	}
	return all
}

// ruleWarnings is RuleWarnings for the running node, which also knows the ports of commands.
func (d *Daemon) ruleWarnings() (all []string) {
	if d.Cluster == nil {
		return nil
	}
	for _, p := range d.Cluster.Problems() {
		if p.Kind == cluster.ProblemRules {
			all = append(all, access.Drift{Title: p.Title, Why: p.Why}.String())
		}
	}
	return all
}

// checkFiles lists all problems of the files of a configuration.
func checkFiles(c *cluster.Config) error {
	if err := c.CheckFiles(); err != nil || !c.InCluster() {
		return exit.With(err, exit.Config, filesHint(c))
	}
	_, err := ownfiles.Certs(c.Node()).Load()
	hint := certHint(err, c)
	if failed, ok := errors.AsType[*cert.LoadError](err); ok {
		lines := []string{"certificates:"}
		for _, p := range failed.Problems {
			lines = append(lines, cert.Describe(p))
		}
		err = operr.New(strings.Join(slices.Compact(lines), "\n"), err) // certificate and key may be one file
	}
	return exit.With(err, exit.Config, hint)
}

// checkAddresses rejects two listeners on one port, which would otherwise look like the fault of another program.
func checkAddresses(c *cluster.Config) error {
	var listeners [][2]string // key and address; udp: begins one that occupies only a UDP port
	if c.InCluster() {
		listeners = append(listeners, [2]string{"local_host", c.ListenAddr}, [2]string{"dash", c.Dash}, [2]string{"proxy", c.Proxy})
		for i, f := range c.Forward {
			if at, err := endpoint.ParseLocal(f.Listen); err == nil && at.Path == "" {
				listeners = append(listeners, [2]string{forwardKey(i), at.String()})
			}
		}
	}
	if c.Open != nil {
		listeners = append(listeners, [2]string{"open.listen", c.Open.ListenAddr})
	}
	for i, l := range listeners {
		for _, earlier := range listeners[:i] {
			address, isUDP := endpoint.UDP(l[1])
			other, otherIsUDP := endpoint.UDP(earlier[1])
			usesBoth := l[0] == "open.listen" || earlier[0] == "local_host" // for discovery and QUIC
			if (isUDP == otherIsUDP || usesBoth) && overlap(address, other) {
				return keyError(l[0], fmt.Errorf("%s: %s uses this port already", l[1], earlier[0]))
			}
		}
	}
	return nil
}

// overlap reports whether a program that listens at one address occupies the other.
func overlap(a, b string) bool {
	ipOf := func(host string) net.IP {
		if host == "localhost" {
			return net.IPv4(127, 0, 0, 1)
		}
		return net.ParseIP(cmp.Or(host, "::"))
	}
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	x, y := ipOf(hostA), ipOf(hostB)
	return errA == nil && errB == nil && portA == portB && portA != "0" &&
		(hostA == hostB || (x != nil && x.Equal(y)) || x.IsUnspecified() || y.IsUnspecified())
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
