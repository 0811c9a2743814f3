package cluster_test

import (
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

// echoFor offers port 7 to the members with these names.
func echoFor(t *testing.T, n *cluster.Node, names ...string) net.Listener {
	t.Helper()
	ln, err := n.ListenDeferredFor(7, "echo", port.Rule{Names: names, Override: true})
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go echoBytes(c)
		}
	}()
	return ln
}

func echoBytes(c net.Conn) {
	defer c.Close()
	for b := make([]byte, 1); ; {
		if _, err := c.Read(b); err != nil {
			return
		}
		_, _ = c.Write(b) // the next Read fails too
	}
}

func echoAdmits(t *testing.T, c *clustertest.Cluster, when string, want ...string) {
	t.Helper()
	var got []string
	for _, name := range []string{"a", "b"} {
		conn, err := c.Node(name).Dial(t.Context(), "host:7")
		if err == nil {
			got = append(got, name)
			conn.Close()
		} else if !errors.Is(err, port.ErrNotAllowed) {
			t.Errorf("%s, Dial of %s = %v", when, name, err)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s, the port admits %q, want %q", when, got, want)
	}
}

func TestListenDeferredFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "host", "a", "b")
		host := c.Node("host")
		ln := echoFor(t, host)
		echoAdmits(t, c, "without names")
		ln.Close()

		host.SetAllow(7, []string{"b"})
		echoFor(t, host, "A*")
		echoAdmits(t, c, "with an earlier list", "a")
		if _, err := host.ListenDeferredFor(7, "", port.Rule{Names: []string{"*"}}); !errors.Is(err, port.ErrInUse) {
			t.Errorf("a second ListenDeferredFor = %v, want ErrInUse", err)
		}
		host.SetAllow(0, []string{"*"})
		echoAdmits(t, c, "after a failed call and a new default", "a")
		host.SetAllow(7, []string{"b"})
		echoAdmits(t, c, "after SetAllow", "b")
	})
}

func TestListenDeferredFor_BeforeStart(t *testing.T) {
	for want, later := range map[string][]string{"a": nil, "b": {"b"}} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, func(n *cluster.Node) {
				n.Allow = map[uint16][]string{7: {"*"}}
				echoFor(t, n, "a")
				if later != nil {
					n.SetAllow(7, later)
				}
			}, "host", "a", "b")
			echoAdmits(t, c, "after Start", want)
		})
	}
}

// A connection keeps the names of its listener, also when it resumes, whatever the next listener admits.
func TestListenDeferredFor_ConnectionOutlivesListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(n *cluster.Node) {
			n.Allow = map[uint16][]string{0: {}}
			n.ResumeTimeout = time.Hour
		}, "host", "a", "b")
		host := c.Node("host")
		ln := echoFor(t, host, "a")
		conn, err := c.Node("a").Dial(t.Context(), "host:7")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		echo := func() error {
			_, _ = conn.Write([]byte("x")) // Read reports the error too
			_, err := conn.Read(make([]byte, 1))
			return err
		}
		ln.Close()
		echoFor(t, host, "b")
		c.Network.Cut("a", "host")
		time.Sleep(30 * time.Second)
		c.Network.Heal()
		if err := echo(); err != nil || host.Stats().Ports.ResumedConns != 1 {
			t.Errorf("after an outage, the echo = %v with %d resumptions, want 1", err, host.Stats().Ports.ResumedConns)
		}
		echoAdmits(t, c, "with the second listener", "b")
		host.SetAllow(7, nil)
		if err := echo(); err == nil {
			t.Error("the connection continues after SetAllow has excluded its caller")
		}
	})
}
