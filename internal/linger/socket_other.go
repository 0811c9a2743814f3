//go:build !linux

package linger

import "net"

// acknowledged returns false, so the session waits until the peer closes, which normally takes a round trip.
func acknowledged(net.Conn) bool { return false }

// Stalled returns false, because a dead connection looks like a slow reader without the counters of TCP.
func Stalled(net.Conn) bool { return false }

// Unacknowledged does not know the number of written bytes that the peer has not acknowledged yet.
func Unacknowledged(net.Conn) (bytes int, known bool) { return 0, false }
