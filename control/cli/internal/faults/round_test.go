//go:build linux

package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kith/control/internal/admin"
	"kith/internal/proctest"
)

const (
	// maxWait is the timeout for what even a very busy machine completes. It only stops rounds that hang.
	maxWait = 3 * time.Minute
	// servicePort is the port that node b offers to node a.
	servicePort = 21
	// maxSize is several times what the buffers between two nodes hold, and hugeSize is more than all buffers
	// between two programs can hold.
	minSize, maxSize, hugeSize = 16 << 10, 8 << 20, 48 << 20
)

// A transfer is a scenario with its data.
type transfer struct {
	offer []string // arguments of the command that offers servicePort at node b
	size  int      // how many bytes the trigger counts at least
	warm  bool     // a transfer without a fault comes first, because nodes keep ports open between messages
	// run moves the data once and returns the failure that was reported. It calls round.falseSuccess if a
	// success was reported for incomplete data.
	run func() error
}

// A round is one transfer between two new nodes, with one fault.
type round struct {
	t      *testing.T
	series *series
	fault  fault
	rand   *rand.Rand
	dir    string
	disk   string // the directory to which the data is written
	early  bool   // the trigger counts where the data is sent, not where it arrives
	point  int    // the byte at which it injects the fault

	trigger trigger
	wrong   atomic.Bool
	loops   sync.WaitGroup // return when the processes have exited and the listeners are closed
	all     []*process

	// Faults act on the fields below. While a transfer runs, only set them in trigger.hold.
	a, b    *process // the nodes
	offer   *process // kith expose or kith serve, at b
	command *process // at a
	toB     bool     // b writes to the disk, not the command
	input   *input
	output  *output
	client  *end
	service *end
	files   *files
	program int // process id of the program of kith serve

	offerArgs []string
}

func newRound(t *testing.T, s *series, f fault, random *rand.Rand) *round {
	dir, err := os.MkdirTemp("", "kith-faults") // t.TempDir is too long for sockets
	check(t, err)
	r := &round{t: t, series: s, fault: f, rand: random, dir: dir, disk: filepath.Join(dir, "disk")}
	r.early = random.IntN(2) == 0
	if f.place != anywhere {
		r.early = f.place == atSender
	}
	t.Cleanup(r.close)
	check(t, os.Mkdir(r.disk, 0o700))
	if canMount() { // with room for a file, its previous version and a partial copy
		check(t, unix.Mount("tmpfs", r.disk, "tmpfs", 0, "size="+strconv.Itoa(4*maxSize)))
	} else if f.name == diskFull.name {
		t.Skip("SKIP full disk: no permission to mount one")
	}
	return r
}

func (r *round) close() {
	for _, p := range r.all {
		p.kill()
		if r.t.Failed() {
			r.t.Logf("%v\n%s", p, p.stderr)
		}
	}
	r.loops.Wait()
	if canMount() {
		check(r.t, unix.Unmount(r.disk, unix.MNT_DETACH))
	}
	check(r.t, os.RemoveAll(r.dir))
}

// play runs the transfer with the fault, and then again without it.
func (r *round) play(s *scenario) tally {
	transfer := s.prepare(r)
	r.offerArgs = transfer.offer
	check(r.t, r.startServers())
	if transfer.warm {
		check(r.t, transfer.run())
	}
	r.point = r.choosePoint(transfer.size)
	if r.fault.inject != nil {
		r.trigger.arm(r.point, r.inject)
	}
	failure := transfer.run()
	hit := r.trigger.disarm()
	switch {
	case !hit && failure != nil:
		r.t.Errorf("without a fault, the transfer has failed: %v", failure)
	case !hit && r.fault.inject != nil && r.point <= transfer.size:
		r.t.Errorf("the transfer of %d bytes has not reached byte %d", transfer.size, r.point)
	}
	result := tally{rounds: 1, hit: one(hit), failed: one(failure != nil), wrong: one(r.wrong.Load())}
	if hit {
		r.trigger.arm(0, nil)
		check(r.t, r.repair())
		if err := transfer.run(); err != nil {
			r.t.Errorf("after the fault was repaired, the transfer has failed: %v", err)
		}
	}
	if r.t.Failed() {
		r.t.Logf("fault at byte %d of %d, counted at the sender: %t; reported failure: %v", r.point, transfer.size, r.early, failure)
	}
	return result
}

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}

// choosePoint prefers the beginning and the end, where a transfer changes its state. Points beyond the size hit
// the last messages of a protocol, if it has any.
func (r *round) choosePoint(size int) int {
	switch n := r.rand.IntN(10); {
	case r.fault.needsHugeData:
		return r.rand.IntN(maxSize / 2)
	case n == 0:
		return r.rand.IntN(minSize / 2)
	case n == 1:
		return size - r.rand.IntN(minSize/2)
	case n == 2:
		return size + r.rand.IntN(2)*r.rand.IntN(minSize/4)
	}
	return r.rand.IntN(size)
}

func (r *round) inject() {
	if err := r.fault.inject(r); err != nil {
		r.t.Errorf("cannot inject the fault: %v", err)
	}
	if r.files != nil {
		r.files.checkNoneIsPartial(r)
	}
}

func (r *round) falseSuccess(format string, args ...any) {
	r.wrong.Store(true)
	r.t.Errorf("FALSE SUCCESS: "+format, args...)
}

// size returns a size from minSize to maxSize. Each order of magnitude is equally likely.
func (r *round) size() int { return int(minSize * math.Pow(maxSize/minSize, r.rand.Float64())) }

// data returns random bytes, which the caller must not modify.
func (r *round) data(size int) []byte { return r.series.random[r.rand.IntN(hugeSize):][:size:size] }

func (r *round) path(name string) string { return filepath.Join(r.dir, name) }

func (r *round) socket(node string) string { return r.path(node + ".sock") }

// repair undoes all faults.
func (r *round) repair() error {
	if err := os.RemoveAll(filepath.Join(r.disk, ballast)); err != nil {
		return err
	}
	for _, p := range r.all {
		if p.signalled {
			r.await(p)
		}
	}
	if r.b.running() {
		if err := r.b.limitFiles(unix.RLIM_INFINITY); err != nil {
			return err
		}
	}
	return r.startServers()
}

// startServers starts the nodes and the offer, unless they are running, and waits until a can use the port.
func (r *round) startServers() (err error) {
	if !r.a.running() {
		if r.a, err = r.startNode("a", "b"); err != nil {
			return err
		}
	}
	if !r.b.running() {
		if r.offer != nil {
			r.offer.kill()
		}
		if r.b, err = r.startNode("b", "a"); err != nil {
			return err
		}
	}
	if !r.offer.running() {
		if err := eventually("b closes the port", func() error { return r.hasPorts(0) }, r.b); err != nil {
			return err
		}
		r.offer = r.newProcess(r.socket("b"), r.offerArgs...)
		if err := r.offer.start(); err != nil {
			return err
		}
	}
	if err := eventually("b opens the port", func() error { return r.hasPorts(1) }, r.b, r.offer); err != nil {
		return err
	}
	return eventually("a reaches b", r.reachesB, r.a, r.b)
}

// startNode starts a node that joins through the other one if that is running.
func (r *round) startNode(name, other string) (*process, error) {
	seed := ""
	if s, err := r.status(other); err == nil {
		seed = s.Listening
	}
	pki := r.series.pki
	config, err := json.Marshal(map[string]string{
		"ca_cert_file": pki.CAPath(), "cert_file": pki.CertPath(name), "key_file": pki.KeyPath(name),
		"state_file": r.path(name + ".state"), "local_host": "127.0.0.1:0", "seed_host": seed,
	})
	if err := errors.Join(err, os.WriteFile(r.path(name+".json"), config, 0o600)); err != nil {
		return nil, err
	}
	p := r.newProcess("", "up", "-c", r.path(name+".json"), "--admin", r.socket(name))
	if err := p.start(); err != nil {
		return nil, err
	}
	return p, eventually(name+" starts", func() error {
		_, err := r.status(name)
		return err
	}, p)
}

func (r *round) status(node string) (admin.Status, error) {
	c := admin.Open(r.socket(node))
	defer c.Close()
	return c.Status(context.Background())
}

func (r *round) hasPorts(want int) error {
	s, err := r.status("b")
	if got := len(s.Ports); err == nil && got != want {
		err = fmt.Errorf("it has %d ports", got)
	}
	return err
}

// reachesB returns nil if a knows the current generation of b, and has a session with it.
func (r *round) reachesB() error {
	b, err := r.status("b")
	if err != nil {
		return err
	}
	c := admin.Open(r.socket("a"))
	defer c.Close()
	doc, err := c.Members(context.Background())
	isB := func(m admin.Member) bool { return m.ID == b.ID && m.Generation == b.Generation && m.State == "alive" }
	if !slices.ContainsFunc(doc.Members, isB) {
		return errors.Join(errors.New("b is not alive"), err)
	}
	_, err = c.Ping(context.Background(), admin.Target{Peer: "b"}, time.Second)
	return err
}

// eventually repeats try until it succeeds. It fails at once if one of the processes that it needs has exited.
func eventually(what string, try func() error, needed ...*process) error {
	var err error
	exited := -1
	proctest.Poll(maxWait, func() bool {
		exited = slices.IndexFunc(needed, func(p *process) bool { return !p.running() })
		err = try()
		return err == nil || exited >= 0
	})
	switch {
	case err == nil:
		return nil
	case exited >= 0:
		return fmt.Errorf("%s: %v has exited:\n%s", what, needed[exited], needed[exited].stderr)
	}
	return fmt.Errorf("%s: not within %v: %w", what, maxWait, err)
}

// The process is this binary as the program of kith serve, which fails without its socket.
func TestEventually_ReportsExitedProcess(t *testing.T) {
	self, err := os.Executable()
	check(t, err)
	r := newRound(t, &series{kith: self}, noFault, rand.New(rand.NewPCG(1, 1)))
	p := r.newProcess("", programRole, r.socket("missing"))
	check(t, p.start())
	err = eventually("it starts", func() error { return errors.New("not yet") }, p)
	if text := fmt.Sprint(err); !strings.Contains(text, "(exit status 1) has exited") || !strings.Contains(text, "no such file") {
		t.Errorf("eventually = %v, want the exit code and the output of the process", err)
	}
}
