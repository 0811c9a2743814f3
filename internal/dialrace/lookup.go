package dialrace

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"kith/internal/operr"
)

// MaxAddresses limits the addresses that one race tries.
const MaxAddresses = 16

// LookUp returns the addresses of "host:port", where the host is a name or an IP address.
func LookUp(ctx context.Context, hostport string) ([]netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(hostport)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("port %q is not a number from 0 to 65535", portText)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), uint16(port))}, nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsTimeout {
		return nil, operr.New("the name server does not answer", err)
	} else if err != nil {
		return nil, err
	}
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	return addrs, nil
}

// Alternate orders addresses so that IPv6 and IPv4 take turns (RFC 8305, section 4), because often
// all addresses of one family do not work. The first one remains the first.
func Alternate(addrs []netip.AddrPort) []netip.AddrPort {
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
