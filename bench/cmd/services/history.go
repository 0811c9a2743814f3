//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kith/bench/report"
	"kith/internal/netlab"
	"kith/port"
	"kith/topic"
)

// This file gives the two nodes of a used system their history. They stay connected throughout, because a new
// session would forget most of it.

// The ports of the history, besides the measured one.
const (
	historyRequests = 2 + iota
	historyMessages
	historyConns
)

const (
	historyTopics = "history"
	idleConns     = 20
	idleSenders   = 8 // of one-way messages, and on topics
	transferSize  = 5 << 20
)

// Every port answers a request of this length with the bottleneck, so the overload hits the measured port itself.
var (
	expensiveRequest = []byte{0}
	bottleneck       = handler{pool: make(chan struct{}, 2), sleep: 20 * ms} // 100 calls per second
)

// used reports whether the nodes get a history before the measurement.
func (o order) used() bool { return strings.HasSuffix(o.System, report.UsedSystem) }

// answer handles a request of the case or of the history.
func (e *end) answer(ctx context.Context, request []byte) ([]byte, error) {
	if len(request) == len(expensiveRequest) {
		return bottleneck.serve(ctx, request)
	}
	return e.handler.serve(ctx, e.replyTo(request))
}

func (e *end) serveHistory() {
	must(e.node.Handle(historyRequests, "", port.Request, port.HandlerFunc(e.answerKith)))
	must(e.node.Handle(historyMessages, "", port.Send, port.HandlerFunc(discardMessage)))
	go echoConns(get(e.node.Listen(historyConns, "")))
	go discardTopics(get(e.node.Topics().Subscribe(historyTopics + ".*")))
}

func discardMessage(context.Context, *port.Message) ([]byte, error) { return nil, nil }

func discardTopics(sub *topic.Subscription) {
	for _, err := range sub.Messages(context.Background()) {
		must(err)
	}
}

func echoConns(ln net.Listener) {
	for {
		c := get(ln.Accept())
		go func() { get(io.Copy(c, c)) }()
	}
}

// makeHistory leaves all its connections, clients and topics open.
func (e *end) makeHistory(measured call) {
	ctx := context.Background()
	request := measured
	if e.sendsBulk() {
		request = get(e.node.ConnectTo(ctx, nodeName(0), historyRequests)).Request
	}
	var conn net.Conn
	for range idleConns {
		conn = get(e.node.Dial(ctx, fmt.Sprint(nodeName(0), ":", historyConns)))
		echo(conn, transferSize)
	}
	for i := range idleSenders {
		e.sendAndPublish(ctx, fmt.Sprint(historyTopics, ".", i))
	}
	cancelCalls(request)
	overload(request)
	outage()
	echo(conn, 1) // fails if the session was lost
}

func echo(c net.Conn, size int) {
	var writer sync.WaitGroup
	writer.Go(func() { get(c.Write(make([]byte, size))) })
	get(io.CopyN(io.Discard, c, int64(size)))
	writer.Wait()
}

func (e *end) sendAndPublish(ctx context.Context, name string) {
	client := get(e.node.ConnectTo(ctx, nodeName(0), historyMessages))
	for range transferSize / messageSize {
		must(client.Send(ctx, payload))
		must(e.node.Topics().Publish(ctx, name, payload))
	}
	must(e.node.Topics().Flush(ctx))
}

// cancelCalls abandons 500 calls, most of them while they wait for the bottleneck.
func cancelCalls(request call) {
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(200*ms, cancel)
	var all sync.WaitGroup
	for range 500 {
		all.Go(func() {
			if _, err := request(ctx, expensiveRequest); ctx.Err() == nil {
				must(err)
			}
		})
	}
	all.Wait()
}

// overload offers ten times the capacity of the bottleneck for four deadlines.
func overload(request call) {
	ctx, stop := context.WithTimeout(context.Background(), 4*overloadDeadline)
	defer stop()
	var failed atomic.Bool
	arrivals(ctx, 1000, func() {
		ctx, cancel := context.WithTimeout(context.Background(), overloadDeadline)
		defer cancel()
		if _, err := request(ctx, expensiveRequest); err != nil {
			failed.Store(true)
		}
	})
	if !failed.Load() {
		must(errors.New("the history has not overloaded the server"))
	}
}

// outage drops all packets that arrive in the client's network for 2 s.
func outage() {
	get(netlab.Shell(`nft add table inet outage
nft add chain inet outage input '{ type filter hook input priority 0; policy drop; }'
sleep 2
nft delete table inet outage`))
}
