package topic_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/crypto"
	"kith/topic"
)

// A pair is a cluster of a publisher named pub and a subscriber named sub.
type pair struct {
	*clustertest.Cluster
	t *testing.T
}

func inPair(t *testing.T, setup func(*cluster.Node), f func(*testing.T, pair)) {
	synctest.Test(t, func(t *testing.T) {
		f(t, pair{clustertest.Start(t, func(n *cluster.Node) {
			if n.Logger = slog.New(slog.DiscardHandler); setup != nil {
				setup(n)
			}
		}, "pub", "sub"), t})
	})
}

func (p pair) subscribe(pattern string) *topic.Subscription {
	p.t.Helper()
	sub, err := p.Node("sub").Topics().Subscribe(pattern)
	if err != nil {
		p.t.Fatal(err)
	}
	return sub
}

func (p pair) publish(name string, messages ...string) {
	p.t.Helper()
	for _, m := range messages {
		if err := p.Node("pub").Topics().Publish(p.t.Context(), name, []byte(m)); err != nil {
			p.t.Fatal(err)
		}
	}
}

// expect reads for a time, and compares the messages and the gaps.
func (p pair) expect(sub *topic.Subscription, within time.Duration, want string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), within)
	defer cancel()
	var got []string
	for m, err := range sub.Messages(ctx) {
		if gap, ok := errors.AsType[*topic.GapError](err); ok {
			got = append(got, fmt.Sprintf("(%d %v)", gap.Count, gap.Reason))
		} else if err == nil {
			got = append(got, string(m.Data))
		}
	}
	if text := strings.Join(got, " "); text != want {
		p.t.Errorf("the subscription has yielded %q, want %q", text, want)
	}
}

func TestHub_Errors(t *testing.T) {
	invalid := errors.New("invalid")
	inPair(t, func(n *cluster.Node) {
		n.AllowTopics = map[string]topic.Access{"closed.*": {Publish: []string{"sub"}}, "closed.but": {Publish: []string{"p*"}}}
		n.Topics().MaxMessage = 4
		n.Topics().Validate = func(m topic.Message) error { return map[string]error{"bad": invalid}[string(m.Data)] }
	}, func(t *testing.T, p pair) {
		hub := p.Node("pub").Topics()
		for _, c := range []struct {
			name, data string
			want       error
		}{
			{"t", "1234", nil},
			{"t", "12345", topic.ErrTooLarge},
			{"", "", topic.ErrBadTopic},
			{"t*", "", topic.ErrBadTopic},
			{"closed.x", "", topic.ErrNotAllowed},
			{"closed.but", "", nil},
			{"t", "bad", topic.ErrRejected},
			{"t", "bad", invalid},
		} {
			if err := hub.Publish(t.Context(), c.name, []byte(c.data)); !errors.Is(err, c.want) {
				t.Errorf("Publish(%q, %q) = %v, want %v", c.name, c.data, err, c.want)
			}
		}
		if err := hub.Publish(t.Context(), "t", []byte("12345")); err == nil || !strings.Contains(err.Error(), "Hub.MaxMessage") {
			t.Errorf("Publish of too large a message = %v, want an error that names Hub.MaxMessage", err)
		}
		for pattern, want := range map[string]string{"chat.>": `write "chat.*"`, ">": `write "*"`} {
			if _, err := hub.Subscribe(pattern); !errors.Is(err, topic.ErrBadTopic) || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("Subscribe(%q) = %v, want ErrBadTopic and %s", pattern, err, want)
			}
		}
		sub, _ := hub.Subscribe("t")
		if err := hub.Close(); err != nil {
			t.Errorf("Close = %v", err)
		}
		_, err := hub.Subscribe("t")
		all := []error{err, hub.Publish(t.Context(), "t", nil), hub.Flush(t.Context())}
		for _, err := range sub.Messages(t.Context()) {
			all = append(all, err)
		}
		if len(all) != 4 || slices.ContainsFunc(all, func(err error) bool { return !errors.Is(err, topic.ErrClosed) }) {
			t.Errorf("after Close, Subscribe, Publish, Flush and Messages return %v, want ErrClosed", all)
		}
	})
}

func TestHub_InvalidFields(t *testing.T) {
	key, _ := crypto.GenerateKey()
	for want, hub := range map[string]*topic.Hub{
		"set PrivateKey":  {},
		"MaxMessage":      {PrivateKey: key, MaxMessage: topic.MaxMessage + 1},
		"negative":        {PrivateKey: key, Budget: -1},
		"only at the end": {PrivateKey: key, Allow: map[string]topic.Access{"*.a": {}}},
		"who subscribes":  {PrivateKey: key, Allow: map[string]topic.Access{"a": {Subscribe: []string{}}}},
		"has no patterns": {PrivateKey: key},
	} {
		if _, err := hub.Subscribe("a*"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Subscribe = %v, want an error with %q", err, want)
		}
		if err := hub.Close(); err != nil {
			t.Errorf("Close = %v", err)
		}
	}
}

func TestSubscribe_Limits(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		var last *topic.Subscription
		for i := range topic.MaxRoots {
			last = p.subscribe(fmt.Sprint(i, strings.Repeat("r", 200)))
		}
		hub := p.Node("sub").Topics()
		if _, err := hub.Subscribe("room.0"); !errors.Is(err, topic.ErrBusy) {
			t.Errorf("Subscribe to one root too many = %v, want ErrBusy", err)
		}
		last.Close()
		for i := range topic.MaxPatterns - topic.MaxRoots + 1 {
			last = p.subscribe(fmt.Sprint("room.", i))
		}
		if _, err := hub.Subscribe("room.x"); !errors.Is(err, topic.ErrBusy) {
			t.Errorf("Subscribe to one pattern too many = %v, want ErrBusy", err)
		}
		p.publish(fmt.Sprint("room.", topic.MaxPatterns-topic.MaxRoots), "a")
		p.expect(last, time.Second, "a")
	})
}

func TestMessages_ContinuesAfterBreak(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		sub := p.subscribe("a.*")
		p.publish("a.x", "1", "2", "3")
		p.publish("b", "other")
		for m, err := range sub.Messages(t.Context()) {
			if err != nil || m.Topic != "a.x" || m.From != p.Node("pub").ID() || m.Publisher != "pub" || m.Seq != 1 {
				t.Errorf("the first message is %+v, %v", m, err)
			}
			break
		}
		p.expect(sub, time.Second, "2 3")
	})
}

func TestSubscribe_AgainBeginsAtTheNewTime(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		sub := p.subscribe("t")
		p.publish("t", "1")
		p.expect(sub, time.Second, "1")
		sub.Close()
		sub = p.subscribe("t") // before the publisher has learned of the Close
		p.publish("t", "2")
		p.expect(sub, time.Second, "2")
		sub.Close()
		p.publish("t", "3")
		time.Sleep(time.Second)
		sub = p.subscribe("*")
		p.publish("t", "4")
		p.expect(sub, time.Second, "4")
	})
}

func TestRejectedMessagesAreGaps(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		hub := p.Node("sub").Topics()
		hub.MaxMessage = 3
		hub.Validate = func(m topic.Message) error { return map[string]error{"bad": errors.New("bad")}[string(m.Data)] }
		sub := p.subscribe("t")
		p.publish("t", "a", "bad", "long", "", "b", "bad")
		p.expect(sub, time.Second, "a (2 rejected)  b (1 rejected)")
	})
}

func TestEndOfPublisher(t *testing.T) {
	for name, c := range map[string]struct {
		end         func(pair)
		soon, later string
	}{
		"close":                  {func(p pair) { p.Node("pub").Close() }, "a", ""},
		"close without sessions": {func(p pair) { time.Sleep(10 * time.Minute); p.Node("pub").Close() }, "a", ""},
		"crash":                  {func(p pair) { time.Sleep(time.Second); p.Kill("pub") }, "a", "(0 ended)"},
		"restart":                {func(p pair) { time.Sleep(time.Second); p.Restart("pub"); p.publish("t", "b") }, "a (0 ended) b", ""},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, nil, func(t *testing.T, p pair) {
				sub := p.subscribe("t")
				p.publish("t", "a")
				c.end(p)
				p.expect(sub, 50*time.Second, c.soon)
				p.expect(sub, 5*time.Minute, c.later)
			})
		})
	}
}

func TestPartition(t *testing.T) {
	for length, want := range map[time.Duration]string{20 * time.Second: "b c", 5 * time.Minute: "(2 unreachable)"} {
		inPair(t, nil, func(t *testing.T, p pair) {
			sub := p.subscribe("t")
			p.publish("t", "a")
			p.expect(sub, time.Second, "a")
			p.Network.Cut("pub", "sub")
			p.publish("t", "b", "c")
			if length > time.Minute {
				p.expect(sub, length, "(0 ended)")
			} else {
				p.expect(sub, length, "")
			}
			p.Network.Heal()
			p.expect(sub, 2*time.Minute, want)
		})
	}
}

func TestFlush(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		hub := p.Node("pub").Topics()
		p.subscribe("t") // that the program does not read is no obstacle
		time.Sleep(time.Second)
		p.publish("t", "a")
		p.publish("other", "a")
		if err := hub.Flush(t.Context()); err != nil || p.Node("sub").Topics().Stats()[0].Received.Messages != 1 {
			t.Errorf("Flush = %v, and the subscriber has %+v", err, p.Node("sub").Topics().Stats())
		}
		p.Network.Cut("pub", "sub")
		p.publish("t", "b")
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := hub.FlushTopic(ctx, "other"); err != nil {
			t.Errorf("FlushTopic of a topic without subscribers = %v", err)
		}
		const want = "topic: flush: no acknowledgement from sub: no answer in time"
		if err := hub.Flush(ctx); !errors.Is(err, context.DeadlineExceeded) || err.Error() != want {
			t.Errorf("Flush = %v, want %s", err, want)
		}
		ctx, cancel = context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		const cutOff = "topic: flush: no acknowledgement from sub: this node has been cut off from its cluster"
		if err := hub.Flush(ctx); !errors.Is(err, context.DeadlineExceeded) || err.Error() != cutOff {
			t.Errorf("Flush after the death of the only other member = %v, want %s", err, cutOff)
		}
	})
}

func TestFlush_FailsIfCloseGivesUp(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		hub := p.Node("pub").Topics()
		p.subscribe("t")
		time.Sleep(time.Second)
		p.Network.SetDelay(1200*time.Millisecond, 0)
		p.publish("t", "a")
		flushed := make(chan error)
		go func() { flushed <- hub.Flush(t.Context()) }()
		synctest.Wait()
		for _, err := range []error{hub.Close(), <-flushed} {
			if e, ok := errors.AsType[*topic.FlushError](err); !ok || !slices.Equal(e.Subscribers, []string{"sub"}) {
				t.Errorf("Close or Flush = %v, want an error that names sub", err)
			}
		}
	})
}

func TestAllow_FollowsSetAllow(t *testing.T) {
	inPair(t, func(n *cluster.Node) {
		n.AllowTopics = map[string]topic.Access{"public": {Publish: []string{"*"}, Subscribe: []string{"*"}}}
	}, func(t *testing.T, p pair) {
		sub := p.subscribe("*")
		p.publish("t", "a")
		p.expect(sub, time.Second, "a")
		for host, want := range map[string]string{"pub": "(0 not-allowed) p", "sub": "p"} {
			p.Node(host).SetAllow(0, []string{"friend"})
			time.Sleep(1100 * time.Millisecond)
			p.publish("t", "secret")
			p.publish("public", "p")
			p.expect(sub, 3*time.Second, want)
			p.Node(host).SetAllow(0, []string{"*"})
			p.expect(sub, 3*time.Second, "secret")
		}
	})
}

func TestStats_SlowReader(t *testing.T) {
	inPair(t, func(n *cluster.Node) { n.Topics().Buffer = 10_000 }, func(t *testing.T, p pair) {
		sub, _ := p.subscribe("t"), p.subscribe("unused.*")
		p.publish("t", slices.Repeat([]string{strings.Repeat("x", 1000)}, 50)...)
		time.Sleep(2 * time.Second)
		stats := p.Node("sub").Topics().Stats()
		if len(stats) != 2 || stats[1].Topic != "unused.*" {
			t.Fatalf("Stats = %+v, want t and unused.*", stats)
		}
		if s := stats[0]; s.Received != (topic.Volume{Messages: 50, Bytes: 50_000}) || s.Slowest != "sub" || s.Behind != 50 || s.Buffered > 10_000 ||
			s.Rate <= 0 || s.Publishers != 1 || s.Subscriptions != 1 || !s.LastLoss.Local || s.LastLoss.Reason != topic.Slow {
			t.Errorf("the subscriber has %+v", s)
		}
		if s := p.Node("pub").Topics().Stats()[0]; s.Published.Messages != 50 || s.Sent != s.Published || s.Subscribers != 1 || s.Behind != 0 || s.Waited == 0 {
			t.Errorf("the publisher has %+v", s)
		}
		for _, err := range sub.Messages(t.Context()) {
			gap, ok := errors.AsType[*topic.GapError](err)
			if total := p.Node("sub").Topics().Totals()[0]; !ok || gap.Count == 0 || total.Lost[topic.Slow] != gap.Count || total.Gaps != 1 {
				t.Errorf("after %v the total is %+v", err, total)
			}
			break
		}
	})
}

// On a fast network, the subscriber begins to follow while the publisher still adds to its last batch.
func TestSubscribe_BetweenTwoMessagesOfABatch(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		p.Network.SetDelay(250*time.Microsecond, 0)
		p.subscribe("jobs.other") // opens the session
		p.publish("jobs.other", "")
		time.Sleep(time.Second)

		p.publish("jobs.7", "started")
		time.Sleep(2 * time.Millisecond)
		sub := p.subscribe("jobs.7")
		time.Sleep(3 * time.Millisecond)
		p.publish("jobs.7", "done")
		p.expect(sub, time.Second, "done")
	})
}
