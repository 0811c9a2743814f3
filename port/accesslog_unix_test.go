//go:build unix

package port

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"

	"kith/cert"
	"kith/internal/accesslog"
	"kith/node"
)

// BenchmarkAccessLog reports the CPU time of small requests over TLS, without and with an access log. The two
// alternate in short rounds, so that other load affects both alike. The target for on/off is at most 1.05.
func BenchmarkAccessLog(b *testing.B) {
	const round = 1024
	for _, callers := range []int{1, 64} {
		b.Run(fmt.Sprint("x", callers), func(b *testing.B) {
			log := &accesslog.Log{Path: filepath.Join(b.TempDir(), "log"), Logger: slog.Default()}
			log.Start()
			defer log.Close()
			off, on := connectWithLog(b, nil), connectWithLog(b, log)
			spent := make(map[*Client]float64)
			for b.Loop() {
				for _, c := range []*Client{off, on, on, off} {
					spent[c] += requestCPU(b, c, callers, round/callers)
				}
			}
			requests := 2 * round * b.N
			if got := loggedRequests(b, log); got != requests {
				b.Errorf("the log has %d requests, want %d", got, requests)
			}
			b.ReportMetric(spent[off]/float64(requests), "off-cpu-ns/req")
			b.ReportMetric(spent[on]/float64(requests), "on-cpu-ns/req")
			b.ReportMetric(spent[on]/spent[off], "on/off")
		})
	}
}

func connectWithLog(b *testing.B, log *accesslog.Log) *Client {
	ca, err := cert.CreateCA(cert.CAOptions{Name: "bench"})
	if err != nil {
		b.Fatal(err)
	}
	near, far := new(Mux), &Mux{accessLog: log}
	handle(b, far, 1, Request, echo)
	server := &node.Node{Hosts: []string{startTLSNode(b, ca, "far", far).Addr().String()}}
	c, err := near.Connect(b.Context(), startTLSNode(b, ca, "near", near), server, 0, 1)
	if err != nil {
		b.Fatal(err)
	}
	return c
}

func requestCPU(b *testing.B, c *Client, callers, each int) float64 {
	ctx, data := b.Context(), make([]byte, 64)
	began := cpuTime()
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			for range each {
				if _, err := c.Request(ctx, data); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return float64(cpuTime() - began)
}

func loggedRequests(b *testing.B, log *accesslog.Log) (n int) {
	log.Close()
	_, err := accesslog.Read(log.Path, func(e accesslog.Entry) error {
		n += int(e.Count)
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
	return n
}
