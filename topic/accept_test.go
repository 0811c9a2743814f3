package topic_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/topic"
)

func defaultHub(*topic.Hub) {}

func mustSubscribe(t *testing.T, hub *topic.Hub, pattern string) *topic.Subscription {
	t.Helper()
	sub, err := hub.Subscribe(pattern)
	if err != nil {
		t.Fatalf("Subscribe(%s) = %v", pattern, err)
	}
	return sub
}

func mustPublish(t *testing.T, hub *topic.Hub, name string, data []byte) {
	t.Helper()
	if err := hub.Publish(t.Context(), name, data); err != nil {
		t.Fatalf("Publish(%s) = %v", name, err)
	}
}

// A receipt is what a subscription has yielded of one stream.
type receipt struct {
	arrived []time.Time
	lost    int
	gaps    []*topic.GapError
}

// receive reads until count messages have arrived or are lost, and at most for a minute.
func receive(t *testing.T, sub *topic.Subscription, count int) (r receipt) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for m, err := range sub.Messages(ctx) {
		if gap, ok := errors.AsType[*topic.GapError](err); ok {
			r.gaps, r.lost = append(r.gaps, gap), r.lost+int(gap.Count)
		} else if err == nil {
			if r.arrived = append(r.arrived, time.Now()); int(m.Seq) != len(r.arrived)+r.lost {
				t.Errorf("message %d arrives after %d others and %d lost ones", m.Seq, len(r.arrived)-1, r.lost)
				break
			}
		}
		if len(r.arrived)+r.lost >= count {
			break
		}
	}
	return r
}

// expectAll fails the test unless count messages arrive without a gap.
func expectAll(t *testing.T, reader string, sub *topic.Subscription, count int) receipt {
	r := receive(t, sub, count)
	if len(r.arrived) != count || len(r.gaps) > 0 {
		t.Errorf("%s has received %d messages and the gaps %v, want %d and none", reader, len(r.arrived), r.gaps, count)
	}
	return r
}

// The messages follow Subscribe at the same instant, and the publisher exits right after them.
func TestAccept_NoSleepAfterSubscribe(t *testing.T) {
	for name, restarted := range map[string][]int{
		"both have run for a while":     nil,
		"the publisher has just begun":  {1},
		"the subscriber has just begun": {2},
		"both have just begun":          {1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inBothNetworks(t, func(t *testing.T, open bool) {
				synctest.Test(t, func(t *testing.T) {
					net := newTestbed(t, open, 3, defaultHub)
					net.network().SetDelay(20*time.Millisecond, 5*time.Millisecond)
					for _, host := range restarted {
						net.kill(host, false)
						net.restart(host)
					}
					sub := mustSubscribe(t, net.hub(2), "t")
					for range 3 {
						mustPublish(t, net.hub(1), "t", nil)
					}
					if err := net.hub(1).Close(); err != nil {
						t.Errorf("Close = %v", err)
					}
					net.kill(1, false)
					expectAll(t, "the subscriber", sub, 3)
				})
			})
		})
	}
}

const (
	floodBuffer   = 256 << 10
	floodBudget   = 512 << 10
	floodSize     = 32 << 10
	floodMessages = 256 // 16 times the budget
)

func floodHub(hub *topic.Hub) {
	hub.MaxMessage, hub.Buffer, hub.Budget = floodSize, floodBuffer, floodBudget
}

func buffered(hub *topic.Hub) (sum int64) {
	for _, total := range hub.Totals() {
		sum += total.Buffered
	}
	return sum
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// flood lets host 0 publish on each of the topics in turn as fast as it can, and checks the memory of
// all hosts.
func flood(t *testing.T, net testbed, hosts int, topics ...string) {
	before, data := liveHeap(), make([]byte, floodSize)
	for i := range floodMessages {
		mustPublish(t, net.hub(0), topics[i%len(topics)], data)
		for host := range hosts {
			if n := buffered(net.hub(host)); n > floodBudget {
				t.Fatalf("after %d messages, the logs of host %d have %d bytes, want at most %d", i+1, host, n, floodBudget)
			}
		}
	}
	// The hubs could be wrong about their memory. Sessions have buffers too, hence the factor.
	if grown, most := liveHeap()-before, int64(3*hosts*floodBudget); grown > most {
		t.Errorf("the heap has grown by %d bytes, want at most %d", grown, most)
	}
}

// floodTime returns how long the reader on host 1 needs for a flood, after harm has done something.
func floodTime(t *testing.T, open bool, harm func(*testing.T, testbed) (after func())) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		net := newTestbed(t, open, 3, floodHub)
		healthy := mustSubscribe(t, net.hub(1), "t")
		after := harm(t, net)
		var reader sync.WaitGroup
		defer reader.Wait()
		began := time.Now()
		reader.Go(func() {
			expectAll(t, "the healthy reader", healthy, floodMessages)
			took = time.Since(began)
		})
		flood(t, net, 3, "t")
		reader.Wait()
		after()
	})
	return took
}

// stuckOn returns a harm for floodTime: a subscription that is read only afterwards.
func stuckOn(host int, cutOff bool) func(*testing.T, testbed) func() {
	return func(t *testing.T, net testbed) func() {
		sub := mustSubscribe(t, net.hub(host), "t")
		time.Sleep(time.Second)
		if cutOff { // when it follows the stream
			time.AfterFunc(20*time.Millisecond, func() { net.network().Partition([]string{hostName(host)}) })
		}
		return func() {
			net.network().Heal()
			if r := receive(t, sub, floodMessages); r.lost == 0 || len(r.arrived)+r.lost != floodMessages {
				t.Errorf("the stuck reader has %d messages and the gaps %v, want some gap and a sum of %d", len(r.arrived), r.gaps, floodMessages)
			}
		}
	}
}

func TestAccept_StuckReader(t *testing.T) {
	tier.Slow(t)
	inBothNetworks(t, func(t *testing.T, open bool) {
		alone := floodTime(t, open, func(*testing.T, testbed) func() {
			time.Sleep(time.Second)
			return func() {}
		})
		for name, harm := range map[string]func(*testing.T, testbed) func(){
			"on the publisher":         stuckOn(0, false),
			"beside the healthy one":   stuckOn(1, false),
			"on another node":          stuckOn(2, false),
			"on a node that is silent": stuckOn(2, true),
		} {
			t.Run(name, func(t *testing.T) {
				took := floodTime(t, open, harm)
				t.Logf("%v, and %v without the stuck reader", took, alone)
				if took > alone+time.Second {
					t.Errorf("the stuck reader delays the other by %v, want at most 1s", took-alone)
				}
			})
		}
	})
}

// The near host follows the stream long before the far one has learned of it.
func TestAccept_FirstBurstWaitsForDistantNeighbour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newOpenTestbed(t, 1, [][]int{{}, {0}, {0}}, floodHub, nil)
		net.network().SetDelay(50*time.Millisecond, 0, hostName(1))
		far, near := mustSubscribe(t, net.hub(1), "t"), mustSubscribe(t, net.hub(2), "t")
		time.Sleep(time.Second)
		burst(t, net, 32, far, near)
	})
}

// Host 1 takes the stream through host 2, which falls silent with messages that it has not forwarded.
func TestAccept_ForwarderFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newTestbed(t, true, 3, floodHub)
		healthy := mustSubscribe(t, net.hub(1), "t")
		mustSubscribe(t, net.hub(2), "t")
		time.Sleep(time.Second)
		net.network().Cut(hostName(0), hostName(1))
		mustPublish(t, net.hub(0), "t", nil)
		time.Sleep(time.Second)
		net.network().Heal()
		time.Sleep(5 * time.Second)
		if n := net.hub(0).Stats()[0].Subscribers; n != 1 {
			t.Fatalf("%d hosts follow the publisher, want only host 2", n)
		}
		time.AfterFunc(1500*time.Microsecond, func() { net.network().Partition([]string{hostName(2)}) })
		var reader sync.WaitGroup
		defer reader.Wait()
		reader.Go(func() { expectAll(t, "the healthy reader", healthy, 1+32) })
		burst(t, net, 32)
	})
}

// burst lets host 0 publish count large messages, all of which each subscription must receive.
func burst(t *testing.T, net testbed, count int, subs ...*topic.Subscription) {
	var readers sync.WaitGroup
	defer readers.Wait()
	for i, sub := range subs {
		readers.Go(func() { expectAll(t, fmt.Sprint("reader ", i), sub, count) })
	}
	for range count {
		mustPublish(t, net.hub(0), "t", make([]byte, floodSize))
	}
}

// Full logs of all these streams would be eight times the budget.
func TestAccept_BudgetOfManyStreams(t *testing.T) {
	tier.Slow(t)
	inBothNetworks(t, func(t *testing.T, open bool) {
		synctest.Test(t, func(t *testing.T) {
			net := newTestbed(t, open, 3, floodHub)
			var topics []string
			var readers sync.WaitGroup
			defer readers.Wait()
			for i := range 16 {
				name := fmt.Sprint("t.", i)
				topics = append(topics, name)
				mustSubscribe(t, net.hub(2), name) // never read
				healthy := mustSubscribe(t, net.hub(1), name)
				readers.Go(func() { expectAll(t, "the healthy reader of "+name, healthy, floodMessages/16) })
			}
			time.Sleep(time.Second)
			flood(t, net, 3, topics...)
		})
	})
}

// The kinds of records, from docs/internals/WIRE.md.
const openRecord, dataRecord = 8, 15

// recordFields has a letter for each field of the other records: a number, a text or an ID.
var recordFields = map[byte]string{
	1: "t", 2: "t", 3: "n", 4: "nnnn", 5: "nnn", 6: "nn", 7: "n",
	8: "nnnt", 9: "nnntin", 10: "nnt", 11: "nnn", 12: "nn", 13: "nnnn", 14: "n",
}

// splitFrame returns the records of a valid frame.
func splitFrame(frame []byte) (records [][]byte) {
	for len(frame) > 0 {
		size := 1
		if frame[0] == dataRecord {
			size = int(binary.BigEndian.Uint32(frame[5:]))
		} else if recordFields[frame[0]] == "" {
			panic(fmt.Sprint("unknown kind of record: ", frame[0]))
		}
		for _, field := range recordFields[frame[0]] {
			value, n := binary.Uvarint(frame[size:])
			size += map[rune]int{'n': n, 't': n + int(value), 'i': len(node.ID{})}[field]
		}
		records, frame = append(records, frame[:size]), frame[size:]
	}
	return records
}

// A wiretap records the frames of the topic protocol that a member receives. The member must not
// listen, so that it dials all its sessions.
type wiretap struct {
	namingTransport
	mu     sync.Mutex
	frames []p2p.Msg
}

type namingTransport interface {
	p2p.Transport
	CallerName(*p2p.Peer) string
}

func (w *wiretap) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	s, err := w.namingTransport.Dial(ctx, n)
	if err != nil {
		return nil, err
	}
	return tappedSession{s, w}, nil
}

type tappedSession struct {
	p2p.Session
	tap *wiretap
}

func (s tappedSession) Open(channels []p2p.Channel) ([]p2p.MsgReadWriter, error) {
	rws, err := s.Session.Open(channels)
	for i := range rws {
		if channels[i].Name == topic.ProtocolName {
			rws[i] = tappedChannel{rws[i], s.tap}
		}
	}
	return rws, err
}

type tappedChannel struct {
	p2p.MsgReadWriter
	tap *wiretap
}

func (c tappedChannel) ReadMsg() (p2p.Msg, error) {
	msg, err := c.MsgReadWriter.ReadMsg()
	if err == nil {
		c.tap.mu.Lock()
		defer c.tap.mu.Unlock()
		c.tap.frames = append(c.tap.frames, p2p.Msg{Code: msg.Code, Payload: bytes.Clone(msg.Payload)})
	}
	return msg, err
}

// saw reports whether a frame was an open or a data frame, and whether one contained the text.
func (w *wiretap) saw(text string) (stream, data bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, msg := range w.frames {
		for _, record := range splitFrame(msg.Payload) {
			stream = stream || record[0] == openRecord || record[0] == dataRecord
		}
		data = data || bytes.Contains(msg.Payload, []byte(text))
	}
	return stream, data
}

// Only the publisher has the rule, so the guest asks for everything that it can.
func TestAccept_NotAllowedReceivesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		taps := map[string]*wiretap{"billing": {}, "guest": {}}
		c := clustertest.Start(t, func(n *cluster.Node) {
			n.Logger = noLog
			if tap := taps[n.Name]; tap != nil {
				tap.namingTransport = n.Transport.(namingTransport)
				n.Transport, n.ListenAddr, n.Seeds = tap, "", n.Seeds[:1]
			} else {
				n.Seeds = nil
				n.AllowTopics = map[string]topic.Access{"orders.*": {Subscribe: []string{"bill*"}}}
			}
		}, "shop", "billing", "guest")
		const secret = "the number of the card"
		allowed := mustSubscribe(t, c.Node("billing").Topics(), "orders.*")
		var refused []*topic.Subscription
		for _, pattern := range []string{"orders.new", "orders.*", "*"} {
			refused = append(refused, mustSubscribe(t, c.Node("guest").Topics(), pattern))
		}
		for range 3 {
			mustPublish(t, c.Node("shop").Topics(), "orders.new", []byte(secret))
			time.Sleep(time.Second)
		}
		if err := c.Node("shop").Topics().Flush(t.Context()); err != nil {
			t.Errorf("Flush = %v", err)
		}
		expectAll(t, "billing", allowed, 3)
		for _, sub := range refused {
			if r := receive(t, sub, 3); len(r.arrived) > 0 || len(r.gaps) != 1 || r.gaps[0].Reason != topic.NotAllowed {
				t.Errorf("the guest has %d messages and the gaps %v, want only one gap with NotAllowed", len(r.arrived), r.gaps)
			}
		}
		for name, want := range map[string]bool{"billing": true, "guest": false} {
			if stream, data := taps[name].saw(secret); stream != want || data != want {
				t.Errorf("%s has received open or data frames: %v, the data: %v; want %v", name, stream, data, want)
			}
		}
	})
}

// A withholder announces all that its node has, and never sends a message.
type withholder struct{ p2p.MsgReadWriter }

func (w withholder) WriteMsg(msg p2p.Msg) error {
	msg.Payload = slices.Concat(slices.DeleteFunc(splitFrame(msg.Payload), func(record []byte) bool { return record[0] == dataRecord })...)
	if len(msg.Payload) == 0 {
		return nil
	}
	return w.MsgReadWriter.WriteMsg(msg)
}

// Host 0 publishes, and the honest hosts 1 to 4 form a line behind it. The hosts 5 to 7 are neighbours
// of all, so they are the first to announce each message to most of the line.
func TestAccept_NeighboursWithholdMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const honest, count = 5, 50
		dials := [][]int{{}, {0}, {1}, {2}, {3}, {0, 1, 2, 3, 4}, {0, 1, 2, 3, 4}, {0, 1, 2, 3, 4}}
		net := newOpenTestbed(t, 1, dials, defaultHub, func(host int, rw p2p.MsgReadWriter) p2p.MsgReadWriter {
			if host >= honest {
				return withholder{rw}
			}
			return rw
		})
		var readers sync.WaitGroup
		receipts := make([]receipt, len(dials))
		for host := 1; host < len(dials); host++ {
			sub := mustSubscribe(t, net.hub(host), "t")
			readers.Go(func() { receipts[host] = expectAll(t, hostName(host), sub, count) })
		}
		time.Sleep(time.Second)
		var published []time.Time
		for range count {
			published = append(published, time.Now())
			mustPublish(t, net.hub(0), "t", nil)
			time.Sleep(500 * time.Millisecond)
		}
		readers.Wait()
		var delays []time.Duration
		for i, at := range receipts[honest-1].arrived {
			delays = append(delays, at.Sub(published[i]))
		}
		slices.Sort(delays)
		if len(delays) == count && delays[count/2] > 100*time.Millisecond {
			t.Errorf("the median delay at the end of the line is %v, want at most 100ms", delays[count/2])
		}
	})
}
