package members

import (
	"bytes"
	"io"
	"log"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// A hashicorp is a cluster of memberlist with its defaults for local networks and encryption.
type hashicorp struct {
	t       *testing.T
	network *network
	nodes   map[string]*listed
}

func newMemberlist(t *testing.T) cluster {
	return &hashicorp{t, newNetwork(*seed, float64(which.Loss)/100), map[string]*listed{}}
}

// A listed is a node with the members that it has reported as alive.
type listed struct {
	list     *memberlist.Memberlist
	endpoint *endpoint
	joins    sync.WaitGroup

	mu    sync.Mutex
	alive map[string]bool
}

func (l *listed) NotifyJoin(n *memberlist.Node)  { l.note(n, true) }
func (l *listed) NotifyLeave(n *memberlist.Node) { l.note(n, false) }
func (l *listed) NotifyUpdate(*memberlist.Node)  {}

func (l *listed) note(n *memberlist.Node, alive bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if alive {
		l.alive[n.Name] = true
	} else {
		delete(l.alive, n.Name)
	}
}

func (h *hashicorp) start(name string) {
	l := &listed{endpoint: h.network.endpoint(name), alive: map[string]bool{}}
	cfg := memberlist.DefaultLANConfig()
	cfg.Name, cfg.Transport, cfg.Events = name, l.endpoint, l
	cfg.SecretKey = bytes.Repeat([]byte{7}, 32)
	cfg.Logger = log.New(io.Discard, "", 0)
	cfg.LogOutput = nil
	list, err := memberlist.Create(cfg)
	if err != nil {
		h.t.Fatal(err)
	}
	l.list = list
	h.nodes[name] = l
	if name == "n0" {
		return
	}
	seed := h.nodes["n0"].endpoint.addr.String()
	l.joins.Go(func() {
		for range 60 { // like a program that retries until it has joined
			if _, err := list.Join([]string{seed}); err == nil {
				return
			}
		}
	})
}

func (h *hashicorp) crash(name string) { h.nodes[name].endpoint.disconnect() }

func (h *hashicorp) lists(at, name string) bool {
	l := h.nodes[at]
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.alive[name]
}

func (h *hashicorp) count(at string) int {
	l := h.nodes[at]
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.alive)
}

func (h *hashicorp) sent() uint64 { return h.network.sent.Load() }

func (h *hashicorp) close() {
	for _, l := range h.nodes {
		l.joins.Wait()
		l.list.Shutdown()
		l.endpoint.disconnect()
	}
	time.Sleep(time.Minute) // pending operations time out
	for _, l := range h.nodes {
		for len(l.endpoint.streams) > 0 {
			(<-l.endpoint.streams).Close()
		}
	}
}
