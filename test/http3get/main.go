// Http3get writes the body of a URL to its standard output, for tools/home_test.sh.
//
// When a node restarts, the server sees the client at a new port, as after a restart of a NAT router. It learns
// that port only from the client's next packet. Browsers send keep-alives for this reason, and so does this
// program. Debian's curl lacks HTTP/3, and the client of ngtcp2 sends none.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
)

// window is small, so that data which the test reads after a fault was also sent after it.
const window = 64 << 10

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: http3get URL")
	}
	client := http.Client{Transport: &http3.Transport{QUICConfig: &quic.Config{
		KeepAlivePeriod:            10 * time.Second,
		MaxIdleTimeout:             2 * time.Minute,
		InitialStreamReceiveWindow: window,
		MaxStreamReceiveWindow:     window,
	}}}
	response, err := client.Get(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		log.Fatalf("%s: %s", os.Args[1], response.Status)
	}
	if _, err := io.Copy(os.Stdout, response.Body); err != nil {
		log.Fatal(err)
	}
}
