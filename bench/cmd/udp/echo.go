//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"kith/bench/load"
)

const (
	minSize = 16 // of iperf3; an echo needs 8 bytes for its time
	maxSize = 65507

	socketBuffer = 2 << 20 // of the client, the server and socat
)

// serveEcho returns each datagram to its sender, until the socket fails. The clients then count all as lost.
func serveEcho(conn *net.UDPConn) {
	for buf := make([]byte, maxSize); ; {
		n, from, err := conn.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		_, _ = conn.WriteToUDPAddrPort(buf[:n], from) // a failure is a lost datagram, which the client counts
	}
}

// A client sends to the echo server from one socket, because a socat relay serves only its first client.
type client struct {
	conn  *net.UDPConn
	epoch time.Time // each datagram begins with the time since then
}

func dial(addr string) (*client, error) {
	conn, err := net.Dial("udp4", addr)
	if err != nil {
		return nil, err
	}
	c := &client{conn.(*net.UDPConn), time.Now()}
	return c, c.conn.SetReadBuffer(socketBuffer)
}

// A schedule describes the datagrams that a client sends, whether replies arrive or not. A client that waited
// for them would hide the stalls of a tunnel. Above 1,000 a second, the timers of Go send them in small bursts.
type schedule struct {
	size      int
	perSecond int
	length    time.Duration
	patience  time.Duration // for the last reply
}

func (s schedule) count() int { return max(1, int(float64(s.perSecond)*s.length.Seconds())) }

// echoes are the result of a schedule.
type echoes struct {
	sent  int
	trips load.Histogram
}

func (e *echoes) percentLost() float64 { return 100 - 100*float64(e.trips.Count())/float64(e.sent) }

func (e *echoes) milliseconds(quantile float64) float64 {
	return e.trips.Quantile(quantile).Seconds() * 1000
}

// run fails if no echo returns, because its percentiles would then be 0.
func (c *client) run(s schedule) (*echoes, error) {
	began, e := time.Now(), &echoes{sent: s.count()}
	if err := c.conn.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}
	received := make(chan error)
	go func() { received <- c.receive(e, s.size, began) }()
	err := errors.Join(c.send(s, began), c.conn.SetReadDeadline(time.Now().Add(s.patience)), <-received)
	if err == nil && e.trips.Count() == 0 {
		err = fmt.Errorf("no echo has returned from %v", c.conn.RemoteAddr())
	}
	return e, err
}

func (c *client) send(s schedule, began time.Time) error {
	buf := make([]byte, s.size)
	for i := range s.count() {
		sleepUntil(began.Add(time.Duration(i) * time.Second / time.Duration(s.perSecond)))
		binary.BigEndian.PutUint64(buf, uint64(time.Since(c.epoch)))
		if _, err := c.conn.Write(buf); err != nil {
			return err
		}
	}
	return nil
}

// sleepUntil does not use Go's timers. They fire about once a millisecond, unless an echo wakes the process earlier, so
// a quick tunnel would get bursts and a slow one single datagrams.
func sleepUntil(t time.Time) {
	for time.Until(t) > 0 {
		rest := syscall.NsecToTimespec(int64(max(time.Until(t), 0)))
		_ = syscall.Nanosleep(&rest, nil) // only a signal makes it fail, and then the loop continues
	}
}

func (c *client) receive(e *echoes, size int, began time.Time) error {
	for buf := make([]byte, maxSize); e.trips.Count() < int64(e.sent); {
		n, err := c.conn.Read(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		} else if err != nil {
			return err
		}
		sent := c.epoch.Add(time.Duration(binary.BigEndian.Uint64(buf)))
		if sent.Before(began) {
			continue // a late reply to an earlier schedule
		}
		if n != size {
			return fmt.Errorf("an echo of %d bytes has returned with %d", size, n)
		}
		e.trips.Add(time.Since(sent))
	}
	return nil
}
