//go:build linux

package main

import (
	"errors"
	"fmt"
	"time"

	"kith/internal/netlab"
)

// The addresses within WireGuard.
const (
	innerNear = "198.19.0.1"
	innerFar  = "198.19.0.2"
)

// measureWireGuard fills the link with TCP in WireGuard, and measures the round trip of small datagrams beside it.
func measureWireGuard(l *lab) ([]figure, error) {
	if err := l.addLink("cubic"); err != nil {
		return nil, err
	}
	echo, listener := l.port(), l.port()
	if _, err := l.startEcho(echo); err != nil {
		return nil, err
	}
	if err := l.startWireGuard(listener); err != nil {
		return nil, err
	}
	t, err := l.startKith("kith", listener)
	if err != nil {
		return nil, err
	}
	l.link.Set(netlab.Conditions{Delay: *roundTrip / 2, Mbit: *mbit, Queue: 50 * time.Millisecond})
	name := fmt.Sprintf("WireGuard on a full link of %v Mbit/s: ", *mbit)
	rate := figure{Name: name + "TCP (Mbit/s)", PeerName: "direct", AtLeast: 0.9}
	delay := figure{Name: name + "median round trip (ms)", PeerName: "direct", Difference: true, AtMost: 25}
	if rate.Peer, delay.Peer, err = l.fillLink(fmt.Sprint(l.farHost, ":", listener), echo); err != nil {
		return nil, err
	}
	rate.Kith, delay.Kith, err = l.fillLink(fmt.Sprint("127.0.0.1:", t.port), echo)
	return []figure{rate, delay}, err
}

func (l *lab) startWireGuard(listener int) error {
	if err := shell("umask 077\nwg genkey >near.key\nwg genkey >far.key"); err != nil {
		return err
	}
	var running processes
	for _, end := range []struct {
		machine, name, addr, peer, peerAddr string
		port                                int
	}{{"", "near", innerNear, "far", innerFar, l.port()}, {l.onFar, "far", innerFar, "near", innerNear, listener}} {
		err := errors.Join(
			running.start("%swireguard-go -f %s", end.machine, end.name),
			awaitShell("%swg set %s private-key %[2]s.key listen-port %d peer $(wg pubkey <%s.key) allowed-ips %s",
				end.machine, end.name, end.port, end.peer, end.peerAddr),
			shell("%sip addr add %s dev %s\n%[1]sip link set %[3]s mtu %d up\n%[1]sip route add %[5]s dev %[3]s congctl cubic",
				end.machine, end.addr, end.name, *mtu, end.peerAddr))
		if err != nil {
			return err
		}
	}
	return nil
}

// fillLink sends WireGuard's packets to an endpoint. Both figures omit the slow start of TCP.
func (l *lab) fillLink(endpoint string, echo int) (mbit, milliseconds float64, err error) {
	// A late packet on the previous path would make WireGuard return to it, so the queues must be empty first.
	time.Sleep(*roundTrip + 500*time.Millisecond)
	if err := shell("wg set near peer $(wg pubkey <far.key) endpoint %s\nip tcp_metrics flush all", endpoint); err != nil {
		return 0, 0, err
	}
	c, err := warmUp(fmt.Sprint(innerFar, ":", echo), time.Second)
	if err != nil {
		return 0, 0, err
	}
	omitted, measured := seconds(2*time.Second), seconds(8*time.Second)
	var e *echoes
	done := make(chan error)
	go func() {
		time.Sleep(time.Duration(omitted) * time.Second)
		var err error
		e, err = c.run(schedule{minSize, 20, time.Duration(measured) * time.Second, time.Second})
		done <- err
	}()
	port := l.port()
	t, err := l.iperf(port, fmt.Sprintf("-c %s -p %d -O %d -t %d", innerFar, port, omitted, measured))
	if err = errors.Join(err, <-done); err != nil {
		return 0, 0, err
	}
	return t.mbit, e.milliseconds(0.5), shell("wg show near endpoints | grep -F %s", endpoint)
}
