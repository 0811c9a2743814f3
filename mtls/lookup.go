package mtls

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"kith/internal/dialrace"
	"kith/internal/operr"
)

// maxAddresses limits the addresses of a node that a dial tries. The error names the others.
const maxAddresses = 16

// lookUp converts "host:port" texts to addresses in the order in which to dial them, with an error
// for those that fail. limit applies to all names together, so that a silent name server leaves time
// for the known addresses.
func lookUp(ctx context.Context, hosts []string, limit time.Duration) ([]netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	hosts, skipped := splitAtLimit(hosts)
	found, errs := make([][]netip.AddrPort, len(hosts)), make([]error, len(hosts))
	var lookups sync.WaitGroup
	for i, h := range hosts {
		lookups.Go(func() { found[i], errs[i] = lookUpHost(ctx, h) })
	}
	lookups.Wait()
	addrs := slices.Concat(found...)
	if len(addrs) > 1 || slices.ContainsFunc(addrs, lacksZone) { // listing the interfaces takes time
		addrs = dialOrder(addrs, ownNetworks())
	}
	addrs, more := splitAtLimit(addrs)
	for _, a := range more {
		skipped = append(skipped, a.String())
	}
	failed := dialrace.Errors(slices.DeleteFunc(errs, func(err error) bool { return err == nil }))
	if len(skipped) > 0 {
		failed = append(failed, fmt.Errorf("mtls: more than %d addresses; not tried: %s", maxAddresses, strings.Join(skipped, ", ")))
	}
	if len(failed) == 0 {
		return addrs, nil
	}
	return addrs, failed
}

func splitAtLimit[T any](list []T) (first, rest []T) {
	n := min(len(list), maxAddresses)
	return list[:n:n], list[n:len(list):len(list)]
}

func lookUpHost(ctx context.Context, hostport string) ([]netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(hostport)
	if err != nil {
		return nil, fmt.Errorf("mtls: look up %s: %w", hostport, err)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("mtls: look up %s: port %q is not a number from 0 to 65535", hostport, portText)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), uint16(port))}, nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsTimeout {
		err = operr.New("the name server does not answer", err)
	}
	if err != nil {
		return nil, fmt.Errorf("mtls: look up %s: %w", hostport, err)
	}
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	return addrs, nil
}

// dialOrder returns first the addresses on the networks of this machine, because they are the
// nearest, then the others, each with the address families in turn. IPv6 link-local addresses
// without a zone, for example from a node's record, come last: the zone is a guess.
func dialOrder(addrs []netip.AddrPort, own networks) []netip.AddrPort {
	var near, far, guesses []netip.AddrPort
	for _, a := range addrs {
		switch {
		case lacksZone(a):
			guesses = append(guesses, withZones(a)...)
		case own.contain(a.Addr()):
			near = append(near, a)
		default:
			far = append(far, a)
		}
	}
	return slices.Concat(alternate(near), alternate(far), guesses)
}

// alternate orders addresses so that IPv6 and IPv4 take turns (RFC 8305, section 4), because often
// all addresses of one family do not work. The first one remains the first.
func alternate(addrs []netip.AddrPort) []netip.AddrPort {
	var families [2][]netip.AddrPort
	for _, a := range addrs {
		family := 0
		if a.Addr().Is4() != addrs[0].Addr().Is4() {
			family = 1
		}
		families[family] = append(families[family], a)
	}
	mixed := make([]netip.AddrPort, 0, len(addrs))
	for i := range addrs {
		for _, f := range families {
			if i < len(f) {
				mixed = append(mixed, f[i])
			}
		}
	}
	return mixed
}

func lacksZone(a netip.AddrPort) bool {
	ip := a.Addr()
	return ip.Is6() && ip.IsLinkLocalUnicast() && ip.Zone() == ""
}

// withZones returns a link-local address with the zone of each interface that has one itself.
func withZones(a netip.AddrPort) (zoned []netip.AddrPort) {
	interfaces, _ := net.Interfaces() // none if the system does not list them
	for _, i := range interfaces {
		addrs, _ := i.Addrs()
		if i.Flags&net.FlagLoopback == 0 && slices.ContainsFunc(prefixes(addrs), func(p netip.Prefix) bool { return p.Contains(a.Addr()) }) {
			zoned = append(zoned, netip.AddrPortFrom(a.Addr().WithZone(i.Name), a.Port()))
		}
	}
	return zoned
}

// networks are those of this machine's interfaces, with loopback.
type networks []netip.Prefix

func ownNetworks() networks {
	addrs, _ := net.InterfaceAddrs() // none if the system does not list them
	return append(prefixes(addrs), loopback...)
}

var loopback = networks{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

func prefixes(addrs []net.Addr) (list networks) {
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			list = append(list, p.Masked())
		}
	}
	return list
}

// contain reports whether one of the networks has all the addresses. No router is then between them.
func (n networks) contain(ips ...netip.Addr) bool {
	return slices.ContainsFunc(n, func(p netip.Prefix) bool {
		for _, ip := range ips {
			if !p.Contains(ip.WithZone("")) {
				return false
			}
		}
		return true
	})
}
