//go:build linux

package netlab

import "time"

// The network of [AddFarMachine].
const (
	Far      = "far"        // the name of the machine, for ip netns exec
	FarHost  = "198.18.0.2" // its address
	NearHost = "198.18.0.1" // the address of this process
)

// AddFarMachine connects the network of this process, which must be in a sandbox, to one other machine. The
// link delays IP packets, so the windows of TCP limit the throughput as on a real link; behind a TCP proxy they
// would not. It has no losses and no limit on the rate.
//
// The MTU is 9000, so this process forwards a sixth of the usual packets and is not the bottleneck. TCP uses
// Cubic, whatever the default of the host is.
func AddFarMachine(roundTrip time.Duration) (*Link, error) {
	link, err := NewLink(Far, 0, Conditions{Delay: roundTrip / 2})
	if err != nil {
		return nil, err
	}
	var s Script
	s.Add("ip netns add %s\nip link set of-%[1]s netns %[1]s", Far)
	end := func(ip, dev, own, other string) {
		s.Add("%s link set lo up", ip)
		s.Add("%s link set %s mtu 9000 txqueuelen 10000 up", ip, dev)
		s.Add("%s addr add %s/32 dev %s", ip, own, dev)
		s.Add("%s route add %s dev %s congctl cubic", ip, other, dev)
	}
	end("ip", "to-"+Far, NearHost, FarHost)
	end("ip -n "+Far, "of-"+Far, FarHost, NearHost)
	_, err = Shell(s.String())
	return link, err
}
