//go:build linux

package main

import (
	"errors"
	"fmt"
	"time"

	"kith/bench/report"
	"kith/internal/netlab"
)

type benchCase struct {
	name    string
	measure func(*lab) ([]figure, error)
}

var cases = []benchCase{
	{"cpu", measureCPU},
	{"updates", measureUpdates},
	{"iperf3", measureIperf},
	{"wireguard", measureWireGuard},
	{"large/cubic", func(l *lab) ([]figure, error) { return measureLarge(l, "Cubic", "cubic") }},
	{"large/bbr", func(l *lab) ([]figure, error) { return measureLarge(l, "BBR", "bbr") }},
	{"large/quic", func(l *lab) ([]figure, error) { return measureLarge(l, overQUIC, "cubic") }},
}

// measureCPU compares the medians of three rounds on loopback, in which the systems alternate.
func measureCPU(l *lab) (figures []figure, err error) {
	kith, socat, err := l.startEchoTunnels()
	if err != nil {
		return nil, err
	}
	for _, rate := range []struct {
		perSecond int
		atMost    float64
	}{{20_000, 0.9}, {1000, 3}} {
		for _, size := range sizes {
			s := schedule{size, rate.perSecond, scaled(time.Second), 200 * time.Millisecond}
			var costs [2][]float64
			for range 3 {
				for i, t := range []echoTunnel{kith, socat} {
					cost, err := t.cost(s)
					if err != nil {
						return nil, err
					}
					costs[i] = append(costs[i], cost)
				}
			}
			f := figure{Name: fmt.Sprintf("%d B, %d a second: CPU time (µs)", size, rate.perSecond), PeerName: "socat", AtMost: rate.atMost}
			f.Kith, _ = report.Median(costs[0])
			f.Peer, _ = report.Median(costs[1])
			figures = append(figures, f)
		}
	}
	return figures, nil
}

// cost returns the CPU time of both ends in µs, for one datagram in one direction. Only complete echoes count, so
// a tunnel cannot gain by dropping datagrams.
func (t echoTunnel) cost(s schedule) (float64, error) {
	before, err := t.cpuTime()
	if err != nil {
		return 0, err
	}
	e, err := t.run(s)
	if err != nil {
		return 0, err
	}
	after, err := t.cpuTime()
	return (after - before).Seconds() * 1e6 / float64(2*e.trips.Count()), err
}

// measureUpdates sends what a game sends.
func measureUpdates(l *lab) ([]figure, error) {
	if err := l.addLink("cubic"); err != nil {
		return nil, err
	}
	kith, socat, err := l.runWithLoss(schedule{*small, 60, scaled(20 * time.Second), time.Second})
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%d B, 60 a second, lossy link: ", *small)
	return []figure{
		{Name: name + "99th percentile (ms)", Kith: kith.milliseconds(0.99), PeerName: "socat", Peer: socat.milliseconds(0.99), AtMost: 1.2},
		{Name: name + "lost (%)", Kith: kith.percentLost(), PeerName: "socat", Peer: socat.percentLost(), Difference: true},
	}, nil
}

// overQUIC is the session between two homes, on which the kernel's congestion control has no effect.
const overQUIC = "QUIC"

// measureLarge offers more large datagrams than congestion control allows on the lossy link. It has no target.
func measureLarge(l *lab, session, congestionControl string) ([]figure, error) {
	if err := l.addLink(congestionControl); err != nil {
		return nil, err
	}
	if session == overQUIC {
		const rejectTCP = "%snft 'add table t; add chain t out { type filter hook output priority 0; }; add rule t out tcp flags syn reject'"
		if err := errors.Join(shell(rejectTCP, ""), shell(rejectTCP, l.onFar)); err != nil {
			return nil, err
		}
	}
	s := schedule{*large, 1000, scaled(6 * time.Second), time.Second}
	kith, socat, err := l.runWithLoss(s)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%d B, 1000 a second, lossy link, %s: ", *large, session)
	rate := func(e *echoes) float64 { return float64(e.trips.Count()) / s.length.Seconds() }
	return []figure{
		{Name: name + "echoes a second", Kith: rate(kith), PeerName: "socat", Peer: rate(socat)},
		{Name: name + "median (ms)", Kith: kith.milliseconds(0.5), PeerName: "socat", Peer: socat.milliseconds(0.5)},
	}, nil
}

// runWithLoss runs both systems at the same time, so that a pause of the machine affects both. The link has no
// limit on its rate, so they do not compete for it.
func (l *lab) runWithLoss(s schedule) (kith, socat *echoes, err error) {
	first, second, err := l.startEchoTunnels()
	if err != nil {
		return nil, nil, err
	}
	l.link.Set(netlab.Conditions{Delay: *roundTrip / 2, Loss: *loss})
	done := make(chan error)
	go func() {
		var err error
		socat, err = second.run(s)
		done <- err
	}()
	kith, err = first.run(s)
	err = errors.Join(err, <-done)
	return kith, socat, err
}
