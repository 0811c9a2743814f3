package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/proctest"
	"kith/internal/tier"
	"kith/node"
	"kith/port"
)

const portEchoCommand = 8080 // of the members, served by cat

// A restartCluster has five processes that serve a port, and two members that call them: one in
// this process, and one for the command.
type restartCluster struct {
	members     []*member
	local       *cluster.Node
	commandNode *member
	retried     atomic.Int64 // requests that succeeded on the second attempt
	mu          sync.Mutex
	lost        []string // errors of requests that failed twice
}

func newRestartCluster(t *testing.T) *restartCluster {
	t.Helper()
	names := []string{"a", "b", "c", "d", "e"}
	w := newTestCluster(t, nil, newCA(t, append(names, "local", "caller")...))
	f := new(restartCluster)
	more := map[string]any{"serve": []any{map[string]any{"port": portEchoCommand, "name": "cat", "mode": "request", "command": []string{"cat"}}}}
	for _, name := range names {
		more["local_host"] = proctest.Address(t)
		f.members = append(f.members, w.startMember(name, more, f.members...))
	}
	delete(more, "local_host")
	var addrs []string
	for _, m := range f.members {
		addrs = append(addrs, m.addr)
	}
	for _, m := range f.members { // later starts use the same address and all seeds
		w.writeConfig(m.name, m.addr, addrs, more)
	}
	// A call waits this long for a restarted process.
	f.commandNode = w.startMember("caller", map[string]any{"connect_timeout": maxWait.Milliseconds()}, f.members...)
	f.local = soakConfig{Dir: w.dir, Name: "local", Listen: "127.0.0.1:0", Seeds: addrs}.node(new(logBuffer))
	f.local.DialTimeout = maxWait
	if err := f.local.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.local.Close() })
	eventually(t, maxWait, "all members are alive", func() bool { return len(f.serving()) == len(names) })
	f.commandNode.waitState("alive", names...)
	return f
}

func (f *restartCluster) serving() (ids []node.ID) {
	for _, m := range f.local.Members() {
		if m.State == gossip.Alive && slices.ContainsFunc(m.Ports, func(p gossip.Port) bool { return p.Number == portEchoCommand }) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// A caller sends a request to the i-th member.
type caller func(i int, data string) (reply string, err error)

// connecting opens a client for each request.
func (f *restartCluster) connecting(i int, data string) (string, error) {
	ids := f.serving()
	c, err := f.local.Connect(context.Background(), node.Ref{ID: ids[i%len(ids)]}, portEchoCommand)
	if err != nil {
		return "", err
	}
	defer c.Close()
	reply, err := c.Request(context.Background(), []byte(data))
	return string(reply), err
}

// holding returns a caller that keeps a client for each member.
func (f *restartCluster) holding(t *testing.T) caller {
	held := make([]*port.Client, len(f.members))
	for i, m := range f.members {
		id, err := node.ParseID(m.id)
		if err != nil {
			t.Fatal(err)
		}
		if held[i], err = f.local.Connect(t.Context(), node.Ref{ID: id}, portEchoCommand); err != nil {
			t.Fatal(err)
		}
	}
	return func(i int, data string) (string, error) {
		reply, err := held[i%len(held)].Request(context.Background(), []byte(data))
		return string(reply), err
	}
}

func (f *restartCluster) commanding(i int, data string) (string, error) {
	r := f.commandNode.run("call", f.members[i%len(f.members)].name, fmt.Sprint(portEchoCommand), data, "--timeout", maxWait.String())
	if r.code != 0 {
		return "", errors.New(r.err)
	}
	return r.out, nil
}

// sendRequests sends requests to one member after another until ctx is cancelled. It repeats a failed
// request once, with the member that is step places further.
func (f *restartCluster) sendRequests(ctx context.Context, name string, step int, call caller, answered *atomic.Int64) {
	for i := 0; ctx.Err() == nil; i++ {
		data := fmt.Sprintf("request %d of %s", i, name)
		reply, first := call(i, data)
		if first != nil {
			var second error
			if reply, second = call(i+step, data); second == nil {
				f.retried.Add(1)
			} else {
				reply = fmt.Sprintf("%v; then %v", first, second)
			}
		}
		if reply != data {
			f.mu.Lock()
			f.lost = append(f.lost, data+": "+reply)
			f.mu.Unlock()
		}
		answered.Add(1)
		if !long() {
			sleep(ctx, 20*time.Millisecond) // leave CPU time to the other tests
		}
	}
}

// Rule: if five processes under load are restarted one after another, callers that retry once lose
// no request, whether they retry with the same process or with another one.
func TestRestart_Rolling(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for how, stop := range map[string]func(m *member){
		"terminated": func(m *member) {
			m.signal(syscall.SIGTERM)
			if code := m.exit(); code != 0 {
				t.Errorf("%s exited with %d, want 0\n%s", m.name, code, m.log.tail())
			}
		},
		"killed": func(m *member) { m.kill() },
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			newRestartCluster(t).restartAll(t, stop)
		})
	}
}

func (f *restartCluster) restartAll(t *testing.T, stop func(m *member)) {
	ctx, end := context.WithCancel(t.Context())
	defer end()
	var all sync.WaitGroup
	var counts []*atomic.Int64
	for name, call := range map[string]caller{"connecting": f.connecting, "holding": f.holding(t), "commanding": f.commanding} {
		for step := range 2 {
			n := new(atomic.Int64)
			counts = append(counts, n)
			all.Go(func() { f.sendRequests(ctx, fmt.Sprintf("%s, step %d", name, step), step, call, n) })
		}
	}
	for _, m := range f.members {
		// Wait until the failed requests have been repeated.
		for _, n := range counts {
			before := n.Load()
			eventually(t, maxWait, "requests are answered", func() bool { return n.Load() >= before+2 })
		}
		stop(m)
		m.start()
	}
	end()
	all.Wait()
	sum := int64(0)
	for _, n := range counts {
		sum += n.Load()
	}
	t.Logf("%d requests answered, %d on the second attempt", sum, f.retried.Load())
	for _, l := range f.lost {
		t.Errorf("lost: %s", l)
	}
}
