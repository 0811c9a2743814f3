package dash_test

import (
	"fmt"
	"log"
	"net/http"

	"kith/cluster"
	"kith/dash"
)

func ExampleServer() {
	n := new(cluster.Node) // it may be started later
	s := &dash.Server{Node: n, Addr: "127.0.0.1:0"}
	if err := s.Start(); err != nil {
		log.Fatal(err)
	}
	defer s.Close()

	// A browser opens s.URL(). A supervisor asks the probe, which fails until the node has joined.
	reply, err := http.Get(s.URL() + "readyz")
	if err != nil {
		log.Fatal(err)
	}
	defer reply.Body.Close()
	fmt.Println(reply.Status)
	// Output: 503 Service Unavailable
}
