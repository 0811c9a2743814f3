package interop

import (
	"bufio"
	"encoding/hex"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/p2p/enode"

	"kith/interop/scout"
)

// A scoutNode is a discovery node in its own process.
type scoutNode struct {
	t    *testing.T
	kind kind
	cmd  *exec.Cmd
	in   *json.Encoder
	out  *bufio.Scanner
	self *enode.Node
	key  string
	stop func()
}

func startScout(t *testing.T, k kind, boot ...*scoutNode) *scoutNode {
	t.Helper()
	key := hex.EncodeToString(crypto.FromECDSA(newKey(t)))
	return startScoutWithKey(t, k, key, "127.0.0.1:0", boot...)
}

func startScoutWithKey(t *testing.T, k kind, key, listen string, boot ...*scoutNode) *scoutNode {
	t.Helper()
	var known []string
	for _, b := range boot {
		known = append(known, b.self.String())
	}
	f := &scoutNode{t: t, kind: k, key: key}
	f.cmd = k.command(t, "scout", "--key", key, "--listen", listen, "--boot", strings.Join(known, ","))
	f.cmd.Stderr = os.Stderr
	in, err := f.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := f.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := f.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	f.in, f.out = json.NewEncoder(in), bufio.NewScanner(out)
	f.out.Buffer(nil, 1<<20)
	f.stop = func() {
		in.Close()
		kill := time.AfterFunc(maxWait, func() { t.Errorf("%s does not exit", k); f.cmd.Process.Kill() })
		defer kill.Stop()
		if err := f.cmd.Wait(); err != nil {
			t.Errorf("%s: %v", k, err)
		}
		f.stop = func() {}
	}
	t.Cleanup(func() { f.stop() })
	f.self = record(t, f.answer().Text)
	return f
}

// restart returns a node with the same address and key, but without sessions.
func (f *scoutNode) restart() *scoutNode {
	f.t.Helper()
	at, _ := f.self.UDPEndpoint()
	f.stop()
	return startScoutWithKey(f.t, f.kind, f.key, at.String())
}

func record(t *testing.T, text string) *enode.Node {
	t.Helper()
	n, err := enode.Parse(enode.ValidSchemes, text)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return n
}

func (f *scoutNode) answer() (a scout.Answer) {
	f.t.Helper()
	if !f.out.Scan() {
		f.t.Fatalf("%s has exited: %v", f.kind, f.out.Err())
	}
	if err := json.Unmarshal(f.out.Bytes(), &a); err != nil {
		f.t.Fatal(err)
	}
	return a
}

// ask repeats the question until it is answered, because answers may be late on a busy machine.
func (f *scoutNode) ask(q scout.Question) scout.Answer {
	f.t.Helper()
	for deadline := time.Now().Add(maxWait); ; {
		if err := f.in.Encode(q); err != nil {
			f.t.Fatalf("question to %s: %v", f.kind, err)
		}
		a := f.answer()
		if a.Err == "" {
			return a
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("%s: %+v: %s", f.kind, q, a.Err)
		}
	}
}

func (f *scoutNode) await(others ...*scoutNode) {
	f.t.Helper()
	if missing := f.missingAfter(maxWait, others...); missing > 0 {
		f.t.Fatalf("%s does not know %d of %d nodes", f.kind, missing, len(others))
	}
}

// missingAfter waits until the others are in the table, and returns how many are not.
func (f *scoutNode) missingAfter(wait time.Duration, others ...*scoutNode) int {
	f.t.Helper()
	for deadline := time.Now().Add(wait); ; {
		ids := f.ids(f.ask(scout.Question{Do: "table"}).Nodes)
		missing := slices.DeleteFunc(slices.Clone(others), func(o *scoutNode) bool { return slices.Contains(ids, o.self.ID()) })
		if len(missing) == 0 || time.Now().After(deadline) {
			return len(missing)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// awaitCaller is await for a node that has sent a request. It returns that node, which it may have restarted: geth adds
// a caller only during a handshake, and not before its table is initialized, which its API does not show.
func (f *scoutNode) awaitCaller(caller *scoutNode) *scoutNode {
	f.t.Helper()
	for wait := 2 * time.Second; f.kind == geth && wait < time.Minute; wait *= 2 {
		if f.missingAfter(wait, caller) == 0 {
			return caller
		}
		caller = caller.restart()
		caller.ask(scout.Question{Do: "ping", Node: f.self.String()})
	}
	f.await(caller)
	return caller
}

func (f *scoutNode) ids(texts []string) (ids []enode.ID) {
	f.t.Helper()
	for _, text := range texts {
		ids = append(ids, record(f.t, text).ID())
	}
	return ids
}

// discoveryPairs are the nodes that ask (dialer) and answer (target).
var discoveryPairs = []pair{{kith, geth}, {geth, kith}, {kith, js}, {js, kith}, {kith, kith}, {geth, geth}}

func TestDiscv5_Requests(t *testing.T) {
	for _, p := range discoveryPairs {
		t.Run(p.String(), func(t *testing.T) {
			b := startScout(t, p.target)
			a := startScout(t, p.dialer)
			node := b.self.String()
			a.ask(scout.Question{Do: "ping", Node: node})
			if got := a.ask(scout.Question{Do: "record", Node: node}).Text; got != node {
				t.Errorf("the record is %s, want %s", got, node)
			}
			for _, text := range []string{"", "hello", strings.Repeat("x", 1100)} {
				if got := a.ask(scout.Question{Do: "talk", Node: node, Text: text}).Text; got != scout.Heard+text {
					t.Errorf("%d bytes are answered with %.20q…, want them after %q", len(text), got, scout.Heard)
				}
			}
			a = b.awaitCaller(a)
			if p.dialer != kith {
				all := []uint{uint(enode.LogDist(a.self.ID(), b.self.ID())), 0}
				if got := a.ids(a.ask(scout.Question{Do: "find", Node: node, Distances: []uint{0}}).Nodes); !slices.Equal(got, []enode.ID{b.self.ID()}) {
					t.Errorf("at distance 0 there are %v, want the node itself", got)
				}
				if got := a.ids(a.ask(scout.Question{Do: "find", Node: node, Distances: all}).Nodes); !slices.Contains(got, b.self.ID()) {
					t.Errorf("at distances %d there are %v", all, got)
				}
			}
		})
	}
}

// Each side in turn loses its sessions by a restart with the same address and key.
func TestDiscv5_Restart(t *testing.T) {
	for _, p := range discoveryPairs {
		t.Run(p.String(), func(t *testing.T) {
			a, b := startScout(t, p.dialer), startScout(t, p.target)
			a.ask(scout.Question{Do: "ping", Node: b.self.String()})
			b = b.restart()
			a.ask(scout.Question{Do: "ping", Node: b.self.String()})
			a = a.restart()
			a.ask(scout.Question{Do: "ping", Node: b.self.String()})
			a = a.restart()
			b.ask(scout.Question{Do: "ping", Node: a.self.String()})
		})
	}
}

// Two nodes that do not know each other must both get an answer, possibly after a repetition, which
// two geth nodes often need.
func TestDiscv5_SimultaneousPings(t *testing.T) {
	for _, p := range discoveryPairs[:5] {
		rounds := 20
		if p.dialer == js || p.target == js {
			rounds = 3 // it takes a second to start
		}
		t.Run(p.String(), func(t *testing.T) {
			for range rounds {
				a, b := startScout(t, p.dialer), startScout(t, p.target)
				done := make(chan bool)
				go func() {
					defer close(done)
					a.ask(scout.Question{Do: "ping", Node: b.self.String()})
				}()
				b.ask(scout.Question{Do: "ping", Node: a.self.String()})
				<-done
				a.stop()
				b.stop()
			}
		})
	}
}

// Nodes of both implementations know only one boot node.
func TestDiscv5_Lookup(t *testing.T) {
	const each = 8
	boot := startScout(t, geth)
	all := []*scoutNode{boot}
	for range each {
		all = append(all, startScout(t, kith, boot), startScout(t, geth, boot))
	}
	for i, f := range all {
		target := all[(i+len(all)/2)%len(all)].self.ID()
		for deadline := time.Now().Add(maxWait); ; {
			found := f.ids(f.ask(scout.Question{Do: "lookup", Node: target.String()}).Nodes)
			if slices.Contains(found, target) {
				break
			}
			if time.Now().After(deadline) {
				t.Errorf("%s finds %d nodes, but not %v", f.kind, len(found), target)
				break
			}
		}
	}
}
