// Https is the member that tools/https_test.sh and bench/https.sh run. It joins with the token in KITH_INVITATION:
//
//	https -serve                            provides the service echo
//	https -callers 64 -calls 100 -size 64   makes that many calls with each caller
//	https -steady 90s                       calls 20 times a second, and prints the failures and the longest pause in ms
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"kith/cluster"
	"kith/port"
)

var (
	serve   = flag.Bool("serve", false, "provide the service")
	steady  = flag.Duration("steady", 0, "how long to call at a steady rate")
	callers = flag.Int("callers", 1, "concurrent callers")
	calls   = flag.Int("calls", 1, "calls of each caller")
	size    = flag.Int("size", 64, "bytes of a request")
)

func main() {
	flag.Parse()
	ctx := context.Background()
	n, err := cluster.Join(ctx, os.Getenv("KITH_INVITATION"), "pki")
	must(err)
	must(n.Start())
	defer n.Close()
	must(n.AwaitJoin(ctx))
	switch {
	case *serve:
		echo := func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil }
		must(n.Handle(8080, "echo", port.Request, port.HandlerFunc(echo)))
		<-n.Done()
		must(n.Err())
	case *steady > 0:
		callSteadily(ctx, reachEcho(ctx, n))
	default:
		load(ctx, reachEcho(ctx, n))
	}
}

func reachEcho(ctx context.Context, n *cluster.Node) *cluster.Service {
	echo := n.Service("echo")
	_, err := echo.Request(ctx, nil)
	must(err)
	fmt.Println("ready")
	return echo
}

func load(ctx context.Context, echo *cluster.Service) {
	request := make([]byte, *size)
	var running sync.WaitGroup
	for range *callers {
		running.Go(func() {
			for range *calls {
				_, err := echo.Request(ctx, request)
				must(err)
			}
		})
	}
	running.Wait()
}

func callSteadily(ctx context.Context, echo *cluster.Service) {
	var failed int
	var longest time.Duration
	last := time.Now()
	for end := last.Add(*steady); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		_, err := echo.Request(ctx, nil)
		longest = max(longest, time.Since(last))
		if err != nil {
			log.Print(err)
			failed++
			continue
		}
		last = time.Now()
	}
	fmt.Println("result", failed, longest.Milliseconds())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
