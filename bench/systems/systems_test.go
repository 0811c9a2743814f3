package systems

import (
	"bytes"
	"context"
	"testing"
	"time"

	"kith/bench/inner"
	"kith/bench/load"
)

// maxWait is the timeout of each step on a very busy machine.
const maxWait = 5 * time.Minute

// Each system transfers all messages that it supports, enough to need its flow control.
func TestSystems_Messages(t *testing.T) {
	id, err := load.NewIdentity(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, sys := range All() {
		t.Run(sys.Name(), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), maxWait)
			defer cancel()
			srv, err := sys.Serve(id)
			if err != nil {
				t.Fatal(err)
			}
			defer srv.Close()
			client, err := sys.Dial(ctx, id, srv.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			requests(t, ctx, client)
			if one, ok := client.(load.OneWayer); ok {
				oneWay(t, ctx, one, srv)
			}
			if v, ok := client.(load.Valuer); ok {
				before := srv.Delivered()
				if err := v.Value(ctx, 7, make([]byte, 1000)); err != nil || !reaches(srv, before+1) {
					t.Errorf("Value = %v, %d delivered", err, srv.Delivered()-before)
				}
			}
			if gram, ok := client.(load.Datagrammer); ok {
				datagrams(t, gram, srv)
			}
			if n := srv.Mangled(); n != 0 {
				t.Errorf("%d messages had another length", n)
			}
		})
	}
}

func requests(t *testing.T, ctx context.Context, client load.Client) {
	for _, n := range []int{64, 64 << 10, 1 << 20} {
		want := bytes.Repeat([]byte{1, 2, 3, 5}, n/4)
		got, err := client.Request(ctx, want)
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("Request of %d bytes = %d bytes, %v, want the payload", n, len(got), err)
		}
	}
	puller, ok := client.(load.Puller)
	for i := range load.BulkStreams {
		if !ok {
			break
		}
		if got, err := puller.Pull(ctx, i); err != nil || !bytes.Equal(got, bulk) {
			t.Errorf("Pull(%d) = %d bytes, %v, want the bulk data", i, len(got), err)
		}
	}
}

func oneWay(t *testing.T, ctx context.Context, client load.OneWayer, srv load.Server) {
	const n = 2000
	for range n {
		if err := client.OneWay(ctx, make([]byte, 1000)); err != nil {
			t.Fatalf("OneWay = %v", err)
		}
	}
	if err := client.Flush(); err != nil {
		t.Errorf("Flush = %v", err)
	}
	if !reaches(srv, n) {
		t.Errorf("%d of %d delivered", srv.Delivered(), n)
	}
}

// datagrams sends datagrams until one arrives, because some may be lost.
func datagrams(t *testing.T, client load.Datagrammer, srv load.Server) {
	before := srv.Delivered()
	arrived := waitUntil(func() bool {
		if err := client.Datagram(make([]byte, 1000)); err != nil {
			t.Fatalf("Datagram = %v", err)
		}
		return srv.Delivered() > before
	})
	if !arrived {
		t.Error("no datagram was delivered")
	}
}

func TestOpenSystem_WorkAndMesh(t *testing.T) {
	inside := make(map[string]bool)
	for _, p := range inner.Packages() {
		for name := range p.Cases {
			inside[name] = true
		}
	}
	for _, c := range load.OpenCases() {
		if c.Kind != load.Work || inside[c.Name()] {
			continue
		}
		op, err := openSystem{}.Work(c.Work)
		if err == nil {
			err = op()
		}
		if err != nil {
			t.Errorf("%s: %v", c.Work, err)
		}
	}
	mesh, err := openSystem{}.Mesh(4)
	if err != nil {
		t.Fatal(err)
	}
	defer mesh.Close()
	if err := mesh.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, s := range mesh.(openMesh) {
		// The dialled node registers the connection a little later.
		if !waitUntil(func() bool { return len(s.Peers()) == 3 }) {
			t.Errorf("node %d has %d peers, want 3", i, len(s.Peers()))
		}
	}
}

func reaches(srv load.Server, n int64) bool {
	return waitUntil(func() bool { return srv.Delivered() >= n })
}

func waitUntil(ok func() bool) bool {
	for limit := time.Now().Add(maxWait); time.Now().Before(limit); time.Sleep(time.Millisecond) {
		if ok() { // real sockets cannot notify the test
			return true
		}
	}
	return false
}

// Measure fails unless each subscriber receives each message once.
func TestSystems_Fanout(t *testing.T) {
	id, err := load.NewIdentity(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, sys := range []load.System{kithSystem{}, natsSystem{}, openSystem{}} {
		t.Run(sys.Name(), func(t *testing.T) {
			t.Parallel()
			v, err := load.Measure(t.Context(), sys, id, load.Case{Kind: load.Fanout, Size: 64, Burst: 8, Nodes: 3}, load.Span{})
			if err != nil || v[load.Rate] <= 0 {
				t.Errorf("Measure = %v, %v, want a rate", v, err)
			}
		})
	}
}
