package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"kith/cert"
	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
	"kith/control/internal/locate"
	"kith/internal/deadline"
	"kith/port"
)

// The ports of the demo, one for each mode.
const (
	upperPort = 8080 // served by b, mode request
	notesPort = 8081 // served by c, mode send
	ticksPort = 8082 // served by a, mode unreliable
)

func (r *run) createCertificates(context.Context) error {
	r.title("A certificate authority, and a certificate for each of three nodes")
	const validity = 30 * 24 * time.Hour
	dir := cert.Dir{Path: r.dir}
	if _, err := dir.CreateCA(cert.CAOptions{Name: "kith demo", Validity: validity}); err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	for _, name := range []string{"a", "b", "c"} {
		if _, err := dir.Issue(cert.NodeOptions{Name: name, Validity: validity}); err != nil {
			return fmt.Errorf("demo: %w", err)
		}
		r.members = append(r.members, &member{
			name: name, config: filepath.Join(r.dir, name+".json"), admin: locate.PathIn(r.dir, name),
		})
	}
	r.print("  in %s, removed at the end", r.dir)
	return nil
}

func (r *run) startCluster(ctx context.Context) error {
	r.title("Three processes: a is the first, b and c join through it")
	a, b, c := r.members[0], r.members[1], r.members[2]
	if err := r.start(ctx, a); err != nil {
		return err
	}
	b.seed, c.seed = a.status.Listening, a.status.Listening
	for _, m := range []*member{b, c} {
		if err := r.start(ctx, m); err != nil {
			return err
		}
	}
	if err := r.await(ctx, "to find each other", r.allAlive); err != nil {
		return err
	}
	for _, m := range []*member{a, b} { // c will be killed
		r.loops.Go(func() { r.printEvents(ctx, m) })
	}
	doc, err := a.client.Members(ctx)
	if err != nil {
		return fmt.Errorf("demo: members of a: %w", err)
	}
	r.print("\n%s", r.MembersTable(doc.Members))
	r.print("PHI is the silence of a member in heartbeat intervals, CERT the\n" +
		"remaining life of its certificate. Try this in another terminal:")
	for _, m := range r.members {
		r.print("  kith --node %s members", m.admin)
	}
	place, err := a.client.Dash(ctx)
	if err != nil {
		return fmt.Errorf("demo: the dashboard of a: %w", err)
	}
	r.print("\nThe dashboard of a, for a browser on this machine:\n  %s", place.URL)
	return nil
}

// start runs a member and waits until it answers.
func (r *run) start(ctx context.Context, m *member) error {
	if err := m.writeConfig(r.dir); err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	if err := m.run(r.Program); err != nil {
		return fmt.Errorf("demo: start %s: %w", m.name, err)
	}
	if err := r.await(ctx, "to start", m.isReady); err != nil {
		return err
	}
	r.print("  %s  process %d listens on %s, TCP and UDP", m.name, m.pid(), m.status.Listening)
	return nil
}

func (r *run) allAlive(ctx context.Context) (bool, error) {
	for _, m := range r.members {
		doc, _ := m.client.Members(ctx) // a node that does not answer is not alive
		alive := 0
		for _, other := range doc.Members {
			if other.State == "alive" {
				alive++
			}
		}
		if alive != len(r.members) {
			return false, nil
		}
	}
	return true, nil
}

func (r *run) printEvents(ctx context.Context, m *member) {
	tones := map[string]output.Tone{
		"suspect": output.Warn, "dead": output.Bad,
		"joined": output.Good, "cleared": output.Good, "returned": output.Good,
	}
	for e, err := range m.client.Events(ctx) {
		if err != nil {
			return // the demo is stopping, or await reports that the member has exited
		}
		if e.Kind != "changed" { // which happens for each new port
			at := e.Time.Local().Format("15:04:05.000")
			r.print("  %s  %s sees: %s", at, m.name, r.paint(e.Text, tones[e.Kind]))
		}
	}
}

func (r *run) servePorts(ctx context.Context) error {
	r.title("A service on each node, one for each mode")
	a, b, c := r.members[0], r.members[1], r.members[2]
	upper := func(_ context.Context, _ admin.Network, m *port.Message) ([]byte, error) {
		return bytes.ToUpper(m.Data), nil
	}
	count := func(context.Context, admin.Network, *port.Message) ([]byte, error) {
		r.ticks.Add(1)
		return nil, nil
	}
	for _, s := range []struct {
		on      *member
		service admin.Service
		what    string
	}{
		{b, admin.Service{Port: upperPort, Name: "upper", Mode: port.Request, Handle: upper}, "replies in capitals"},
		{c, r.notesService(), "prints notes in order"},
		{a, admin.Service{Port: ticksPort, Name: "ticks", Mode: port.Unreliable, Handle: count}, "counts messages"},
	} {
		if err := r.serve(ctx, s.on, s.service); err != nil {
			return err
		}
		r.print("  %s  port %d %-7q mode=%-10s %s", s.on.name, s.service.Port, s.service.Name, s.service.Mode, s.what)
	}
	return nil
}

func (r *run) notesService() admin.Service {
	note := func(_ context.Context, _ admin.Network, m *port.Message) ([]byte, error) {
		r.print("  c        notes: %q", m.Data)
		r.notes.Add(1)
		return nil, nil
	}
	return admin.Service{Port: notesPort, Name: "notes", Mode: port.Send, Handle: note}
}

// serve serves a port like kith serve, until the member or the demo stops.
func (r *run) serve(ctx context.Context, m *member, service admin.Service) error {
	ready, failed := make(chan struct{}), make(chan error, 1)
	service.Workers = 4
	service.Ready = func() { close(ready) }
	client := m.client // a restarted member has another one
	r.loops.Go(func() { failed <- client.Serve(ctx, service) })
	select {
	case <-ready:
		return nil
	case err := <-failed:
		return fmt.Errorf("demo: serve port %d of %s: %w", service.Port, m.name, err)
	}
}

func (r *run) useAllModes(ctx context.Context) error {
	r.title("Messages between the members, in all three modes")
	if err := r.request(ctx, "hello, b"); err != nil {
		return err
	}
	if err := r.deliverNote(ctx, "a message from b"); err != nil {
		return err
	}
	return r.sendTicks(ctx, 100)
}

func (r *run) request(ctx context.Context, text string) error {
	start := time.Now()
	to := admin.Target{Peer: "b", Port: upperPort}
	reply, err := r.members[0].client.Call(ctx, to, []byte(text), stepTimeout)
	if err != nil {
		return fmt.Errorf("demo: call b: %w", err)
	}
	r.print("  a -> b   request: %q, reply: %q after %v", text, reply, time.Since(start).Round(10*time.Microsecond))
	return nil
}

func (r *run) sendNote(ctx context.Context, text string) error {
	r.print("  b -> c   send: %q", text)
	to := admin.Target{Peer: "c", Port: notesPort}
	if err := r.members[1].client.Send(ctx, to, []byte(text), stepTimeout); err != nil {
		return fmt.Errorf("demo: send to c: %w", err)
	}
	return nil
}

// deliverNote sends a note and waits until c has printed it.
func (r *run) deliverNote(ctx context.Context, text string) error {
	before := r.notes.Load()
	if err := r.sendNote(ctx, text); err != nil {
		return err
	}
	printed := func(context.Context) (bool, error) { return r.notes.Load() > before, nil }
	return r.await(ctx, "to deliver a message", printed)
}

// sendTicks sends n unreliable messages and waits up to 0.4 s for them.
func (r *run) sendTicks(ctx context.Context, n int) error {
	before := r.ticks.Load()
	for range n {
		to := admin.Target{Peer: "a", Port: ticksPort}
		if err := r.members[2].client.Dgram(ctx, to, []byte("tick"), stepTimeout); err != nil {
			return fmt.Errorf("demo: dgram to a: %w", err)
		}
	}
	for range 20 {
		if r.ticks.Load()-before >= int64(n) {
			break
		}
		if !deadline.Sleep(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}
	r.print("  c -> a   unreliable: %d sent, %d arrived", n, r.ticks.Load()-before)
	return nil
}

// killMember kills c and waits until the others have noticed it.
func (r *run) killMember(ctx context.Context) error {
	if !deadline.Sleep(ctx, time.Second) {
		return ctx.Err()
	}
	c := r.members[2]
	r.title("kill -9 of c, process %d", c.pid())
	start := time.Now()
	if err := c.kill(); err != nil {
		return err
	}
	c.close()
	for _, m := range r.members[:2] {
		seesDead := func(ctx context.Context) (bool, error) {
			doc, _ := m.client.Members(ctx) // await reports a member that has exited
			for _, other := range doc.Members {
				if other.ID == c.status.ID {
					return other.State == "dead", nil
				}
			}
			return true, nil // already removed from the list
		}
		if err := r.await(ctx, "to notice that c is dead", seesDead); err != nil {
			return err
		}
	}
	r.print("  a and b know it after %v", time.Since(start).Round(10*time.Millisecond))
	to := admin.Target{Peer: "c", Port: notesPort}
	if err := r.members[0].client.Send(ctx, to, []byte("are you there?"), 5*time.Second); err != nil {
		r.print("  a -> c   send fails: %s", r.paint(err.Error(), output.Bad))
	}
	return nil
}

func (r *run) restartMember(ctx context.Context) error {
	if !deadline.Sleep(ctx, time.Second) {
		return ctx.Err()
	}
	c := r.members[2]
	r.title("c starts again")
	if err := r.start(ctx, c); err != nil {
		return err
	}
	if err := r.await(ctx, "to see c again", r.allAlive); err != nil {
		return err
	}
	if err := r.serve(ctx, c, r.notesService()); err != nil {
		return err
	}
	r.print("  the same id, a new generation: all three are alive")
	return r.deliverNote(ctx, "welcome back")
}

// continueTraffic sends a few messages every two seconds until ctx is cancelled.
func (r *run) continueTraffic(ctx context.Context) error {
	r.title("More messages until the time is over, or Ctrl-C")
	for i := 1; deadline.Sleep(ctx, 2*time.Second); i++ {
		if err := r.checkProcesses(); err != nil {
			return err
		}
		if err := r.request(ctx, fmt.Sprintf("round %d", i)); err != nil {
			return err
		}
		if err := r.sendNote(ctx, fmt.Sprintf("note %d", i)); err != nil {
			return err
		}
		if err := r.sendTicks(ctx, 10); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// A member is a process that runs kith up.
type member struct {
	process
	config string // path
	admin  string // path
	seed   string // address of a, or empty

	client *admin.Client
	status admin.Status // when it was ready
}

func (m *member) writeConfig(dir string) error {
	files := cert.Dir{Path: dir}
	conf := map[string]any{
		"ca_cert_file": files.CAPath(), "cert_file": files.CertPath(m.name), "key_file": files.KeyPath(m.name),
		"local_host": "127.0.0.1:0", "seed_host": m.seed,
	}
	if m.seed == "" { // a is never killed
		conf["dash"] = "127.0.0.1:0"
	}
	text, err := json.MarshalIndent(conf, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(m.config, text, 0o600)
}

func (m *member) run(program string) error {
	m.client = admin.Open(m.admin)
	return m.process.run(program, "up", "-c", m.config, "--admin", m.admin, "--while-stdin")
}

func (m *member) isReady(ctx context.Context) (bool, error) {
	status, err := m.client.Status(ctx)
	if err != nil || status.Listening == "" {
		return false, nil
	}
	m.status = status
	return true, nil
}

func (m *member) close() {
	if m.client != nil {
		m.client.Close()
	}
}
