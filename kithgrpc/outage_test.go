package kithgrpc_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"kith/cluster"
	"kith/gossip"
	"kith/kithgrpc"
	"kith/p2p/p2ptest"
)

// open returns a stream whose handler waits for its message.
func (l *lab) open(conn *grpc.ClientConn) grpc.ClientStream {
	stream, err := conn.NewStream(l.Context(), &textService.Streams[0], streamMethod)
	l.check(err)
	time.Sleep(100 * time.Millisecond)
	return stream
}

func finish(stream grpc.ClientStream) error {
	_ = stream.SendMsg(new(text)) // RecvMsg has the status
	return stream.RecvMsg(new(text))
}

func (l *lab) awaitState(member string, state gossip.State) {
	for range 3000 {
		if m, _ := l.Node("client").Member(l.Node(member).ID().ID); m.State == state {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	l.Fatalf("%s has not become %v", member, state)
}

func TestOutage_StreamWaitsForResumeTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]codes.Code{0: codes.OK, 10 * time.Second: codes.Unavailable} {
		for _, providers := range [][]string{three[:1], three} {
			inLabWith(t, func(n *cluster.Node) { n.ResumeTimeout = timeout }, func(l *lab) {
				l.serveNames(providers)
				conn := l.dial(kithgrpc.Dialer{})
				stream := l.open(conn)
				l.Network.Partition([]string{"client"}, providers)
				time.Sleep(55 * time.Second)
				l.Network.Heal()
				if err := finish(stream); status.Code(err) != want {
					l.Errorf("with the ResumeTimeout %v, the stream returns %v, want %v", timeout, err, want)
				}
				l.settle()
				l.check(finish(l.open(conn)))
			}, providers...)
		}
	}
}

func TestOutage_KeyTurnsResumptionOff(t *testing.T) {
	for key, want := range map[string]codes.Code{"": codes.OK, `, "resume_timeout": 0`: codes.Unavailable} {
		conf, err := cluster.FromJSON([]byte(`{"ca_cert_file": "ca", "cert_file": "crt", "key_file": "key", "local_host": "127.0.0.1:0"` + key + "}"))
		if err != nil {
			t.Fatal(err)
		}
		inLab(t, func(l *lab) {
			n := conf.Node()
			n.CA, n.Cert, n.Key = "", "", ""
			n.Name = "c"
			n.Transport, n.Signer = l.Network.Transport("c"), p2ptest.Key("c")
			n.ListenAddr, n.Seeds = "c:24080", []string{"a:24080"}
			n.Logger = l.Node("a").Logger
			l.serve("a", echo)
			l.check(n.Start())
			defer n.Close()
			time.Sleep(time.Second)
			conn, err := (&kithgrpc.Dialer{Node: n}).NewClient(name)
			l.check(err)
			defer conn.Close()
			stream := l.open(conn)
			l.Network.Partition([]string{"c"}, []string{"a", "client"})
			time.Sleep(20 * time.Second)
			l.Network.Heal()
			if err := finish(stream); status.Code(err) != want {
				l.Errorf("with %q, the stream returns %v, want %v", key, err, want)
			}
		}, "a")
	}
}

func TestOutage_SuspectIsLastResort(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		l.serve("a", echo)
		conn := l.dial(kithgrpc.Dialer{})
		l.Network.Cut("client", "a")
		l.awaitState("a", gossip.Suspect)
		time.AfterFunc(100*time.Millisecond, l.Network.Heal)
		time.Sleep(time.Millisecond)
		l.expect(conn, codes.OK)
	}, "a")
}

func TestOutage_StreamOfDeadProviderEnds(t *testing.T) {
	inLab(t, func(l *lab) {
		l.serve("a", echo)
		conn := l.dial(kithgrpc.Dialer{})
		stream := l.open(conn)
		l.serve("b", echo)
		l.settle()
		l.Network.Crash("a")
		l.within(12*time.Second, "the end of the stream", func() {
			if err := finish(stream); status.Code(err) != codes.Unavailable {
				l.Errorf("the stream returns %v, want Unavailable", err)
			}
		})
		l.check(finish(l.open(conn)))
	}, "a", "b")
}

func TestOutage_CallsAvoidWaitingConnection(t *testing.T) {
	inLab(t, func(l *lab) {
		l.path = http2Path
		l.serveNames(three)
		conn := l.dial(kithgrpc.Dialer{})
		l.Network.Kill("b")
		time.Sleep(5 * time.Millisecond)
		l.within(500*time.Millisecond, "making ten calls", func() { l.expectOwners(conn, 10, "b") })
	}, three...)
}

func TestOutage_ErrorNamesDeadProvider(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		l.serve("a", echo)
		conn := l.dial(kithgrpc.Dialer{})
		l.Network.Crash("a")
		time.Sleep(30 * time.Second)
		if text := l.expect(conn, codes.Unavailable); !strings.Contains(text, `"a" has been dead since`) {
			l.Errorf("the message is %q, want the provider and the time", text)
		}
	}, "a")
}

func TestOutage_ClientClosesAtOnce(t *testing.T) {
	for _, calls := range []int{0, 1} {
		inLab(t, func(l *lab) {
			l.path = http2Path
			l.serve("a", hang)
			conn := l.dial(kithgrpc.Dialer{})
			ended := make(chan map[string]int)
			go func() { ended <- l.tally(conn, calls, 1) }()
			l.settle()
			l.Network.Kill("a")
			time.Sleep(100 * time.Millisecond)
			l.within(time.Millisecond, "Close", func() {
				l.check(conn.Close())
				<-ended
			})
		}, "a")
	}
}

func TestServer_AdmitsKeepalive(t *testing.T) {
	inLab(t, func(l *lab) {
		l.serve("a", echo)
		l.settle()
		conn, err := grpc.NewClient("passthrough:///@"+name, grpc.WithContextDialer(l.Node("client").Dial),
			grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second}))
		l.check(err)
		defer conn.Close()
		stream := l.open(conn)
		time.Sleep(time.Minute)
		l.check(finish(stream))
	}, "a")
}
