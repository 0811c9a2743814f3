package selfaddr

import (
	"net/netip"

	"kith/node"
)

// SiteOf returns the usual range of an office or a cloud network, whose subnets can dial each other.
func SiteOf(ip netip.Addr) netip.Prefix {
	switch {
	case ip.Is6():
		return netip.PrefixFrom(ip, 48).Masked()
	case ip.IsPrivate():
		return netip.PrefixFrom(ip, 16).Masked()
	}
	return LocalNetwork(ip)
}

// CrossesInternet reports whether a connection leads to a public address of another site.
func CrossesInternet(local, remote netip.Addr) bool {
	return node.Public(remote) && SiteOf(local) != SiteOf(remote)
}

// LocalNetwork returns the network of the usual size around an address.
func LocalNetwork(a netip.Addr) netip.Prefix {
	bits := 24
	if a.Is6() {
		bits = 64
	}
	p, _ := a.Prefix(bits) // fails only for a wrong number of bits
	return p
}

// sameNetwork reports whether two addresses are in the same network of the usual size, or both on this
// machine.
func sameNetwork(a, b netip.Addr) bool {
	return LocalNetwork(a) == LocalNetwork(b) || (a.IsLoopback() && b.IsLoopback())
}

// Plain returns the address without a zone, and an IPv4 address as such.
func Plain(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

// Dialable reports whether a is the address of one machine.
func Dialable(a netip.Addr) bool { return a.IsValid() && !a.IsUnspecified() && !a.IsMulticast() }
