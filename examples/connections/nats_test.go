package connections

import (
	"context"
	"net"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"kith/cluster"
)

// connectNATS connects to the server of a member that has run "kith expose 4222". The URL is nats://MEMBER:4222.
func connectNATS(n *cluster.Node, url string, options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(url, append(options, nats.SetCustomDialer(natsDialer{n}), nats.SkipHostLookup())...)
}

type natsDialer struct{ node *cluster.Node }

func (d natsDialer) Dial(network, address string) (net.Conn, error) {
	return d.node.DialContext(context.Background(), network, address)
}

// JetStream stores a message for a consumer that does not exist yet. The server is a real one.
func TestJetStream(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	broker, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
	check(err)
	broker.Start()
	defer broker.WaitForShutdown()
	defer broker.Shutdown()
	if !broker.ReadyForConnections(timeout) {
		t.Fatal("the server has not started")
	}
	l := newLab(t)
	app := l.node("app")
	l.up("queue1")
	l.expose("queue1", 4222, broker.Addr())

	conn, err := connectNATS(app, "nats://queue1:4222", nats.Timeout(timeout))
	check(err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	check(err)
	stream, err := js.CreateStream(l.context(), jetstream.StreamConfig{Name: "orders", Subjects: []string{"orders.*"}})
	check(err)
	_, err = js.Publish(l.context(), "orders.new", []byte("two pizzas"))
	check(err)
	consumer, err := stream.CreateConsumer(l.context(), jetstream.ConsumerConfig{Durable: "kitchen"})
	check(err)
	m, err := consumer.Next(jetstream.FetchMaxWait(timeout))
	check(err)
	if check(m.DoubleAck(l.context())); string(m.Data()) != "two pizzas" {
		t.Errorf("the consumer has received %q", m.Data())
	}
}
