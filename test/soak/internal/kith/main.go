// Command kith is cmd/kith with one addition for the soak test: it reports its live heap on a Unix socket.
package main

import (
	"log"
	"net"
	"os"

	"kith/control/cli"
	"kith/test/soak/internal/liveheap"
)

func main() {
	if socket := os.Getenv(liveheap.SocketVariable); socket != "" {
		ln, err := net.Listen("unix", socket)
		if err != nil {
			log.Fatal(err)
		}
		go func() { log.Fatal(liveheap.Serve(ln)) }()
	}
	cli.Main()
}
