package topic_test

import (
	"context"
	"fmt"
	"log"

	"kith/crypto"
	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/topic"
)

// Two nodes of an open network in memory. In a cluster, cluster.Node.Topics returns the Hub, and Subscribe and
// Publish work in the same way.
func Example() {
	ctx := context.Background()
	var net p2ptest.Network
	defer net.Close()
	start := func(name string) (*p2p.Server, *topic.Hub) {
		key, err := crypto.GenerateKey() // on a real network, the server has the same key
		if err != nil {
			log.Fatal(err)
		}
		hub := &topic.Hub{PrivateKey: key}
		srv := net.Server(name, hub.Protocol())
		if err := srv.Start(); err != nil {
			log.Fatal(err)
		}
		return srv, hub
	}
	a, shop := start("shop")
	defer a.Close()
	b, warehouse := start("warehouse")
	defer b.Close()
	defer warehouse.Close()
	defer shop.Close()
	if err := b.AddPeer(net.Transport("shop").Node(p2ptest.Port)); err != nil {
		log.Fatal(err)
	}

	sub, err := warehouse.Subscribe("orders.new")
	if err != nil {
		log.Fatal(err)
	}
	defer sub.Close()
	if err := shop.Publish(ctx, "orders.new", []byte("3 apples")); err != nil {
		log.Fatal(err)
	}
	for m, err := range sub.Messages(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s: %s\n", m.Topic, m.Data)
		break
	}
	// Output: orders.new: 3 apples
}
