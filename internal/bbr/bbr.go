// Package bbr replaces Cubic, the usual congestion control of TCP, by BBR.
//
// All traffic of a session shares one congestion window. Cubic cuts it for each lost packet, whereas BBR follows the
// measured rate of the path. For the same reason, BBR leaves little of a full link to transfers with Cubic, so nodes
// use it only on request. bench/RESULTS.md has both effects.
package bbr

import "errors"

// Name is the kernel's name for BBR.
const Name = "bbr"

// The reasons why a socket cannot use BBR.
var (
	ErrNotLoaded  = errors.New("the kernel has not loaded the module tcp_bbr")
	ErrNotAllowed = errors.New("net.ipv4.tcp_allowed_congestion_control lacks bbr, or the route locks another algorithm")
	ErrNotLinux   = errors.New("only Linux lets a program choose BBR")
)
