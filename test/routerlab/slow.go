//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// slowLine creates two network interfaces in the network of this process, which are connected to each
// other. Packets need delay in each direction, and loss percent of them are lost. Not every kernel
// has netem.
func slowLine(a, b string, delay time.Duration, loss int) {
	one, two := newTap(a), newTap(b)
	go transfer(one, two, delay, loss)
	go transfer(two, one, delay, loss)
}

func transfer(from, to *os.File, delay time.Duration, loss int) {
	type packet struct {
		due  time.Time
		data []byte
	}
	queue := make(chan packet, 1000) // as netem; more are lost
	go func() {
		for p := range queue {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.data) // fails while the interface is down
		}
	}()
	buf := make([]byte, 1<<16)
	for {
		n, err := from.Read(buf)
		must(err)
		if rand.IntN(100) < loss {
			continue
		}
		select {
		case queue <- packet{time.Now().Add(delay), append([]byte(nil), buf[:n]...)}:
		default:
		}
	}
}

// newTap creates a network interface whose packets are read and written as a file.
func newTap(name string) *os.File {
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	must(err)
	request := struct { // ifreq of <linux/if.h>
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TAP | syscall.IFF_NO_PI}
	copy(request.name[:], name)
	_, _, e := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request)))
	if e != 0 {
		must(fmt.Errorf("%s: %w", name, os.NewSyscallError("TUNSETIFF", e)))
	}
	return os.NewFile(uintptr(fd), name)
}
