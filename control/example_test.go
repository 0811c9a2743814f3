package control_test

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"kith/cluster"
	"kith/control"
)

// The commands of kith work against this program, and kith leave stops it.
func ExampleServer() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	n := &cluster.Node{CA: "pki/ca.pem", Cert: "pki/a.crt", Key: "pki/a.key", ListenAddr: ":24080"}
	if err := n.Start(); err != nil {
		log.Fatal(err)
	}
	socket := &control.Server{Node: n, OnLeave: stop}
	if err := socket.Start(); err != nil {
		log.Print(err) // the node works without the socket
	}
	defer socket.Close()

	<-ctx.Done()
	stopping, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := n.Shutdown(stopping); err != nil {
		log.Print(err)
	}
}
