package backend

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/internal/wiring"
)

// boundSocket returns a TCP socket that refuses connections until it listens.
func boundSocket(t *testing.T) (fd int, address string) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	noError(t, err)
	t.Cleanup(func() { syscall.Close(fd) })
	noError(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	name, err := syscall.Getsockname(fd)
	noError(t, err)
	bound := name.(*syscall.SockaddrInet4)
	return fd, (&net.TCPAddr{IP: bound.Addr[:], Port: bound.Port}).String()
}

func TestOrigin_SparesListener(t *testing.T) {
	for _, test := range []struct {
		name             string
		permanent, waits bool
	}{{waits: true}, {name: "web"}, {permanent: true}} {
		synctest.Test(t, func(t *testing.T) {
			n := clustertest.Start(t, nil, "host").Node("host")
			fd, address := boundSocket(t)
			x, err := Expose(n, admin.Exposed{Port: 80, Name: test.name, Address: address}, Info{Permanent: test.permanent})
			noError(t, err)
			defer x.Close()
			wiring.Of(n).Parts.Probe(t.Context())
			refusal := x.origin.state.Err()
			time.Sleep(9 * time.Second)
			if dialled := x.origin.state.Err() != refusal; dialled == test.waits {
				t.Errorf("%+v: dialled without a listener: %v", test, dialled)
			}
			if p := n.Problems(); len(p) != 1 || strings.Contains(p[0].Why, "next caller") != test.waits {
				t.Errorf("%+v: the problems are %+v", test, p)
			}

			noError(t, syscall.Listen(fd, 1))
			time.Sleep(RetryInterval)
			wantState(t, n, "with a listener", "up")
			c, _, err := syscall.Accept(fd)
			if err == nil {
				syscall.Close(c)
			}
			if (err == nil) != test.permanent {
				t.Errorf("%+v: Accept = %v, want a connection only for the key serve", test, err)
			}
		})
	}
}

func TestWatchProgram_Interpreter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.Start(t, nil, "host").Node("host")
		path := filepath.Join(t.TempDir(), "job")
		defer WatchProgram(t.Context(), n, cluster.Serve{Port: 81, Command: []string{path}})()
		for _, step := range []struct{ script, want string }{
			{"#!/bin/sh\n", ""},
			{"#!/removed/venv/bin/python -u\n", "port 81 is down"},
			{"#! /bin/sh -e\n", ""},
			{"#!/bin/sh\r\n", "port 81 is down"},
		} {
			noError(t, os.WriteFile(path, []byte(step.script), 0o700))
			wantProblem(t, n, 11*time.Second, step.want)
		}
	})
}

func TestOrigin_NoListenerSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "db", "web")
		db, web := c.Node("db"), c.Node("web")
		wantHealth := func(want cluster.PortHealth) {
			t.Helper()
			time.Sleep(45 * time.Second)
			for _, n := range []*cluster.Node{db, web} {
				m, _ := n.Member(db.ID().ID)
				if got := new(n.Status()).PortHealth(&m, 5432); got != want {
					t.Errorf("at %s, the port is %s, want %s", n.Name, got, want)
				}
			}
		}
		fd, address := boundSocket(t)
		x, err := Expose(db, admin.Exposed{Port: 5432, Name: "postgres", Address: address}, Info{Permanent: true})
		noError(t, err)
		defer x.Close()
		wantHealth(cluster.PortNoListener)
		wantProblem(t, db, 0, "no listener seen for port 5432 (postgres)")
		wantState(t, db, "without a connection", "untried")
		now := web.Status()
		if p := now.MemberProblems(); len(p) != 1 || p[0].Severity != cluster.Warning || p[0].Title != "db reports no listener seen for port 5432 (postgres)" {
			t.Errorf("the reports are %+v", p)
		}

		noError(t, syscall.Listen(fd, 1))
		wantHealth(cluster.PortUntried)
		if _, _, err := syscall.Accept(fd); err != syscall.EAGAIN {
			t.Errorf("Accept = %v, want no connection", err)
		}

		noError(t, syscall.Shutdown(fd, syscall.SHUT_RD)) // it no longer listens
		wantHealth(cluster.PortNoListener)
		x.origin.attempt(t.Context(), func() error { return nil }) // as through a rule of the firewall
		wantHealth(cluster.PortOK)
	})
}
