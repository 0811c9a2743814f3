package topic_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/topic"
)

// withWitnesses is inPair with further members, so that the publisher is not cut off when sub fails. It subscribes to
// orders.*.
func withWitnesses(t *testing.T, setup func(*cluster.Node), f func(pair, *topic.Subscription)) {
	synctest.Test(t, func(t *testing.T) {
		p := pair{clustertest.Start(t, func(n *cluster.Node) {
			if n.Logger = slog.New(slog.DiscardHandler); setup != nil {
				setup(n)
			}
		}, "a", "b", "c", "pub", "sub"), t}
		sub := p.subscribe("orders.*")
		time.Sleep(10 * time.Second)
		f(p, sub)
	})
}

func (p pair) hub() *topic.Hub { return p.Node("pub").Topics() }

func (p pair) cutOffSubscriber() {
	p.Network.Partition([]string{"sub"}, []string{"a", "b", "c", "pub"})
}

// untilVerdict is more than a member needs to be declared dead, and less than a message stays in the log.
const untilVerdict = 20 * time.Second

func (p pair) expectLacking(what string, err error, names ...string) {
	p.t.Helper()
	failed, ok := errors.AsType[*topic.FlushError](err)
	if (len(names) == 0 && err != nil) || (len(names) > 0 && (!ok || !slices.Equal(failed.Subscribers, names))) {
		p.t.Errorf("%s = %v, want the subscribers %q", what, err, names)
	}
}

func TestFlush_ReportsADeathOnce(t *testing.T) {
	for name, flushAfter := range map[string]time.Duration{"while it waits": 0, "after the verdict": untilVerdict, "much later": time.Hour} {
		for _, hadSession := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", session: ", hadSession), func(t *testing.T) {
				withWitnesses(t, nil, func(p pair, _ *topic.Subscription) {
					ctx := p.t.Context()
					if hadSession {
						p.publish("orders.new", "salad")
						p.expectLacking("Flush before the outage", p.hub().Flush(ctx))
					}
					p.cutOffSubscriber()
					p.publish("orders.new", "pizza")
					time.Sleep(flushAfter)
					p.expectLacking("Flush", p.hub().Flush(ctx), "sub")
					p.publish("orders.new", "soup")
					p.expectLacking("the next Flush", p.hub().Flush(ctx))
					p.expectLacking("Close", p.hub().Close())
				})
			})
		}
	}
}

func TestFlush_AllWaitingCallsReportADeath(t *testing.T) {
	withWitnesses(t, nil, func(p pair, _ *topic.Subscription) {
		p.cutOffSubscriber()
		p.publish("orders.new", "pizza")
		results := make(chan error)
		for range 3 {
			go func() { results <- p.hub().FlushTopic(p.t.Context(), "orders.new") }()
		}
		for range 3 {
			p.expectLacking("FlushTopic", <-results, "sub")
		}
	})
}

func TestFlush_TimeoutLeavesADeathToTheNextCall(t *testing.T) {
	withWitnesses(t, nil, func(p pair, _ *topic.Subscription) {
		p.cutOffSubscriber()
		p.publish("orders.new", "pizza")
		ctx, cancel := context.WithTimeout(p.t.Context(), time.Second)
		defer cancel()
		p.expectLacking("Flush with a timeout", p.hub().Flush(ctx), "sub")
		time.Sleep(untilVerdict)
		p.expectLacking("the next Flush", p.hub().Flush(p.t.Context()), "sub")
	})
}

func TestFlush_IgnoresDeathsThatCostNoMessage(t *testing.T) {
	for name, before := range map[string]func(pair, *topic.Subscription){
		"it has confirmed": func(p pair, _ *topic.Subscription) {
			p.publish("orders.new", "pizza")
			time.Sleep(untilVerdict)
			p.cutOffSubscriber()
		},
		"it has unsubscribed": func(p pair, sub *topic.Subscription) {
			p.publish("orders.new", "pizza")
			sub.Close()
			time.Sleep(time.Second)
			p.cutOffSubscriber()
			p.publish("orders.new", "soup")
		},
		"it has left": func(p pair, _ *topic.Subscription) {
			p.publish("orders.new", "pizza")
			p.Node("sub").Close()
			p.publish("orders.new", "soup")
		},
		"it was dead before": func(p pair, _ *topic.Subscription) {
			p.cutOffSubscriber()
			time.Sleep(untilVerdict)
			p.publish("orders.new", "pizza")
		},
		"it is not admitted": func(p pair, _ *topic.Subscription) {
			p.cutOffSubscriber()
			p.publish("orders.secret", "pizza")
		},
		"it wants other topics of the root": func(p pair, _ *topic.Subscription) {
			p.subscribe("news.sport")
			p.publish("orders.new", "pizza")
			time.Sleep(untilVerdict)
			p.cutOffSubscriber()
			p.publish("news.weather", "rain")
		},
		"it has returned and confirmed": func(p pair, _ *topic.Subscription) {
			p.cutOffSubscriber()
			p.publish("orders.new", "pizza")
			time.Sleep(untilVerdict)
			p.Network.Heal()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWitnesses(t, func(n *cluster.Node) {
				n.AllowTopics = map[string]topic.Access{"orders.secret": {Subscribe: []string{"a"}}}
			}, func(p pair, sub *topic.Subscription) {
				before(p, sub)
				time.Sleep(untilVerdict)
				p.expectLacking("Flush", p.hub().Flush(p.t.Context()))
			})
		})
	}
}

func TestFlushTopic_ReportsADeathOnlyForUnconfirmedTopics(t *testing.T) {
	withWitnesses(t, nil, func(p pair, _ *topic.Subscription) {
		p.publish("orders.old", "salad")
		time.Sleep(untilVerdict)
		p.cutOffSubscriber()
		p.publish("orders.new", "pizza")
		time.Sleep(untilVerdict)
		p.expectLacking("FlushTopic(orders.old)", p.hub().FlushTopic(p.t.Context(), "orders.old"))
		p.expectLacking("FlushTopic(orders.new)", p.hub().FlushTopic(p.t.Context(), "orders.new"), "sub")
	})
}

// With many topics, the streams are closed before the next Flush.
func TestFlush_ReportsADeathAfterTheStreamsAreClosed(t *testing.T) {
	withWitnesses(t, nil, func(p pair, _ *topic.Subscription) {
		p.cutOffSubscriber()
		for i := range 100 {
			p.publish(fmt.Sprint("orders.", i), "pizza")
		}
		time.Sleep(time.Hour)
		ctx := p.t.Context()
		p.expectLacking("FlushTopic", p.hub().FlushTopic(ctx, "orders.7"), "sub")
		p.expectLacking("the next FlushTopic", p.hub().FlushTopic(ctx, "orders.7"))
		p.expectLacking("Flush", p.hub().Flush(ctx), "sub")
		p.expectLacking("the next Flush", p.hub().Flush(ctx))
	})
}

func TestClose_ReportsADeathOnlyForMessagesInTheLog(t *testing.T) {
	for after, want := range map[time.Duration][]string{untilVerdict: {"sub"}, time.Hour: nil} {
		withWitnesses(t, nil, func(p pair, _ *topic.Subscription) {
			p.cutOffSubscriber()
			p.publish("orders.new", "pizza")
			time.Sleep(after)
			p.expectLacking(fmt.Sprint("Close after ", after), p.hub().Close(), want...)
		})
	}
}

func TestMessage_BelongsToItsReader(t *testing.T) {
	withWitnesses(t, nil, func(p pair, remote *topic.Subscription) {
		first, _ := p.hub().Subscribe("orders.*")
		second, _ := p.hub().Subscribe("orders.*")
		p.publish("orders.new", "pay 100", "pay 200")
		m, _, err := first.TryNext()
		if err != nil {
			p.t.Fatal(err)
		}
		m.Data[4] = '9'
		_ = append(m.Data, "overwrites the next one"...)
		p.expect(first, time.Second, "pay 200")
		p.expect(second, time.Second, "pay 100 pay 200")
		p.expect(remote, time.Second, "pay 100 pay 200")
	})
}

// Subscriptions overwrite what they read, and leave one after the other. The race detector sees a shared batch even if
// its other reader was faster.
func TestMessage_ReadersOverwriteTheirs(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		want := strings.Repeat("x", 40<<10)
		var readers sync.WaitGroup
		for _, count := range []int{1, 5, 10, 20} {
			sub := p.subscribe("t")
			readers.Go(func() {
				defer sub.Close()
				for m, err := range sub.Messages(t.Context()) {
					if err != nil || string(m.Data) != want[:m.Seq<<11] {
						t.Errorf("message %d is %.10q, %v", m.Seq, m.Data, err)
					}
					clear(m.Data)
					if err != nil || m.Seq == uint64(count) {
						return
					}
				}
			})
		}
		for i := range 20 {
			p.publish("t", want[:(i+1)<<11])
		}
		readers.Wait()
	})
}
