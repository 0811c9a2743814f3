package examples

import (
	"log"

	"kith/crypto"
	"kith/discover"
	"kith/node"
	"kith/p2p"
)

// A service in an open network keeps its slots for callers.
func Example_openService() {
	key, err := crypto.LoadKey("node.key")
	if err != nil {
		log.Fatal(err)
	}
	boot, err := node.Parse("enode://…@boot.example.org:30303")
	if err != nil {
		log.Fatal(err)
	}
	srv := &p2p.Server{
		PrivateKey: key, ListenAddr: ":30303", Protocols: []p2p.Protocol{MyProtocol()},
		Discovery: []p2p.Discovery{discover.New(boot)},
		Policy:    p2p.OnDemand, // on the service and on its callers
	}
	if err := srv.Start(); err != nil {
		log.Fatal(err)
	}
	defer srv.Close()
}
