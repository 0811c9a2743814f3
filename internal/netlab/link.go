//go:build linux

package netlab

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// A Link is a cable with a delay, a rate and losses. This process forwards its packets until it exits,
// because not every kernel has netem.
type Link struct {
	conditions atomic.Pointer[Conditions]
}

// Conditions apply to each direction of a Link.
type Conditions struct {
	Delay time.Duration
	Loss  float64       // percent of the packets
	Mbit  float64       // per second; 0 means no limit
	Queue time.Duration // a packet that would wait longer for its turn is dropped
}

// NewLink creates the link for the machine or router with that name; see [Script.Cable]. The seed
// determines which packets are lost.
func NewLink(name string, seed uint64, c Conditions) (*Link, error) {
	outer, err := newTap("to-" + name)
	if err != nil {
		return nil, err
	}
	inner, err := newTap("of-" + name)
	if err != nil {
		outer.Close()
		return nil, err
	}
	l := new(Link)
	l.Set(c)
	go l.transfer(outer, inner, rand.NewPCG(seed, 0))
	go l.transfer(inner, outer, rand.NewPCG(seed, 1))
	return l, nil
}

// Set changes the conditions for later packets.
func (l *Link) Set(c Conditions) { l.conditions.Store(&c) }

func (l *Link) transfer(from, to *os.File, random rand.Source) {
	type packet struct {
		due  time.Time
		data []byte
	}
	inFlight := make(chan packet, 1<<14) // a second of 200 Mbit/s
	go func() {
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.data) // fails while the interface is down
		}
	}()
	way := direction{random: rand.New(random)}
	for buf := make([]byte, 1<<16); ; {
		n, err := from.Read(buf)
		if err != nil {
			panic(err) // the interface has been deleted, and the network is not what its program expects
		}
		if due, ok := way.send(n, time.Now(), l.conditions.Load()); ok {
			inFlight <- packet{due, append([]byte(nil), buf[:n]...)}
		}
	}
}

// A direction decides about the packets in one direction of a Link. Callers pass the current time.
type direction struct {
	random *rand.Rand
	busy   time.Time // until the queue is empty
}

// send returns when a packet of n bytes arrives, or false if it is lost.
func (d *direction) send(n int, now time.Time, c *Conditions) (due time.Time, ok bool) {
	wait := max(d.busy.Sub(now), 0)
	if wait > c.Queue {
		return due, false
	}
	if c.Mbit > 0 {
		wait += time.Duration(float64(8*n) / c.Mbit * float64(time.Microsecond))
	}
	d.busy = now.Add(wait)
	return d.busy.Add(c.Delay), 100*d.random.Float64() >= c.Loss
}

// newTap creates a network interface whose packets are read and written as a file.
func newTap(name string) (*os.File, error) {
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("netlab: open /dev/net/tun: %w", err)
	}
	request := struct { // ifreq of <linux/if.h>
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TAP | syscall.IFF_NO_PI}
	copy(request.name[:], name)
	_, _, e := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request)))
	if e != 0 {
		syscall.Close(fd)
		return nil, fmt.Errorf("netlab: create the interface %s: %w", name, e)
	}
	return os.NewFile(uintptr(fd), name), nil
}
