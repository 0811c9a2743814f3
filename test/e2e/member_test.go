package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/internal/proctest"
)

// A testCluster is a directory with the certificates and configurations of a cluster, whose members
// run in a lab or on loopback.
type testCluster struct {
	t    testing.TB
	kith string // path of the command
	dir  string
	lab  *lab // nil: loopback
}

func newTestCluster(t testing.TB, l *lab, dir string) *testCluster {
	t.Helper()
	return &testCluster{t: t, kith: proctest.Kith(t), dir: dir, lab: l}
}

// A member is a process that runs "kith up".
type member struct {
	*child
	cluster *testCluster
	name    string
	host    *host
	addr    string
	sock    string
	up      time.Time // when it was ready
	id      string
	gen     uint64
}

// An event is what "kith up" prints about another member.
type event struct {
	Time       time.Time
	Kind, Name string
	Generation uint64
	Text       string
}

// A memberView is a member in the output of "kith members".
type memberView struct {
	ID, Name, Address, State string
	Generation               uint64
	Self                     bool
}

// writeConfig writes the configuration of a member, with the additional keys in more.
func (w *testCluster) writeConfig(name, listen string, seeds []string, more map[string]any) string {
	w.t.Helper()
	doc := map[string]any{
		"ca_cert_file": filepath.Join(w.dir, "ca.pem"), "cert_file": filepath.Join(w.dir, name+".crt"),
		"key_file": filepath.Join(w.dir, name+".key"), "local_host": listen, "seeds": seeds,
	}
	maps.Copy(doc, more)
	b, err := json.Marshal(doc)
	if err != nil {
		w.t.Fatal(err)
	}
	path := filepath.Join(w.dir, name+".json")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		w.t.Fatal(err)
	}
	return path
}

// startMember starts a member, on its own host if there is a lab, and waits until it is ready.
func (w *testCluster) startMember(name string, more map[string]any, seeds ...*member) *member {
	w.t.Helper()
	m := &member{cluster: w, name: name, sock: filepath.Join(w.dir, name+".sock")}
	listen := "127.0.0.1:0"
	if w.lab != nil {
		m.host = w.lab.host()
		listen = "0.0.0.0:38080"
	}
	addrs := []string{}
	for _, s := range seeds {
		addrs = append(addrs, s.addr)
	}
	w.writeConfig(name, listen, addrs, more)
	m.start()
	return m
}

func (m *member) start() {
	m.cluster.t.Helper()
	argv := []string{m.cluster.kith, "-o", "json", "up", "-c", filepath.Join(m.cluster.dir, m.name+".json"), "--admin", m.sock}
	if m.host != nil {
		m.child = m.host.launch(argv...)
	} else {
		m.child = launch(m.cluster.t, nil, argv...)
	}
	m.ready()
}

func (m *member) ready() {
	m.cluster.t.Helper()
	var status struct {
		ID         string
		Generation uint64
		Listening  string
	}
	eventually(m.cluster.t, maxWait, m.name+" is ready", func() bool {
		line, _, whole := strings.Cut(m.stdout.String(), "\n")
		return whole && json.Unmarshal([]byte(line), &status) == nil
	})
	m.up, m.id, m.gen, m.addr = time.Now(), status.ID, status.Generation, status.Listening
	if m.host != nil {
		m.addr = fmt.Sprintf("%v:38080", m.host.addr)
	}
}

// events returns the events about another member so far, of all kinds if none is given.
func (m *member) events(of string, kinds ...string) (all []event) {
	lines := strings.Split(m.stdout.String(), "\n")
	for _, line := range lines[1 : len(lines)-1] {
		var e event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			m.cluster.t.Errorf("%s printed %q: %v", m.name, line, err)
			continue
		}
		if e.Name == of && (len(kinds) == 0 || slices.Contains(kinds, e.Kind)) {
			all = append(all, e)
		}
	}
	return all
}

type result struct {
	out, err string
	code     int
}

func (m *member) run(args ...string) result {
	return m.cluster.run("", append([]string{"--node", m.sock}, args...)...)
}

func (w *testCluster) run(input string, args ...string) result {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	cmd := exec.CommandContext(ctx, w.kith, args...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &errs
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		w.t.Fatalf("kith %v: %v", args, err)
	}
	return result{out.String(), errs.String(), cmd.ProcessState.ExitCode()}
}

// want checks the exit code, and that the output or the error output contains the words.
func (r result) want(t testing.TB, what string, code int, words ...string) {
	t.Helper()
	if r.code != code {
		t.Errorf("%s exited with %d, want %d\n%s%s", what, r.code, code, r.out, r.err)
	}
	for _, w := range words {
		if !strings.Contains(r.out+r.err, w) {
			t.Errorf("%s: the output does not contain %q:\n%s%s", what, w, r.out, r.err)
		}
	}
}

func (m *member) members() map[string]memberView {
	m.cluster.t.Helper()
	var doc struct{ Members []memberView }
	eventually(m.cluster.t, maxWait, m.name+" lists its members", func() bool {
		r := m.run("members", "-o", "json")
		err := json.Unmarshal([]byte(r.out), &doc)
		if err != nil && !strings.Contains(r.err, "deadline exceeded") { // the machine is slow
			m.cluster.t.Fatalf("members of %s: %v\n%s%s", m.name, err, r.out, r.err)
		}
		return err == nil
	})
	all := make(map[string]memberView)
	for _, v := range doc.Members {
		all[v.Name] = v
	}
	return all
}

func (m *member) waitState(state string, names ...string) {
	m.cluster.t.Helper()
	var all map[string]memberView
	err := await(m.cluster.t, maxWait, func() bool {
		all = m.members()
		return !slices.ContainsFunc(names, func(n string) bool { return all[n].State != state })
	})
	if err != nil {
		m.cluster.t.Fatalf("%s reports %+v, want %v as %s: %v", m.name, all, names, state, err)
	}
}

func (m *member) waitEvent(of, kind string, after time.Time) event {
	m.cluster.t.Helper()
	var found event
	eventually(m.cluster.t, maxWait, fmt.Sprintf("%s reports about %s: %s", m.name, of, kind), func() bool {
		for _, e := range m.events(of, kind) {
			if e.Time.After(after) {
				found = e
				return true
			}
		}
		return false
	})
	return found
}
