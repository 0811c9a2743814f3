package tunnel

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/endpoint"
	"kith/internal/udpflow"
	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/port"
)

// A udpRig has a real echo service behind port 53 of a node in memory, and a port 80 for TCP.
type udpRig struct {
	*testing.T
	net      *p2ptest.Network
	echo     *net.UDPConn
	service  UDPService
	pool     *socketPool
	reported chan error
	loops    sync.WaitGroup
}

func newUDPRig(t *testing.T, network *p2ptest.Network, sockets int) *udpRig {
	r := &udpRig{T: t, net: network, echo: udpAt(t, "127.0.0.1:0"), pool: newSocketPool(sockets), reported: make(chan error, 1)}
	r.service.Find = func(context.Context) (netip.AddrPort, error) {
		return r.echo.LocalAddr().(*net.UDPAddr).AddrPort(), nil
	}
	r.service.Report = func(err error) { offer(r.reported, err) }
	m, _ := r.node("provider")
	ln, err := m.ListenDeferred(53, "")
	_, err2 := m.Listen(80, "")
	if err != nil || err2 != nil {
		t.Fatal(err, err2)
	}
	r.loops.Go(func() {
		Serve(t.Context(), ln, MaxConns, func(ctx context.Context, c Conn) { r.service.handle(ctx, c, r.pool) })
	})
	r.loops.Go(r.answer)
	t.Cleanup(func() {
		r.echo.Close()
		r.loops.Wait()
		network.Close()
		if r.pool.total != 0 || len(r.pool.held)+len(r.pool.callers) != 0 {
			t.Errorf("the pool still has %d sockets of %v", r.pool.total, r.pool.held)
		}
	})
	return r
}

func offer(to chan error, err error) {
	select {
	case to <- err:
	default:
	}
}

// answer returns each datagram. The reply to "who" is the address of the sender.
func (r *udpRig) answer() {
	for b := make([]byte, maxDatagram); ; {
		n, from, err := r.echo.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		reply := b[:n]
		if string(reply) == "who" {
			reply = []byte(from.String())
		}
		r.echo.WriteToUDPAddrPort(reply, from)
	}
}

func (r *udpRig) node(name string) (*port.Mux, *p2p.Server) {
	quiet := slog.New(slog.DiscardHandler)
	m := &port.Mux{Logger: quiet}
	s := r.net.Server(name, m.Protocol())
	s.Policy, s.Logger = p2p.OnDemand, quiet
	if err := s.Start(); err != nil {
		r.Fatal(err)
	}
	r.loops.Go(func() {
		<-r.Context().Done()
		s.Close()
		m.Close()
	})
	return m, s
}

func (r *udpRig) dialer(member string, number uint16) Dialer {
	m, s := r.node(member)
	return func(ctx context.Context) (Conn, error) {
		return m.Dial(ctx, s, r.net.Transport("provider").Node(p2ptest.Port), 0, number)
	}
}

// throughCommand puts a Stream and JoinUDP in front of a dialer, as the local socket does.
func (r *udpRig) throughCommand(dial Dialer) Dialer {
	return func(ctx context.Context) (Conn, error) {
		member, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		a, b := net.Pipe()
		r.loops.Go(func() { JoinUDP(r.Context(), NewStream(b, bufio.NewReader(b)), member) })
		return NewStream(a, bufio.NewReader(a)), nil
	}
}

func (r *udpRig) listen(host string) (ln *Listener, reports chan error) {
	reports = make(chan error, 1)
	ln, err := ListenAt(r.Context(), endpoint.Local{Host: host, UDP: true}, func(err error) { offer(reports, err) })
	if err != nil {
		r.Fatal(err)
	}
	return ln, reports
}

func (r *udpRig) forward(host string, dial Dialer) (ln *Listener, reports chan error) {
	ln, reports = r.listen(host)
	r.loops.Go(func() { ln.Forward(r.Context(), "nas", dial) })
	return ln, reports
}

func udpAt(t *testing.T, address string) *net.UDPConn {
	t.Helper()
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)))
	if err != nil {
		t.Fatal(err)
	}
	enlargeBuffer(c)
	t.Cleanup(func() { c.Close() })
	return c
}

// udpTo returns a client that accepts replies only from this address.
func udpTo(t *testing.T, to netip.AddrPort) *net.UDPConn {
	t.Helper()
	var from *net.UDPAddr
	if to.Addr().Is4() {
		from = &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)} // otherwise the system may answer from the right address by chance
	}
	c, err := net.DialUDP("udp", from, net.UDPAddrFromAddrPort(to))
	if err != nil {
		t.Fatal(err)
	}
	enlargeBuffer(c)
	t.Cleanup(func() { c.Close() })
	return c
}

func nextDatagram(t *testing.T, c *net.UDPConn) []byte {
	t.Helper()
	b := make([]byte, maxDatagram)
	c.SetReadDeadline(time.Now().Add(time.Minute))
	n, err := c.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	return b[:n]
}

func askUDP(t *testing.T, c *net.UDPConn, question string) string {
	t.Helper()
	if _, err := c.Write([]byte(question)); err != nil {
		t.Fatal(err)
	}
	return string(nextDatagram(t, c))
}

func TestUDP_DatagramsReturnWholeToTheirSender(t *testing.T) {
	for _, path := range []string{"carrier", "no carrier", "command"} {
		t.Run(path, func(t *testing.T) {
			r := newUDPRig(t, &p2ptest.Network{NoDatagrams: path == "no carrier"}, 10)
			dial := r.dialer("a", 53)
			if path == "command" {
				dial = r.throughCommand(dial)
			}
			ln, _ := r.forward("127.0.0.1", dial)
			askUDP(t, udpTo(t, ln.Addrs()[0]), "opens the connection")
			clients := []*net.UDPConn{udpTo(t, ln.Addrs()[0]), udpTo(t, ln.Addrs()[0])}
			for _, size := range []int{0, 1, 1135, 1136, 1137, 4096, 65507} {
				for i, c := range clients {
					sent := strings.Repeat(fmt.Sprint(i), size)
					if got := askUDP(t, c, sent); got != sent {
						t.Errorf("client %d has sent %d bytes, and received %d: %.20q", i, size, len(got), got)
					}
				}
			}
			if err := <-r.reported; err != nil {
				t.Errorf("the provider has reported %v, want a working service", err)
			}
			if here, there := ln.UDP.Flows.Load(), r.service.Counter.Flows.Load(); here != 3 || there != 3 {
				t.Errorf("the ends have %d and %d flows, want 3", here, there)
			}
		})
	}
}

// Unlike QUIC, this network duplicates all unreliable messages, which shows the way that a datagram has taken.
func TestUDP_ShortDatagramsAreUnreliableUnlessTheyFollowALongOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &udpRig{T: t, net: &p2ptest.Network{Duplicate: 1}}
		m, _ := r.node("provider")
		t.Cleanup(func() {
			r.loops.Wait()
			r.net.Close()
		})
		ln, _ := m.ListenDeferred(53, "")
		got := make(chan string, 10)
		r.loops.Go(func() {
			Serve(t.Context(), ln, 1, func(ctx context.Context, c Conn) {
				newUDPPipe(new(udpflow.Counter)).run(ctx, c, func(_ uint32, data [][]byte) {
					for _, b := range data {
						got <- strings.TrimSpace(string(b))
					}
				})
			})
		})
		c, err := r.dialer("a", 53)(udpflow.Request(t.Context()))
		if err != nil {
			t.Fatal(err)
		}
		p := newUDPPipe(new(udpflow.Counter))
		r.loops.Go(func() { p.run(t.Context(), c, nil) })
		time.Sleep(time.Second)
		p.send(1, [][]byte{[]byte("before"), fmt.Appendf(nil, "%1400s", "long"), []byte("after")})
		p.send(2, [][]byte{[]byte("other flow")})
		time.Sleep(staysInBytes)
		p.send(1, [][]byte{[]byte("later")})
		time.Sleep(time.Second)
		counts := make(map[string]int)
		for len(got) > 0 {
			counts[<-got]++
		}
		if want := map[string]int{"before": 2, "long": 1, "after": 1, "other flow": 2, "later": 2}; !maps.Equal(counts, want) {
			t.Errorf("received %v, want %v", counts, want)
		}
	})
}

func TestUDP_ReplyComesFromTheAddressOfTheRequest(t *testing.T) {
	hosts := []string{"127.0.0.1"}
	if isLocal(netip.IPv6Loopback()) {
		hosts = append(hosts, "::1")
	}
	askEachAddress(t, hosts...)
}

// askEachAddress uses one forward that listens on all addresses.
func askEachAddress(t *testing.T, hosts ...string) {
	t.Helper()
	r := newUDPRig(t, new(p2ptest.Network), 10)
	ln, _ := r.forward("", r.dialer("a", 53))
	for _, host := range hosts {
		if got := askUDP(t, udpTo(t, netip.AddrPortFrom(netip.MustParseAddr(host), ln.Addrs()[0].Port())), host); got != host {
			t.Errorf("the reply from %s is %q", host, got)
		}
	}
}

func TestUDP_ManyClientsCannotTakeAnotherMembersShare(t *testing.T) {
	r := newUDPRig(t, new(p2ptest.Network), 6)
	quiet, _ := r.forward("127.0.0.1", r.dialer("quiet", 53))
	first, second := udpTo(t, quiet.Addrs()[0]), udpTo(t, quiet.Addrs()[0])
	before := askUDP(t, first, "who") + askUDP(t, second, "who")
	dial := r.dialer("busy", 53)
	for range 8 { // each of its connections is smaller than that of the quiet member
		busy, _ := r.forward("127.0.0.1", dial)
		askUDP(t, udpTo(t, busy.Addrs()[0]), "who")
	}
	if after := askUDP(t, first, "who") + askUDP(t, second, "who"); after != before {
		t.Errorf("the service has seen the quiet member at %s, and now at %s", before, after)
	}
	askUDP(t, udpTo(t, quiet.Addrs()[0]), "a new flow")
	if n := r.service.Counter.Flows.Load(); n != 6 {
		t.Errorf("the service has %d sockets, want the limit of 6", n)
	}
}

func TestUDP_RefusalFailsTheConnection(t *testing.T) {
	r := newUDPRig(t, new(p2ptest.Network), 10)
	r.echo.Close()
	ln, reports := r.forward("127.0.0.1", r.dialer("a", 53))
	udpTo(t, ln.Addrs()[0]).Write([]byte("anybody?"))
	if err := <-r.reported; !isRefusal(err) {
		t.Errorf("the provider has reported %v, want a refusal", err)
	}
	if err := <-reports; !strings.Contains(err.Error(), "refused") {
		t.Errorf("the forward has reported %v, want the refusal", err)
	}
}

// refusedCaller has just had a refusal, and has two flows. Their sockets have no readers, which would stop virtual time.
func refusedCaller(t *testing.T, to netip.AddrPort) *udpCaller {
	u := &udpCaller{service: new(UDPService), pool: newSocketPool(2), to: to, refused: make(chan struct{}, 1)}
	for flow := range uint32(2) {
		u.flows.add(flow, newUDPSocket(udpTo(t, to)), time.Now())
		u.pool.countLocked(u, 1)
	}
	u.check(syscall.ECONNREFUSED)
	return u
}

func TestUDP_RefusalCountsOnlyIfNoClientIsServed(t *testing.T) {
	signs := []string{"none", "a reply"}
	if runtime.GOOS == "linux" {
		signs = append(signs, "a socket for one client")
	}
	for _, sign := range signs {
		synctest.Test(t, func(t *testing.T) {
			service := udpAt(t, "127.0.0.1:0")
			at := service.LocalAddr().(*net.UDPAddr)
			u := refusedCaller(t, at.AddrPort())
			service.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			down := make(chan bool)
			go func() { down <- u.awaitDown(ctx) }()
			time.Sleep(refusalWait / 2)
			u.check(syscall.ECONNREFUSED)
			switch sign {
			case "a reply":
				u.service.replies.Add(1)
			case "a socket for one client":
				c, err := net.DialUDP("udp", at, net.UDPAddrFromAddrPort(u.pool.sourcesOf(u.service)[1]))
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
			}
			if got := <-down; got != (sign == "none") {
				t.Errorf("sign of life: %s; the service is down: %v", sign, got)
			}
		})
	}
}

func TestUDP_ForwardReportsAWrongTargetAndContinues(t *testing.T) {
	r := newUDPRig(t, new(p2ptest.Network), 10)
	tcp, reports := r.forward("127.0.0.1", r.dialer("a", 80))
	udpTo(t, tcp.Addrs()[0]).Write([]byte("lost"))
	if err := <-reports; !strings.Contains(err.Error(), "does not carry UDP") {
		t.Errorf("for a TCP port, the forward has reported %v", err)
	}

	dials := []Dialer{r.dialer("b", 54), r.dialer("c", 53)}
	ln, reports := r.forward("127.0.0.1", func(ctx context.Context) (Conn, error) {
		dial := dials[0]
		dials = dials[1:]
		return dial(ctx)
	})
	c := udpTo(t, ln.Addrs()[0])
	c.Write([]byte("lost"))
	if err := <-reports; !errors.Is(err, port.ErrNoPort) {
		t.Errorf("for a missing port, the forward has reported %v", err)
	}
	if got, lost := askUDP(t, c, "again"), ln.UDP.Dropped[udpflow.NoConnection].Load(); got != "again" || lost != 1 {
		t.Errorf("the reply is %q, and %d datagrams had no connection; want the second one, and 1", got, lost)
	}
}

func TestUDPForward_BoundsAndForgetsFlows(t *testing.T) {
	f, now, hungUp := newUDPForward(new(Listener)), time.Now(), false
	f.hangUp = func() { hungUp = true }
	number := func(client int, at time.Time) uint32 {
		n, _ := f.admit(udpClient{udpPeer: udpPeer{addr: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(client))}}, at)
		return n
	}
	f.last = 1<<32 - 10
	active, idle := number(0, now), number(1, now)
	for client := 2; client <= maxFlows; client++ {
		number(client, now)
		number(0, now)
	}
	if n := f.ln.UDP.Flows.Load(); n != maxFlows || f.byNumber[idle] != nil || number(0, now) != active {
		t.Errorf("%d flows; want %d, with the active client and without the idle one", n, maxFlows)
	}
	f.last = active - 1
	if number(maxFlows+1, now) == active {
		t.Error("two clients have the same number")
	}
	if _, err := f.clientOf(active, now.Add(time.Minute)); err != nil { // a reply keeps a flow too
		t.Fatal(err)
	}
	f.expire(now.Add(flowIdle))
	if len(f.byNumber) != 1 || hungUp {
		t.Errorf("%d flows are left, hung up: %v; want 1 and false", len(f.byNumber), hungUp)
	}
	f.expire(now.Add(flowIdle + time.Minute))
	if len(f.byNumber) != 0 || !hungUp {
		t.Errorf("%d flows are left, hung up: %v; want 0 and true", len(f.byNumber), hungUp)
	}
}

// Sizes that can share a system call alternate with sizes that cannot.
func TestUDPSocket_KeepsBoundariesInABatch(t *testing.T) {
	to := udpAt(t, "127.0.0.1:0")
	s, err := dialUDP(to.LocalAddr().(*net.UDPAddr).AddrPort())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, sizes := range [][]int{{5, 5, 5, 3, 3, 5, 0, 0, 5, 0, 7}, slices.Repeat([]int{9}, 70), {22000, 22000, 22000}} {
		var data [][]byte
		for i, size := range sizes {
			data = append(data, bytes.Repeat([]byte{byte(i)}, size))
		}
		var counter udpflow.Counter
		if err := s.send(udpPeer{}, data, &counter); err != nil || counter.Delivered.Load() != uint64(len(data)) {
			t.Fatalf("send = %v, and has delivered %d of %d", err, counter.Delivered.Load(), len(data))
		}
		for i, want := range data {
			if got := nextDatagram(t, to); !bytes.Equal(got, want) {
				t.Fatalf("datagram %d of %v has %d bytes: %.10x", i, sizes, len(got), got)
			}
		}
	}
}

func FuzzAppendDatagrams(f *testing.F) {
	f.Add([]byte("\x00\x02time\x00\x00\x00\x07ok\x00\x00time\x00\x00\x00\x08\x00\x09time\x00\x00\x00\x01cut"))
	f.Fuzz(func(t *testing.T, b []byte) {
		all, rest := appendDatagrams(nil, b)
		q := udpQueue{counter: new(udpflow.Counter)}
		for _, d := range all {
			q.push(d, time.UnixMilli(int64(d.sent)))
		}
		if again := append(q.bytes.Bytes(), rest...); q.entries.Len() == len(all) && !bytes.Equal(again, b) {
			t.Errorf("encoding the parsed datagrams = %x, want %x", again, b)
		}
		if len(rest) >= udpHead+maxDatagram {
			t.Errorf("%d bytes are left, which would fill the buffer of udpPipe.read", len(rest))
		}
	})
}

func FuzzAppendMessages(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x07ok"))
	f.Add([]byte("cut"))
	f.Fuzz(func(t *testing.T, b []byte) {
		all := appendMessages(nil, [][]byte{b})
		if len(all) == 1 != (len(b) >= flowSize) {
			t.Fatalf("%x has %d datagrams", b, len(all))
		}
		for _, d := range all {
			if again := append(binary.BigEndian.AppendUint32(nil, d.flow), d.data...); !bytes.Equal(again, b) {
				t.Errorf("encoding the parsed datagram = %x, want %x", again, b)
			}
		}
	})
}

func FuzzReplySource(f *testing.F) {
	f.Add([]byte("\x1c\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x08\x00\x00\x00\x01\x00\x00\x00\x7f\x00\x00\x02\x7f\x00\x00\x02\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, control []byte) {
		if control = control[:min(len(control), controlSize)]; len(replySource(control)) > controlSize {
			t.Errorf("the source for %x is too long", control)
		}
	})
}
