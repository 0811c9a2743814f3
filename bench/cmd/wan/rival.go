//go:build linux

package main

import (
	"net"
	"sync/atomic"
	"time"

	"kith/internal/netlab"
)

// besideCubic measures an upload beside a plain one to s, which passes the same link, begins first, and uses
// the default of the machines.
func besideCubic(link netlab.Conditions, span time.Duration) func(*lab) {
	return func(l *lab) {
		arrived := startCubicUpload()
		time.Sleep(warmUp)
		l.load(1)
		time.Sleep(warmUp)
		began, before := time.Now(), arrived.Load()
		l.rate(span)
		mbit := 8 * float64(arrived.Load()-before) / 1e6 / time.Since(began).Seconds()
		l.figures[figCubicShare] = 100 * mbit / link.Mbit
	}
}

// startCubicUpload returns the counter of the bytes that have arrived.
func startCubicUpload() *atomic.Int64 {
	var ln net.Listener
	must(on("s", func() (err error) {
		ln, err = net.Listen("tcp", net.JoinHostPort(addrS, servicePort))
		return err
	}))
	rival := &lab{service: ln.Addr().String()}
	go rival.serve(ln)
	rival.load(1)
	return &rival.received
}
