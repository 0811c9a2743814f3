package daemon_test

import (
	"bytes"
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"kith/cluster"
	"kith/control/daemon"
	"kith/port"
)

// This program is kith up with one more service.
func ExampleRun() {
	data, err := os.ReadFile("kith.json")
	if err != nil {
		log.Fatal(err)
	}
	conf, err := cluster.FromJSON(data)
	if err != nil {
		log.Fatal(err)
	}
	upper := func(ctx context.Context, m *port.Message) ([]byte, error) {
		return bytes.ToUpper(m.Data), nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err = daemon.Run(ctx, conf, func(n *cluster.Node) error {
		return n.Handle(8080, "upper", port.Request, port.HandlerFunc(upper))
	})
	if err != nil {
		log.Fatal(err)
	}
}
