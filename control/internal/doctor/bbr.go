package doctor

import (
	"kith/control/internal/admin"
	"kith/internal/bbr"
)

// BBR examines whether the key bbr has its effect in this process.
func BBR() admin.Check { return checkBBR(bbr.Try()) }

func checkBBR(algorithm string, err error) admin.Check {
	const name = "bbr"
	switch {
	case err == bbr.ErrNotLoaded:
		return failed(name, err.Error(), "modprobe tcp_bbr, and put tcp_bbr into /etc/modules-load.d/kith.conf; for a container, on its host")
	case err == bbr.ErrNotAllowed:
		return failed(name, err.Error(), "add bbr to the list that sysctl net.ipv4.tcp_allowed_congestion_control shows; for a container, on its host")
	case err != nil:
		return failed(name, err.Error(), "remove the key bbr")
	case algorithm != bbr.Name:
		return ok(name, "sessions over TCP keep "+algorithm+", the default of this machine; BBR replaces only Cubic")
	}
	return ok(name, "new sessions over TCP use BBR")
}
