package examples

import (
	"context"
	"errors"

	"kith/cluster"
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
		var gap *topic.GapError
		if errors.As(err, &gap) {
			show("missed messages of", gap.Publisher, gap.Reason) // reload what they would have changed
			continue
		}
		if err != nil {
			return err // ctx has ended, or the node is closed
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
