//go:build !linux

package sockets

import (
	"errors"
	"net/netip"
)

// Find works only on Linux.
func Find(_, _ netip.AddrPort) (Socket, error) { return Socket{}, errors.ErrUnsupported }
