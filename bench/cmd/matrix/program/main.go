// Command program is one side of a system of cmd/matrix in Go. programs.go there describes its argument
// and its orders. It is a command of its own so that it can be built with another checkout of Kith.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"kith/bench/load"
	"kith/bench/systems"
)

// An operation makes one call, and returns its reply if it has one.
type operation func(data []byte) ([]byte, error)

const timeout = time.Minute

var (
	ctx  = context.Background()
	args struct {
		API, Address, Control string
		Serves                bool
		StreamPort            int
	}
	counters = map[string]*counter{"sink": {}, "lossy": {}, "topic": {}, "stream": {}}
)

func main() {
	must(json.Unmarshal([]byte(os.Args[1]), &args))
	switch args.API {
	case "rlpx":
		must(load.Answer(systems.Named("kith rlpx"), nil, os.Stdin, os.Stdout))
	case "lines":
		publishLines()
	default:
		start := map[string]func() map[string]operation{"kith": useKith, "nats": useNATS, "kithgrpc": useKithGRPC, "grpc": useGRPC}
		obeyAll(start[args.API]())
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func get[T any](v T, err error) T {
	must(err)
	return v
}

// publishLines is the fastest counterpart of kith pub. The command nats waits for the broker after each line.
func publishLines() {
	nc := connectNATS()
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(make([]byte, 1<<20), 8<<20)
	for lines.Scan() {
		must(nc.Publish("logs", lines.Bytes()))
	}
	must(lines.Err())
	must(nc.FlushTimeout(timeout))
}

// A counter counts the bytes that have arrived. It has one taker at a time.
type counter struct {
	tally load.Tally
	taken int64
}

func (c *counter) Write(b []byte) (int, error) {
	c.tally.Add(int64(len(b)))
	return len(b), nil
}

func (c *counter) handle(data []byte) []byte {
	c.tally.Add(int64(len(data)))
	return nil
}

func take(request []byte) []byte {
	var name string
	var wanted, ms int64
	get(fmt.Sscan(string(request), &name, &wanted, &ms))
	c := counters[name]
	c.tally.Until(c.taken+wanted, time.Duration(ms)*time.Millisecond)
	n := min(wanted, c.tally.Delivered()-c.taken)
	c.taken += n
	return strconv.AppendInt(nil, n, 10)
}

func echo(data []byte) []byte { return data }

type order struct {
	Op, Counter                            string
	Size, Callers, Count, Window, Patience int
}

func obeyAll(operations map[string]operation) {
	for outcome := "{}"; ; {
		var o *order
		answer := get(http.Post(args.Control, "application/json", bytes.NewBufferString(outcome)))
		must(json.NewDecoder(answer.Body).Decode(&o))
		must(answer.Body.Close())
		outcome = "null"
		if o != nil {
			outcome = fmt.Sprintf(`{"bytes": %d}`, o.obey(operations))
		}
	}
}

// obey returns the bytes that have arrived.
func (o *order) obey(operations map[string]operation) (arrived int) {
	once, payload := operations[o.Op], make([]byte, o.Size)
	if o.Counter == "" {
		return o.call(once, payload, o.Count)
	}
	for left, earlier := o.Count, 0; left+earlier > 0; {
		n := min(o.Window, left)
		o.call(once, payload, n)
		taken := get(operations["take"](fmt.Appendf(nil, "%s %d %d", o.Counter, earlier*o.Size, o.Patience)))
		arrived += get(strconv.Atoi(string(taken)))
		left -= n
		earlier = n
	}
	return arrived
}

// call makes n calls, and returns the bytes of their replies.
func (o *order) call(once operation, payload []byte, n int) int {
	var callers sync.WaitGroup
	var made, replied atomic.Int64
	for range min(o.Callers, n) {
		callers.Go(func() {
			for made.Add(1) <= int64(n) {
				replied.Add(int64(len(get(once(payload)))))
			}
		})
	}
	callers.Wait()
	return int(replied.Load())
}
