//go:build !linux

package proxy

import (
	"net"
	"net/netip"
)

var errOwner = ErrNoOwner

func socketOwner(_, _ netip.AddrPort) (uint32, error) { return 0, errOwner }

func stillConnected(net.Conn) error { return errOwner }
