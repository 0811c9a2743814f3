package backend

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/port"
)

// exposeTo offers a directory at port 21 of the node "host".
func exposeTo(t *testing.T, c *clustertest.Cluster, names ...string) (stop func()) {
	t.Helper()
	b := New(c.Node("host"), nil, Info{})
	t.Cleanup(b.Close)
	_, stop, err := b.Expose(admin.Exposed{Port: 21, Folder: t.TempDir(), Allow: names})
	if err != nil {
		t.Fatal(err)
	}
	return stop
}

func wantAdmitted(t *testing.T, c *clustertest.Cluster, when string, want ...string) {
	t.Helper()
	var got []string
	for _, name := range []string{"a", "b"} {
		conn, err := c.Node(name).Dial(t.Context(), "host:21")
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

// The port is free before the handlers of a command have returned, so the next command can have it by then.
func TestExpose_EarlierCommandStopsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "host", "a", "b")
		stopFirst := exposeTo(t, c, "a")
		c.Node("host").Unhandle(21)
		defer exposeTo(t, c, "a")()
		stopFirst()
		wantAdmitted(t, c, "after the first command has stopped", "a")
	})
}

func TestExpose_KeepsListsOfNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(n *cluster.Node) { n.Allow = map[uint16][]string{0: {"b"}} }, "host", "a", "b")
		stop := exposeTo(t, c, "a")
		wantAdmitted(t, c, "with --to", "a")
		stop()

		c.Node("host").SetAllow(0, nil)
		stop = exposeTo(t, c)
		wantAdmitted(t, c, "after a change of the default list")
		stop()

		c.Node("host").SetAllow(21, []string{"a"})
		exposeTo(t, c, "*")()
		defer exposeTo(t, c)()
		wantAdmitted(t, c, "after SetAllow and a command with --to", "a")
	})
}
