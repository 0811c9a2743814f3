package topic_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/topic"
)

var propertySeeds = flag.Int("seeds", 3, "number of seeds of TestProperty; KITH_LONG makes it 300")

// TestProperty plays random histories of partitions, crashes, restarts, subscriptions and slow readers,
// and then compares what each subscription has yielded with what was published (property_check_test.go).
//
// The seed determines the history, but not the order of goroutines at the same instant. To repeat one:
//
//	go test ./topic -seeds 300 -run 'TestProperty/open/seed=17$' -count 10
func TestProperty(t *testing.T) {
	tier.Slow(t)
	seeded.Vary(t)
	seeds := *propertySeeds
	if os.Getenv("KITH_LONG") != "" {
		seeds = 300
	}
	inBothNetworks(t, func(t *testing.T, open bool) {
		for seed := range seeds {
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := newHistory(t, open, uint64(seed))
					h.play()
					h.check()
				})
			})
		}
	})
}

var historyTopics = []string{"a.x", "a.y", "b"}

// A history is one run of the test. One goroutine publishes, subscribes and injects faults, so the order
// of these is known exactly.
type history struct {
	t         *testing.T
	rng       *rand.Rand
	net       testbed
	open      bool
	smallLogs bool
	// stable is the number of hosts that never stop: the seed of a cluster, or those that keep the
	// subscribers of an open network connected.
	stable int

	began    time.Time
	lives    []*life // all, in the order of their start
	current  []*life // by host
	readings []*reading
	troubles []period // partitions and packet loss
	diary    []string // shown if the test fails
	hurry    chan struct{}
	readers  sync.WaitGroup
}

// A period has no end while it lasts.
type period struct{ from, to time.Time }

// A life is one generation of a node.
type life struct {
	period
	name      string
	id        node.ID
	hub       *topic.Hub
	published map[string][]time.Time // by topic; message n has index n-1
}

// A reading is a subscription and all that it has yielded.
type reading struct {
	period
	life    *life
	pattern string
	sub     *topic.Subscription
	prompt  bool
	before  map[streamID]int // the number of messages that preceded Subscribe
	yields  []yield          // belongs to the reader until it has returned
}

type streamID struct {
	life  *life
	topic string
}

// A yield is a message or a gap.
type yield struct {
	topic.Message
	gap *topic.GapError
	at  time.Time
}

func newHistory(t *testing.T, open bool, seed uint64) *history {
	h := &history{t: t, rng: seeded.Rand(t, seed), open: open, smallLogs: seed%3 == 1, hurry: make(chan struct{})}
	configure := func(hub *topic.Hub) {
		if h.smallLogs {
			hub.MaxMessage, hub.Buffer, hub.Budget = 512, 4<<10, 24<<10
		}
	}
	hosts := 5
	if open {
		hosts, h.stable = 8, 3
		h.net = newOpenTestbed(t, seed, h.neighbours(hosts), configure, nil)
	} else {
		h.stable = 1
		h.net = newClusterTestbed(t, hosts, configure)
	}
	h.began, h.current = time.Now(), make([]*life, hosts)
	for i := range hosts {
		h.net.network().SetDelay(h.upTo(40*time.Millisecond), h.upTo(5*time.Millisecond), hostName(i))
		h.begin(i)
	}
	for i := 0; open && i < h.stable; i++ {
		for _, name := range historyTopics {
			h.subscribe(h.current[i], name, 0)
		}
	}
	return h
}

// neighbours puts the stable hosts in a line. Each other host dials one of them and two random hosts.
func (h *history) neighbours(hosts int) [][]int {
	dials := make([][]int, hosts)
	for i := 1; i < hosts; i++ {
		if dials[i] = []int{i - 1}; i >= h.stable {
			dials[i] = []int{h.rng.IntN(h.stable), h.rng.IntN(i), h.rng.IntN(i)}
		}
	}
	return dials
}

func (h *history) upTo(d time.Duration) time.Duration {
	return 1 + time.Duration(h.rng.Int64N(int64(d)))
}

func oneOf[T any](h *history, values ...T) T { return values[h.rng.IntN(len(values))] }

func (h *history) note(format string, args ...any) {
	h.diary = append(h.diary, fmt.Sprintf("%8.3f ", time.Since(h.began).Seconds())+fmt.Sprintf(format, args...))
}

func (h *history) play() {
	for range 3 {
		h.steps(12, oneOf(h, 10*time.Millisecond, 3*time.Second))
		h.trouble()
		time.Sleep(oneOf(h, 0, 2*time.Second, recovery))
	}
	close(h.hurry)
	time.Sleep(recovery)
	if h.open { // where only a later message reveals a loss
		for _, l := range h.current {
			for _, name := range historyTopics {
				if l.to.IsZero() && len(l.published[name]) > 0 {
					h.publish(l, name, 1)
				}
			}
		}
	}
	time.Sleep(time.Minute + 10*time.Second) // until the streams of dead members are closed
	for _, r := range h.readings {
		r.sub.Close()
	}
	h.readers.Wait()
}

// trouble continues during a partition or packet loss. Partitions are shorter than the timeout of a
// session, longer than that, or longer than a log lasts.
func (h *history) trouble() {
	net, began := h.net.network(), time.Now()
	var group []string
	for _, i := range h.rng.Perm(len(h.current))[:1+h.rng.IntN(2)] {
		group = append(group, hostName(i))
	}
	switch other := hostName(h.rng.IntN(len(h.current))); h.rng.IntN(5) {
	case 0:
		h.note("loss")
		net.SetLoss(0.1, group...)
	case 1:
		h.note("cut between %s and %s", group[0], other)
		net.Cut(group[0], other)
	default:
		h.note("partition of %v", group)
		net.Partition(group)
	}
	h.steps(12, oneOf(h, 2*time.Second, 15*time.Second, 15*time.Second, 100*time.Second))
	h.note("healed")
	net.Heal()
	net.SetLoss(0, group...)
	h.troubles = append(h.troubles, period{began, time.Now()})
}

// steps does n random things in about the time d, some of them at the same instant.
func (h *history) steps(n int, d time.Duration) {
	for range n {
		h.step(h.rng.IntN(len(h.current)))
		time.Sleep(oneOf(h, 0, h.upTo(4*d/time.Duration(n))))
	}
}

func (h *history) step(host int) {
	l, dice := h.current[host], h.rng.IntN(20)
	switch {
	case !l.to.IsZero():
		h.net.restart(host)
		h.begin(host)
	case dice < 5 && h.open:
		h.subscribe(l, oneOf(h, historyTopics...), h.pace())
	case dice < 5:
		h.subscribe(l, oneOf(h, "a.x", "a.*", "b", "*"), h.pace())
	case dice < 6 && host >= h.stable:
		h.unsubscribe(l)
	case dice < 8 && host >= h.stable:
		silent := h.rng.IntN(2) == 0
		h.note("%s stops, silently: %v", l.name, silent)
		l.to = time.Now()
		h.net.kill(host, silent)
	default:
		h.publish(l, oneOf(h, historyTopics...), oneOf(h, 1, 1, 3, 40))
	}
}

func (h *history) begin(host int) {
	l := &life{name: fmt.Sprintf("%s#%d", hostName(host), len(h.lives)), published: map[string][]time.Time{}}
	l.from, l.id, l.hub = time.Now(), h.net.id(host), h.net.hub(host)
	h.note("%s starts", l.name)
	h.lives, h.current[host] = append(h.lives, l), l
}

// text returns the data of a message, so that a check can tell from its stream and number what it must be.
func (s streamID) text(seq uint64) string {
	return fmt.Sprintf("%s %s %d%s", s.life.name, s.topic, seq, strings.Repeat(" ", int(seq*97%400)))
}

func (h *history) publish(l *life, name string, count int) {
	h.note("%s publishes %d on %s, after number %d", l.name, count, name, len(l.published[name]))
	for range count {
		began := time.Now()
		err := l.hub.Publish(h.t.Context(), name, []byte(streamID{l, name}.text(uint64(len(l.published[name])+1))))
		if took := time.Since(began); err != nil || took > time.Second {
			h.t.Errorf("%s: Publish(%s) = %v after %v, want nil within 1s", l.name, name, err, took)
		}
		l.published[name] = append(l.published[name], time.Now())
	}
}

// pace returns the pause of a reader after each message.
func (h *history) pace() time.Duration {
	return oneOf(h, 0, 0, 0, 200*time.Millisecond, 90*time.Second)
}

func (h *history) subscribe(l *life, pattern string, pause time.Duration) {
	h.note("%s subscribes to %s, pausing %v", l.name, pattern, pause)
	sub, err := l.hub.Subscribe(pattern)
	if err != nil {
		h.t.Fatalf("%s: Subscribe(%s) = %v", l.name, pattern, err)
	}
	r := &reading{from: time.Now(), life: l, pattern: pattern, sub: sub, prompt: pause == 0, before: map[streamID]int{}}
	for _, publisher := range h.lives {
		for name, times := range publisher.published {
			r.before[streamID{publisher, name}] = len(times)
		}
	}
	h.readings = append(h.readings, r)
	h.readers.Go(func() { h.read(r, pause) })
}

func (h *history) read(r *reading, pause time.Duration) {
	for m, err := range r.sub.Messages(h.t.Context()) {
		gap, isGap := errors.AsType[*topic.GapError](err)
		if isGap {
			m = topic.Message{Topic: gap.Topic, From: gap.From, Publisher: gap.Publisher}
		} else if err != nil {
			if !errors.Is(err, topic.ErrClosed) {
				h.t.Errorf("%s: Messages ends with %v, want ErrClosed", r.life.name, err)
			}
			return
		}
		r.yields = append(r.yields, yield{m, gap, time.Now()})
		select {
		case <-h.hurry:
		case <-time.After(pause):
		}
	}
}

func (h *history) unsubscribe(l *life) {
	if i := slices.IndexFunc(h.readings, func(r *reading) bool { return r.life == l && r.to.IsZero() }); i >= 0 {
		h.note("%s unsubscribes from %s", l.name, h.readings[i].pattern)
		h.readings[i].to = time.Now()
		h.readings[i].sub.Close()
	}
}
