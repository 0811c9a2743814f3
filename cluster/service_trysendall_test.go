package cluster_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

func TestService_TrySendAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck, release := context.WithCancel(t.Context())
		defer release()
		c := clustertest.Start(t, nil, "a", "fast", "slow")
		handled := map[string]*atomic.Int64{"fast": {}, "slow": {}}
		for name, count := range handled {
			sink := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
				if name == "slow" {
					<-stuck.Done()
				}
				count.Add(1)
				return nil, nil
			})
			if err := c.Node(name).Handle(1, "sink", port.Send, sink); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		service, data := c.Node("a").Service("sink"), make([]byte, 4000)
		if finish := c.Node("a").Service("none").TrySendAll(data); finish == nil || !errors.Is(finish(t.Context()), cluster.ErrNoProvider) {
			t.Error("TrySendAll without a provider has not led to ErrNoProvider")
		}
		if finish := service.TrySendAll(data); finish == nil || finish(t.Context()) != nil {
			t.Fatal("TrySendAll has not connected through finish")
		}
		sent := int64(1)
		var finish func(context.Context) error
		for ; finish == nil && sent < 10_000; sent++ {
			time.Sleep(time.Millisecond)
			finish = service.TrySendAll(data)
		}
		time.Sleep(time.Second)
		if finish == nil || sent == 2 || handled["fast"].Load() != sent {
			t.Fatalf("the fast provider has %d of %d messages, want all until the other one is full", handled["fast"].Load(), sent)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if e, ok := errors.AsType[*cluster.SendAllError](finish(ctx)); !ok || e.Sent != 1 || len(e.Failed) != 1 || e.Failed[0].Name != "slow" {
			t.Errorf("finish = %v, want that only the slow provider has failed", e)
		}
		release()
		time.Sleep(time.Second)
		if fast, slow := handled["fast"].Load(), handled["slow"].Load(); fast != sent || slow != sent-1 {
			t.Errorf("the providers have handled %d and %d messages, want %d and %d", fast, slow, sent, sent-1)
		}
	})
}
