package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster/clustertest"
	"kith/port"
)

// TrySend of a service calls that of a client.
func TestService_TrySend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var handled atomic.Int64
		stuck, release := context.WithCancel(t.Context())
		defer release()
		c := clustertest.Start(t, nil, "a", "b")
		sink := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
			<-stuck.Done()
			handled.Add(1)
			return nil, nil
		})
		if err := c.Node("b").Handle(1, "sink", port.Send, sink); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		service, data := c.Node("a").Service("sink"), make([]byte, 4000)
		if service.TrySend(data) || c.Node("a").Service("none").TrySend(data) {
			t.Fatal("TrySend = true without a connected provider")
		}
		if err := service.Send(t.Context(), data); err != nil {
			t.Fatal(err)
		}
		const plenty = 10_000
		began, sent := time.Now(), int64(1)
		for sent < plenty && service.TrySend(data) {
			sent++
		}
		if took := time.Since(began); sent == 1 || sent == plenty || took != 0 {
			t.Errorf("%d messages were sent to a stuck handler in %v, want at most a window at once", sent, took)
		}
		release()
		time.Sleep(time.Second)
		if got := handled.Load(); got != sent {
			t.Errorf("%d messages were handled, want %d", got, sent)
		}
	})
}
