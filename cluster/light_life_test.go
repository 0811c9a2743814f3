package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/deadline"
	"kith/internal/lineage"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/internal/wallclock"
	"kith/internal/wiring"
	"kith/mtls"
	"kith/port"
)

var lives = flag.Int("lives", 6, "the number of lives that TestLife generates")

const (
	lifeDay = 24 * time.Hour
	// backWithin is how soon a device with valid credentials, a network and a correct clock is back.
	backWithin = 2 * time.Minute
)

// A life has the device dev-1 and two servers: the signer pub, and api, which has a certificate for one day.
type life struct {
	*joinWorld
	api    *joinHost
	device *lifeDevice
	skew   atomic.Int64 // of the clock of the device
}

// A lifeDevice runs a node as kith up does under systemd. The real supervisor needs sockets, and thus real time.
type lifeDevice struct {
	*joinHost
	light   bool
	token   string
	state   string // the path of its state file; the service changes the fields of files while it runs
	cancel  context.CancelFunc
	service sync.WaitGroup
	node    atomic.Pointer[cluster.Node] // the latest
	gaveUp  atomic.Bool                  // it has exited with 9
}

// withLife runs f a day after the device has joined, when it is running. It must not run in parallel with other tests.
func withLife(t *testing.T, light, fleet bool, f func(l *life)) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		l := &life{joinWorld: w}
		defer wallclock.Simulate(l.offset)()
		w.net.SetConditions(10*time.Millisecond, 10*time.Millisecond, 0)
		w.pub = nil
		w.pub = w.member("signer", 3000*lifeDay).signs(3000 * lifeDay).start()
		l.api = w.host()
		o := cluster.InvitationOptions{Name: "dev-1", Lifetime: 90 * lifeDay}
		if fleet {
			o.Name, o.ChooseNames, o.Expires = "dev-*", true, 3000*lifeDay
		}
		l.device = &lifeDevice{joinHost: w.host(), light: light, token: w.pub.invite(o, w.pub, l.api).Text, cancel: func() {}}
		must(l.device.prepare(cluster.Joiner{Invitation: l.device.token, Name: "dev-1"}))
		l.device.state = l.device.files.StatePath()
		defer l.device.cutPower()
		l.skip(lifeDay)
		l.device.boot()
		l.wantBack()
		f(l)
	})
}

// offset recognizes the goroutines of the device by a profiler label, which they inherit.
func (l *life) offset() time.Duration {
	skew, header := l.skew.Load(), make([]byte, 128)
	if skew == 0 || !bytes.Contains(header[:runtime.Stack(header, false)], []byte("{machine: device}")) {
		return 0
	}
	return time.Duration(skew)
}

func (l *life) note(format string, args ...any) {
	l.t.Log(time.Now().UTC().Format(time.DateTime), fmt.Sprintf(format, args...))
}

func (l *life) setClock(skew time.Duration) {
	l.note("the clock is off by %v", skew)
	l.skew.Store(int64(skew))
}

// skip stops the servers while time passes, because months of heartbeats would take hours.
func (l *life) skip(d time.Duration) {
	l.note("%v pass", d)
	l.api.stop()
	l.pub.stop()
	time.Sleep(d)
	l.pub.start()
	l.replaceHost()
}

// replaceHost starts a new member at the address of api.
func (l *life) replaceHost() {
	l.api.stop()
	addr := l.api.m.Addr
	l.api = l.member(fmt.Sprint("api-", len(l.hosts)), lifeDay)
	l.api.m = l.net.Boot(addr)
	l.api.start()
}

func (d *lifeDevice) boot() {
	d.m = d.w.net.Boot(d.m.Addr)
	ctx, cancel := context.WithCancel(d.w.t.Context())
	d.cancel = cancel
	d.service.Go(func() { pprof.Do(ctx, pprof.Labels("machine", "device"), d.runService) })
}

func (d *lifeDevice) runService(ctx context.Context) {
	for line := new(lineage.Line); ctx.Err() == nil; {
		before := line.Predecessor()
		err := d.runNode(ctx, line)
		d.files.Logger.Info("the node has stopped", "err", err)
		switch {
		case line.Predecessor() != before:
		case errors.Is(err, cluster.ErrSuperseded):
			d.gaveUp.Store(true)
			return
		default:
			deadline.Sleep(ctx, 5*time.Second)
		}
	}
}

func (d *lifeDevice) runNode(ctx context.Context, line *lineage.Line) error {
	if _, err := (&cluster.Joiner{Invitation: d.token, Network: d.m}).Prepare(ctx, d.files); err != nil {
		return err
	}
	certs := d.files.CertFiles()
	if err := certs.Start(); err != nil {
		return err
	}
	defer certs.Close()
	n := &cluster.Node{
		Transport:  &mtls.Transport{Credentials: certs, Network: d.m, Logger: discard()},
		ListenAddr: d.addr(), Seeds: d.files.Seeds, Logger: d.files.Logger, Light: d.light,
	}
	cluster.CopyInvitation(n, d.files)
	n.Invitations()
	wiring.Of(n).Line = line
	defer n.Close()
	if err := errors.Join(n.Handle(1, "dev", port.Request, echo), n.Start()); err != nil {
		return err
	}
	d.node.Store(n)
	select {
	case <-n.Done():
	case <-ctx.Done():
	}
	return n.Err()
}

func (d *lifeDevice) shutDown() {
	d.cancel()
	d.service.Wait()
}

// cutPower also undoes what the node writes to its state file when it is closed.
func (d *lifeDevice) cutPower() {
	state, err := os.ReadFile(d.state)
	d.m.Crash()
	d.m.Kill()
	d.shutDown()
	if err == nil {
		putFile(d.w.t, d.state, state)
	}
}

func (d *lifeDevice) resetState() { must(0, os.RemoveAll(d.state)) }

// whyNotBack returns nil if the device sees both servers, and both can call it.
func (l *life) whyNotBack() error {
	n := l.device.node.Load()
	if n == nil || n.Err() != nil {
		return errors.New("the device has no running node")
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), 2*time.Second)
	defer cancel()
	for _, s := range []*joinHost{l.pub, l.api} {
		if m, _ := n.Member(s.ID().ID); m.State != gossip.Alive {
			return fmt.Errorf("the device does not see %s", s.addr())
		}
		if _, err := s.Service("dev").RequestTo(ctx, "dev-1", nil); err != nil {
			return fmt.Errorf("call from %s: %w", s.addr(), err)
		}
	}
	return nil
}

// wantBack waits until the device has been back for five seconds.
func (l *life) wantBack() {
	l.t.Helper()
	began := time.Now()
	for failed := began; time.Since(failed) < 5*time.Second; time.Sleep(time.Second) {
		err := l.whyNotBack()
		if err != nil && time.Since(began) > backWithin {
			l.t.Fatalf("after %v: %v; the log of the device:\n%s", backWithin, err, &l.device.log)
		}
		if err != nil {
			failed = time.Now()
		}
	}
	l.note("back after %v", time.Since(began).Round(time.Second))
}

// upTo returns a time below one of the limits.
func upTo(rng *rand.Rand, limits ...time.Duration) time.Duration {
	return time.Duration(rng.Float64() * float64(limits[rng.IntN(len(limits))]))
}

func wrongClock(rng *rand.Rand) time.Duration {
	return upTo(rng, -10*time.Minute, -10*time.Minute, -lifeDay, -lifeDay, -10000*lifeDay, time.Hour, 5*lifeDay, 400*lifeDay)
}

func (l *life) reboot(rng *rand.Rand) {
	if rng.IntN(4) == 0 {
		l.note("the device shuts down")
		l.device.shutDown()
	}
	l.note("the power is cut")
	l.device.cutPower()
	if rng.IntN(3) > 0 {
		l.note("the state file is reset")
		l.device.resetState()
	}
	time.Sleep(upTo(rng, 5*time.Second, time.Minute))
	switch rng.IntN(6) {
	case 0:
		l.note("api is replaced")
		l.replaceHost()
	case 1, 2:
		absence := upTo(rng, 200*lifeDay)
		l.skip(absence)
		l.setClock(-absence * time.Duration(rng.IntN(2))) // a clock without a battery continues where it has stopped
	}
	if rng.IntN(3) > 0 {
		l.setClock(wrongClock(rng))
	}
	l.note("the device boots")
	l.device.boot()
}

func (l *life) suffer(rng *rand.Rand) {
	switch rng.IntN(8) {
	case 0, 1:
		l.setClock(wrongClock(rng))
	case 2:
		l.note("api loses its power")
		l.api.m.Crash()
		l.api.m.Kill()
		fallthrough
	case 3:
		l.note("api is replaced")
		l.replaceHost()
	case 4:
		l.note("the device loses its network")
		l.net.Partition([]*netsim.Machine{l.device.m})
	default:
		l.reboot(rng)
	}
}

// Each life has three series of mishaps. Every fourth device is a full member.
func TestLife(t *testing.T) {
	tier.Integration(t)
	seeded.Vary(t)
	for i := range *lives {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			rng := seeded.Rand(t, uint64(i))
			withLife(t, i%4 != 3, rng.IntN(2) == 0, func(l *life) {
				for range 3 {
					for range 1 + rng.IntN(3) {
						l.suffer(rng)
						time.Sleep(upTo(rng, 5*time.Second, time.Minute))
					}
					l.net.Heal()
					l.setClock(0)
					l.wantBack()
				}
			})
		})
	}
}

func inBothRoles(t *testing.T, f func(l *life)) {
	for role, light := range map[string]bool{"light": true, "full": false} {
		t.Run(role, func(t *testing.T) { withLife(t, light, true, f) })
	}
}

func TestLife_ContinuesAbovePredecessor(t *testing.T) {
	tier.Integration(t)
	inBothRoles(t, func(l *life) {
		for i, stop := range []func(){l.device.cutPower, l.device.shutDown} {
			before := l.device.node.Load().ID()
			stop()
			l.device.resetState()
			l.setClock(-time.Duration(i+1) * 2 * time.Minute)
			l.device.boot()
			l.wantBack()
			if now := l.device.node.Load().ID(); now.ID != before.ID || now.Generation <= before.Generation {
				l.t.Errorf("the device is %v, want a generation above %v", now, before)
			}
		}
	})
}

func TestLife_CloneWithEarlierClock(t *testing.T) {
	tier.Integration(t)
	inBothRoles(t, func(l *life) {
		original := l.device.node.Load()
		clone := &lifeDevice{joinHost: l.host(), light: l.device.light, token: l.device.token}
		clone.state = clone.files.StatePath()
		from, to := l.device.files, clone.files
		for source, target := range map[string]string{from.CA: to.CA, from.Cert: to.Cert, from.Key: to.Key} {
			putFile(l.t, target, getFile(l.t, source))
		}
		seed := l.member("seed", 0) // it lists the original, but has no session with it
		l.net.Block(seed.m, l.device.m)
		to.Seeds = []string{seed.start().knows(4).addr()}
		l.setClock(-2 * time.Minute)
		clone.boot()
		defer clone.cutPower()
		eventually(l.t, backWithin, "the clone stops", clone.gaveUp.Load)
		if err := original.Err(); err != nil {
			l.t.Errorf("the original has stopped: %v", err)
		}
	})
}

func TestLife_ClockIsSetLate(t *testing.T) {
	withLife(t, true, false, func(l *life) {
		for _, skew := range []time.Duration{-8 * time.Hour, 2 * lifeDay} {
			l.setClock(skew)
			l.replaceHost()
			time.Sleep(10 * time.Second)
			if _, listed := l.device.node.Load().Member(l.api.ID().ID); listed {
				l.t.Errorf("with a clock that is off by %v, the device accepts a new certificate for one day", skew)
			}
			l.setClock(0)
			l.wantBack()
		}
	})
}

// The signer revokes the old certificate, and the new one seems invalid.
func TestLife_RejoinsWithWrongClock(t *testing.T) {
	tier.Integration(t)
	withLife(t, false, true, func(l *life) {
		for _, skew := range []time.Duration{-time.Hour, 100 * lifeDay} {
			l.device.cutPower()
			l.skip(100 * lifeDay)
			l.setClock(skew)
			l.device.boot()
			time.Sleep(30 * time.Second)
			if l.device.node.Load().Err() == nil {
				l.t.Errorf("the device runs with a clock that is off by %v", skew)
			}
			l.setClock(0)
			l.wantBack()
		}
	})
}
