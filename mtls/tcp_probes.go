package mtls

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"kith/internal/congestion"
	"kith/internal/dialrace"
)

// An overdue handshake sends nothing while it waits, so a busy peer looks like one that has restarted, or like a router
// that has forgotten the connection. TCP keepalives tell them apart: the kernel of a busy peer answers them, and the
// others reset the connection. Without them, the next dial of a seed would wait for up to 30 s.

// With overdueProbeEvery, a handshake costs 0.2 kbit/s in each direction. Lost probes end none before its overtime does.
const overdueProbeEvery = 2 * time.Second

var (
	overdueProbes = net.KeepAliveConfig{
		Enable: true, Idle: overdueProbeEvery, Interval: overdueProbeEvery, Count: int(congestion.Overtime / overdueProbeEvery),
	}
	usualProbes = net.KeepAliveConfig{Enable: true, Idle: dialrace.MaxQuiet}
)

// probeWhenOverdue probes a TCP connection from the usual deadline of its handshake until stop is called.
func probeWhenOverdue(conn net.Conn, log *slog.Logger) (stop func()) {
	tcp, ok := conn.(interface {
		SetKeepAliveConfig(net.KeepAliveConfig) error
	})
	if !ok {
		return func() {}
	}
	set := func(probes net.KeepAliveConfig) {
		if err := tcp.SetKeepAliveConfig(probes); err != nil {
			log.Debug("cannot change the TCP keepalives", "addr", conn.RemoteAddr(), "err", err)
		}
	}
	begin := sync.OnceFunc(func() { set(overdueProbes) })
	timer := time.AfterFunc(defaultHandshake, begin)
	return sync.OnceFunc(func() {
		if !timer.Stop() {
			begin() // so that the timer's call cannot come last
			set(usualProbes)
		}
	})
}

// expireIfMoved ends an overdue handshake of a dial as at its limit, if the machine sends from another address by then.
// On another network, its keepalives get neither an answer nor a reset.
func (t *Transport) expireIfMoved(c *tcpCarrier) (stop func()) {
	remote := addrPort(c.RemoteAddr())
	if !c.dialled || !remote.IsValid() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	before := t.Source(ctx, remote) // not the local address, which belongs to another route if there is a proxy
	var look func()
	look = func() {
		if ctx.Err() != nil {
			return
		}
		if source := t.Source(ctx, remote); source.IsValid() && source != before {
			_ = c.raw.SetDeadline(time.Now()) // fails only if it is closed
		}
		time.AfterFunc(overdueProbeEvery, look) // also after a move, because the next step sets its own deadline
	}
	first := time.AfterFunc(defaultHandshake, look)
	return func() {
		first.Stop()
		cancel()
	}
}
