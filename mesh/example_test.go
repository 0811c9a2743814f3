//go:build !nosecp256k1

package mesh_test

import (
	"context"
	"fmt"
	"log"

	"kith/crypto"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
)

// Alice dials Bob, of whom she knows only the ID.
func Example() {
	start := func(network *mesh.Network) *p2p.Server {
		key, err := crypto.GenerateKey()
		if err != nil {
			log.Fatal(err)
		}
		srv := &p2p.Server{PrivateKey: key, ListenAddr: "127.0.0.1:0", Mesh: network}
		if err := srv.Start(); err != nil {
			log.Fatal(err)
		}
		return srv
	}
	relay := start(&mesh.Network{Serve: &mesh.Limits{}})
	defer relay.Close()
	relays := []*node.Node{relay.Self()}

	ctx := context.Background()
	home := &mesh.Network{Relays: relays}
	bob := start(home)
	defer bob.Close()
	if err := home.Wait(ctx); err != nil {
		log.Fatal(err)
	}

	alice := start(&mesh.Network{Relays: relays})
	defer alice.Close()
	lease, err := alice.Dial(ctx, &node.Node{ID: bob.Self().ID})
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release()
	fmt.Println("TLS:", mesh.IsTLS(lease.Peer()))
	// Output: TLS: true
}
