// Package nat maps ports on the router in front of this machine, so that nodes on the internet can
// connect to it.
//
//	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":30303", Protocols: protocols}
//	srv.NAT = nat.Any()
//	if err := srv.Start(); err != nil {
//		return err
//	}
//	defer srv.Close()
//
// Set the field NAT of a cluster.Node or p2p.Server to the result of [Any], which uses PCP, NAT-PMP
// or UPnP, whichever the router answers first. Use [Fixed] if the router already forwards the ports,
// and [Parse] for a text from a configuration.
//
// Packets do not leave the local network: they go to port 5351 of the router, to the multicast
// address 239.255.255.250:1900, and by HTTP to the devices that respond there. A mapping lasts four
// minutes, is renewed every two and removed at the end, so even after a crash it soon expires, unless
// the router supports only permanent ones.
//
// A machine that pretends to be the router can refuse to open the port, make the node announce a false
// address, and make it fetch a UPnP description from a private address. It cannot make the node connect
// to anything outside the local network.
package nat

// The files in reading order:
//
//	mapper.go   Mapper: finds a router and keeps mappings
//	pcp.go      the Port Control Protocol
//	natpmp.go   NAT-PMP, the predecessor of PCP
//	gateway.go  finds the default gateway, and exchanges UDP packets with it
//	upnp.go     UPnP: searches and mappings
//	soap.go     UPnP: descriptions and requests
