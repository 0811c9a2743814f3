package examples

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
	"kith/p2p"
	"kith/topic"
)

func publishOrder(ctx context.Context, n *cluster.Node) error {
	if err := n.Topics().Publish(ctx, "orders.new", []byte("two pizzas")); err != nil {
		return err
	}
	return n.Topics().Flush(ctx) // optional: waits until the nodes of the subscribers have it
}

func readOrders(ctx context.Context, n *cluster.Node, show func(...any)) error {
	sub, err := n.Topics().Subscribe("orders.*")
	if err != nil {
		return err
	}
	defer sub.Close()
	for m, err := range sub.Messages(ctx) {
		if gap, ok := errors.AsType[*topic.GapError](err); ok {
			show("missed messages of", gap.Publisher, gap.Reason) // reload what they would have changed
			continue
		}
		if err != nil {
			return err // ctx is cancelled, or the node is closed
		}
		show(m.Topic, m.Publisher, m.Seq, string(m.Data)) // orders.new shop-1 1 two pizzas
	}
	return nil
}

func allowOrders(n *cluster.Node) {
	n.AllowTopics = map[string]topic.Access{
		"orders.*": {Publish: []string{"shop-*"}, Subscribe: []string{"billing"}},
	}
}

func openTopics(key *crypto.PrivateKey, then func(*topic.Hub) error) error {
	hub := &topic.Hub{PrivateKey: key}
	srv := &p2p.Server{PrivateKey: key, Protocols: []p2p.Protocol{hub.Protocol()}} // add ways to find nodes
	if err := srv.Start(); err != nil {
		return err
	}
	defer srv.Close()
	defer hub.Close() // runs first, because it sends the last messages
	return then(hub)
}

func TestTopics_Orders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(n *cluster.Node) {
			n.Logger = slog.New(slog.DiscardHandler)
			allowOrders(n)
		}, "shop-1", "billing", "guest")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		shown := make(chan string, 10)
		for _, name := range []string{"billing", "guest"} {
			go readOrders(ctx, c.Node(name), func(words ...any) { shown <- name + ": " + strings.TrimSpace(fmt.Sprintln(words...)) })
		}
		synctest.Wait() // until both have subscribed; no time passes
		if err := publishOrder(ctx, c.Node("shop-1")); err != nil {
			t.Error(err)
		}
		if err := publishOrder(ctx, c.Node("guest")); !errors.Is(err, topic.ErrNotAllowed) {
			t.Errorf("guest publishes: %v, want ErrNotAllowed", err)
		}
		<-ctx.Done()
		var got []string
		for len(shown) > 0 {
			got = append(got, <-shown)
		}
		slices.Sort(got)
		if want := []string{"billing: orders.new shop-1 1 two pizzas", "guest: missed messages of shop-1 not-allowed"}; !slices.Equal(got, want) {
			t.Errorf("shown = %q, want %q", got, want)
		}
	})
}

func TestTopics_OpenNetwork(t *testing.T) {
	err := openTopics(newKey(), func(hub *topic.Hub) error {
		_, err := hub.Subscribe("orders.*")
		return err
	})
	if !errors.Is(err, topic.ErrBadTopic) {
		t.Errorf("Subscribe with * = %v, want ErrBadTopic", err)
	}
}
