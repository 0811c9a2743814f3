package backend

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"iter"
	"net"
	"strings"
	"testing"
	"time"

	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/p2p"
	"kith/port"
)

// The proxy has a real socket, so the test runs in real time. The end of the session replaces an outage.
func TestProxy_ConnectionsResume(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := clustertest.Start(t, nil, "a", "b")
	ln, err := c.Node("b").Listen(7, "")
	check(err)
	b := New(c.Node("a"), nil, Info{})
	defer b.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	docs, err := operations{b, new(admin.Server)}.proxy(ctx, proxyArgs{Listen: "0", Users: "all", ResumeTimeout: "7m"})
	check(err)
	next, stop := iter.Pull(iter.Seq[any](docs))
	defer stop()
	first, _ := next()
	notes := make(chan string, 2)
	go func() {
		defer close(notes)
		for range cap(notes) {
			doc, _ := next()
			notes <- fmt.Sprint(doc)
		}
	}()
	defer func() {
		cancel()
		for range notes {
		}
	}()

	client, err := net.Dial("tcp", first.(admin.Proxy).Address)
	check(err)
	defer client.Close()
	check(client.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(client, "CONNECT B.kith:7 HTTP/1.0\r\n\r\n")
	check(err)
	in := bufio.NewReader(client)
	if status, err := in.ReadString('\n'); !strings.Contains(status, " 200 ") {
		t.Fatalf("the proxy answers %q, %v", status, err)
	}
	service, err := ln.Accept()
	check(err)
	if got := service.(*port.Conn).ResumeTimeout(); got != 7*time.Minute {
		t.Errorf("ResumeTimeout = %v, want 7m", got)
	}
	c.Node("a").Server().Peers()[0].Disconnect(p2p.DiscNetworkError)
	for _, want := range []string{"port 7 of b is interrupted", "port 7 of b continues"} {
		if got := <-notes; !strings.Contains(got, want) {
			t.Errorf("the note is %q, want %q", got, want)
		}
	}
	_, err = io.WriteString(service, "later")
	check(err)
	check(service.Close())
	if got, err := io.ReadAll(in); string(got) != "\r\nlater" || err != nil {
		t.Errorf("the client reads %q, %v", got, err)
	}
}
