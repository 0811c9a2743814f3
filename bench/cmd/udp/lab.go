//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"kith/internal/netlab"
)

// A lab has a near machine with the clients, and a far machine with the servers. They are the same machine unless
// addLink separates them. The lab runs in a sandbox, so its processes exit with this one.
//
//	client ── forward or socat ── link, or loopback ── expose or socat ── server
type lab struct {
	link     *netlab.Link
	onFar    string // the prefix of a command that runs on the far machine
	farHost  string
	lastPort int
}

func newLab(dir string) (*lab, error) {
	path := filepath.Dir(dir) + ":" + os.Getenv("PATH") + ":/usr/sbin"
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Setenv("PATH", path), os.Setenv("XDG_RUNTIME_DIR", dir)); err != nil {
		return nil, err
	}
	if err := netlab.Enter(dir); err != nil {
		return nil, err
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil { // with the process IDs of the sandbox
		return nil, fmt.Errorf("mount /proc: %w", err)
	}
	return &lab{farHost: "127.0.0.1", lastPort: 7000}, shell("ip link set lo up")
}

// addLink moves the far machine behind a link that has a delay, but no losses yet.
func (l *lab) addLink(congestionControl string) (err error) {
	l.link, err = netlab.AddFarMachine(*roundTrip)
	if err != nil {
		return err
	}
	l.onFar, l.farHost = "ip netns exec "+netlab.Far+" ", netlab.FarHost
	const end = "ip link set %s mtu 1500\n%sip route change %s dev %[1]s congctl %[4]s"
	return errors.Join(
		shell(end, "to-"+netlab.Far, "", netlab.FarHost, congestionControl),
		shell(l.onFar+end, "of-"+netlab.Far, l.onFar, netlab.NearHost, congestionControl))
}

// port returns an unused port. No other program shares the networks of the sandbox.
func (l *lab) port() int {
	l.lastPort++
	return l.lastPort
}

// startEcho runs the echo server on all addresses of the far machine, until its socket is closed.
func (l *lab) startEcho(port int) (conn *net.UDPConn, err error) {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // without an unlock, so that no other goroutine gets a thread in the far network
		if err := l.enterFar(); err != nil {
			done <- err
			return
		}
		var err error
		conn, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port})
		if err == nil {
			err = conn.SetReadBuffer(socketBuffer)
			go serveEcho(conn)
		}
		done <- err
	}()
	err = <-done
	return conn, err
}

func (l *lab) enterFar() error {
	if l.link == nil {
		return nil
	}
	network, err := os.Open("/run/netns/" + netlab.Far)
	if err != nil {
		return err
	}
	defer network.Close()
	return unix.Setns(int(network.Fd()), unix.CLONE_NEWNET)
}

// lastLogs returns the last lines that the programs of the lab have written.
func (l *lab) lastLogs() error {
	log, err := os.ReadFile("log")
	if err != nil {
		return err
	}
	lines := bytes.Split(bytes.TrimSpace(log), []byte("\n"))
	return fmt.Errorf("the programs have written:\n%s", bytes.Join(lines[max(0, len(lines)-10):], []byte("\n")))
}

func shell(format string, args ...any) error {
	script := fmt.Sprintf(format, args...)
	if _, err := netlab.Shell(script); err != nil {
		return fmt.Errorf("%s: %w", script, err)
	}
	return nil
}

// await repeats f until it succeeds, for at most 30 s.
func await(f func() error) error {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if err := f(); err == nil || time.Since(began) > 30*time.Second {
			return err
		}
	}
}

func awaitShell(format string, args ...any) error {
	return await(func() error { return shell(format, args...) })
}

// awaitSocket waits until a machine has a socket of the protocol tcp or udp that listens at the port.
func awaitSocket(machine, protocol string, port int) error {
	return awaitShell("%sss -Hln --%s sport = %d | grep -q .", machine, protocol, port)
}

// processes are programs that run in the background.
type processes []*exec.Cmd

func (p *processes) start(format string, args ...any) error {
	cmd := exec.Command("sh", "-c", "exec "+fmt.Sprintf(format, args...)+" >>log 2>&1")
	if err := cmd.Start(); err != nil {
		return err
	}
	*p = append(*p, cmd)
	return nil
}

func (p *processes) stop() {
	for _, cmd := range *p {
		_ = cmd.Process.Kill() // fails if the program has exited
		_ = cmd.Wait()         // reports the kill
	}
	*p = nil
}

// cpuTime returns the time of all threads, which includes the kernel's work in their system calls. Unlike
// /proc/PID/stat, these clocks count nanoseconds instead of ticks.
func (p *processes) cpuTime() (total time.Duration, err error) {
	for _, cmd := range *p {
		var t unix.Timespec
		clock := int32(^cmd.Process.Pid<<3 | 2) // as from clock_getcpuclockid(3)
		if err := unix.ClockGettime(clock, &t); err != nil {
			return 0, fmt.Errorf("read the CPU time of %v: %w", cmd, err)
		}
		total += time.Duration(t.Nano())
	}
	return total, nil
}
