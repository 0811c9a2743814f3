//go:build linux

package main

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"kith/internal/netlab"
)

// A lab measures one case of one system. The laptop a uses a service on b, and s is a public member,
// lighthouse or relay:
//
//	a ── router ── emulated link ── Internet ─┬─ router, if the system has one ── b
//	                                          └─ s
type lab struct {
	system     string
	listener   net.Listener // of the service
	link       *netlab.Link // nil for a plain cable
	service    string       // the address at which a reaches the service
	received   atomic.Int64 // bytes of uploads that have arrived there
	congestion string       // the script that sets the algorithm of the case on all routes
	figures    map[string]float64
}

const (
	addrB       = "198.18.0.2"
	addrS       = "198.18.0.3"
	servicePort = "9000"
	proxyPort   = "1080"
)

// newLab returns when the service answers through the tunnel. Losses begin only then.
func newLab(c benchCase, sys system, seed uint64) *lab {
	l := &lab{system: sys.name, figures: make(map[string]float64)}
	if c.link != (netlab.Conditions{}) {
		var err error
		l.link, err = netlab.NewLink("ra", seed, netlab.Conditions{Delay: c.link.Delay})
		must(err)
		defer l.link.Set(c.link)
	}
	must(os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin"))
	must(unix.Mount("proc", "/proc", "proc", 0, "")) // with only the processes of this case
	l.buildNetwork(sys)
	l.listen()
	go l.serve(l.listener)
	l.congestion = "\ncongestion " + c.congestion() + "\n"
	shell(functions + l.congestion + sys.start + l.congestion)
	l.service = net.JoinHostPort(sys.host, servicePort)
	for began := time.Now(); ; time.Sleep(100 * ms) {
		_, err := l.request(1)
		if err == nil {
			return l
		} else if time.Since(began) > patience {
			must(err)
		}
	}
}

func (l *lab) listen() {
	must(on("b", func() (err error) {
		l.listener, err = net.Listen("tcp", ":"+servicePort)
		return err
	}))
}

func (l *lab) buildNetwork(sys system) {
	var s netlab.Script
	s.Add(netlab.Internet)
	machine := func(name, public, lan, nat string, link *netlab.Link) {
		if nat == "" {
			s.Cable("", name, "eth0", 0, nil)
			s.Address(name, "eth0", public+"/16", "198.18.0.254")
			return
		}
		s.Router(netlab.Router{Name: "r" + name, Public: public, LAN: lan, NAT: "oifname wan " + nat, Stray: "drop", Link: link})
		s.Cable("r"+name, name, "eth0", 0, nil)
		s.Address(name, "eth0", lan+".2/24", lan+".1")
	}
	machine("a", "198.18.0.1", "192.168.1", sys.natA, l.link)
	machine("b", addrB, "192.168.2", sys.natB, nil)
	machine("s", addrS, "", "", nil)
	shell(s.String())
}

// move gives the laptop and its router other addresses, as if it had joined another network.
func (l *lab) move() {
	var s netlab.Script
	s.Add("ip -n a addr flush dev eth0\nip -n ra addr flush dev wan\nip -n ra addr add 192.168.9.1/24 dev lan")
	s.Address("ra", "wan", "198.18.0.9/16", "198.18.0.254")
	s.Address("a", "eth0", "192.168.9.2/24", "192.168.9.1")
	shell(functions + s.String() + l.congestion)
}

// on calls f in the network of a machine. Sockets stay in the network in which they were created.
func on(machine string, f func() error) error {
	network, err := os.Open("/run/netns/" + machine)
	if err != nil {
		return err
	}
	defer network.Close()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // without an unlock, so that no other goroutine gets this thread
		err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}

// must exits the process of a case that cannot be measured. The process outside prints the error.
func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func shell(script string) {
	_, err := netlab.Shell(script)
	must(err)
}
