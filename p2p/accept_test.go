package p2p_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// connectOnly connects and never sends a hello.
func connectOnly(t *testing.T, nw *p2ptest.Network, from, to string) {
	t.Helper()
	if s, err := nw.Transport(from).Dial(t.Context(), at(nw, to)); err == nil {
		t.Cleanup(func() { s.Close(nil) })
	}
}

func TestAccept_MaxPendingPeers(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		b := server(t, nw, "b", func(s *p2p.Server) { s.MaxPendingPeers = 3 })
		for i := range 5 {
			tr := nw.Transport(fmt.Sprintf("slow%d", i))
			if s, err := tr.Dial(t.Context(), at(nw, "b")); err == nil { // and never sends a hello
				defer s.Close(nil)
			}
		}
		if st := b.Stats(); st.Pending > 3 || st.PendingFull == 0 {
			t.Errorf("Pending = %d, PendingFull = %d; want at most 3, more than 0", st.Pending, st.PendingFull)
		}
		time.Sleep(p2p.DefaultHandshakeTimeout)
		synctest.Wait()
		if st := b.Stats(); st.Pending != 0 {
			t.Errorf("Pending = %d after HandshakeTimeout, want 0", st.Pending)
		}
	})
}

func TestAccept_OneAddressCannotUseAllHandshakes(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		b := server(t, nw, "b", func(s *p2p.Server) { s.MaxPendingPeers = 4 })
		for range 10 {
			connectOnly(t, nw, "slow", "b")
		}
		if st := b.Stats(); st.Pending != 4 || st.PendingFull != 6 {
			t.Errorf("Pending = %d, PendingFull = %d; want 4, 6", st.Pending, st.PendingFull)
		}
		a := server(t, nw, "a", nil)
		start := time.Now()
		if _, err := a.Dial(t.Context(), at(nw, "b")); err != nil || time.Since(start) > time.Second {
			t.Errorf("Dial of another node = %v after %v, want nil at once", err, time.Since(start))
		}
		synctest.Wait()
		if st := b.Stats(); st.Pending != 3 || st.PendingFull != 7 || st.Refused != 1 {
			t.Errorf("Pending = %d, PendingFull = %d, Refused = %d; want 3, 7, 1", st.Pending, st.PendingFull, st.Refused)
		}
	})
}

func publicAddr(n int) string {
	return netip.AddrFrom4([4]byte{203, byte(n >> 16), byte(n >> 8), byte(n)}).String()
}

// An honest node still connects in less than a second, and the server closes the silent connections
// after HandshakeTimeout.
func TestAccept_SlowLoris(t *testing.T) {
	const sockets = 1000
	for _, from := range []int{1, sockets} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			b := server(t, nw, "b", func(s *p2p.Server) { s.Policy, s.MaxPendingPeers = p2p.Fill, 50 })
			ctx, stop := context.WithCancel(t.Context())
			var all, dials sync.WaitGroup
			for i := range sockets {
				name := "10.9.0.1" // private, so that it is not throttled
				if from > 1 {
					name = publicAddr(i)
				}
				nw.Transport(name)
				dials.Add(1)
				all.Go(func() {
					s, err := nw.Transport(name).Dial(ctx, at(nw, "b"))
					dials.Done()
					if err == nil {
						<-ctx.Done()
						s.Close(nil)
					}
				})
			}
			dials.Wait() // those that find the listener's backlog full can take over a second
			time.Sleep(time.Second)
			if n := b.Handshakes(); n != 50 {
				t.Errorf("from %d addresses: %d handshakes are pending, want 50", from, n)
			}
			began := time.Now()
			_, err := server(t, nw, "honest", fill).Dial(t.Context(), at(nw, "b"))
			if took := time.Since(began); err != nil || took > time.Second {
				t.Errorf("from %d addresses: Dial of an honest node = %v after %v, want nil within 1s", from, err, took)
			}
			time.Sleep(p2p.DefaultHandshakeTimeout)
			synctest.Wait()
			if n, peers := b.Handshakes(), len(b.Peers()); n != 0 || peers != 1 {
				t.Errorf("from %d addresses: %d handshakes, %d peers; want 0, 1", from, n, peers)
			}
			stop()
			all.Wait()
		})
	}
}

// The server keeps to MaxPendingPeers and MaxPeers, throttles each address, and lets a trusted node
// connect, at once if it knows the node's address.
func TestAccept_Flood(t *testing.T) {
	tier.Integration(t)
	const pending, peers = 20, 10
	for name, source := range map[string]func(n int) string{
		"one address": func(int) string { return "203.0.113.7" },
		"many":        publicAddr,
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			trusted := at(nw, "198.51.100.1")
			b := server(t, nw, "b", func(s *p2p.Server) {
				s.Policy, s.MaxPendingPeers, s.MaxPeers = p2p.Fill, pending, peers
				s.TrustedNodes = []node.ID{trusted.ID}
			})
			for i := range peers { // use all slots
				if _, err := server(t, nw, fmt.Sprintf("10.0.0.%d", i+1), fill).Dial(t.Context(), at(nw, "b")); err != nil {
					t.Fatal(err)
				}
			}
			ctx, stop := context.WithCancel(t.Context())
			var flood sync.WaitGroup
			defer flood.Wait()
			defer stop()
			most := 0
			flood.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					flood.Go(func() {
						if s, err := nw.Transport(source(n)).Dial(ctx, at(nw, "b")); err == nil {
							<-ctx.Done()
							s.Close(nil)
						}
					})
					time.Sleep(10 * time.Millisecond)
					most = max(most, b.Stats().Pending+b.Stats().Peers)
				}
			})
			time.Sleep(2 * time.Second)
			friend := server(t, nw, "198.51.100.1", fill)
			if err := friend.AddPeer(b.Self()); err != nil {
				t.Fatal(err)
			}
			var p *p2p.Peer
			for range 5 * 60 {
				if p = b.Peer(trusted.ID); p != nil {
					break
				}
				time.Sleep(time.Second)
			}
			if p == nil || !p.Trusted() {
				t.Fatalf("%s: after five minutes the trusted peer is %v", name, p)
			}
			time.Sleep(40 * time.Second) // long enough to reset the back-off
			p.Disconnect(nil)
			time.Sleep(time.Second)
			if b.Peer(trusted.ID) == nil {
				t.Errorf("%s: the trusted peer has not reconnected after a second", name)
			}
			stop()
			flood.Wait()
			st := b.Stats()
			if most > pending+peers+1 {
				t.Errorf("%s: up to %d connections, want at most %d", name, most, pending+peers+1)
			}
			if name == "one address" && st.Throttled < st.Accepted*9/10 {
				t.Errorf("%s: %d of %d connections were throttled, want most", name, st.Throttled, st.Accepted)
			}
		})
	}
}

func TestAccept_BurstPerAddressInOpenNetworks(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		b := server(t, nw, "b", func(s *p2p.Server) { s.Policy = p2p.Fill })
		const far, attempts = "203.0.113.7", 10
		for _, step := range []struct {
			pause time.Duration
			want  uint64
		}{{0, 8}, {20 * time.Second, 0}, {10 * time.Second, 1}, {time.Minute, 2}, {time.Hour, 8}} {
			time.Sleep(step.pause)
			before := b.Stats().Throttled
			for range attempts {
				connectOnly(t, nw, far, "b")
			}
			if got := attempts - (b.Stats().Throttled - before); got != step.want {
				t.Errorf("after a pause of %v, %d connections were accepted, want %d", step.pause, got, step.want)
			}
		}
		time.Sleep(30 * time.Second)
		if _, err := server(t, nw, far, nil).Dial(t.Context(), at(nw, "b")); err != nil {
			t.Errorf("Dial after 30s = %v, want nil", err)
		}
	})
}

func TestAccept_ThrottlesAfterFailedHellos(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		other := wait()
		other.Name = "other"
		b := server(t, nw, "b", nil)
		for i := range 20 { // the address is blocked after ten failures
			s := server(t, nw, "c", func(s *p2p.Server) { s.ListenAddr, s.Protocols = "", []p2p.Protocol{other} })
			if _, err := s.Dial(t.Context(), at(nw, "b")); err == nil {
				t.Fatalf("Dial %d without a shared protocol = nil", i)
			}
			s.Close()
		}
		if st := b.Stats(); st.Refused != 10 || st.Throttled == 0 || st.Pending != 0 {
			t.Errorf("Refused = %d, Throttled = %d, Pending = %d; want 10, more than 0, 0", st.Refused, st.Throttled, st.Pending)
		}
	})
}

func TestAccept_ThrottlesAfterFailedHandshakes(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		nw.SetDelay(time.Second, 0)
		b := server(t, nw, "b", nil)
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond) // b has accepted the connection, the client does not know yet
		defer cancel()
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() { nw.Transport("scanner").Dial(ctx, at(nw, "b")) })
		}
		all.Wait()
		time.Sleep(2 * time.Second)
		connectOnly(t, nw, "scanner", "b")
		if st := b.Stats(); st.Refused != 10 || st.Throttled != 1 {
			t.Errorf("Refused = %d, Throttled = %d; want 10, 1", st.Refused, st.Throttled)
		}
	})
}

// Correct nodes that dial each other at once must neither be blocked nor cause warnings.
func TestAccept_HarmlessFailuresAreNotThrottled(t *testing.T) {
	for _, tt := range []struct {
		reason p2p.DiscReason
		want   bool // the address is blocked, and a warning logged
	}{{p2p.DiscAlreadyConnected, false}, {p2p.DiscQuitting, false}, {p2p.DiscNetworkError, false}, {p2p.DiscProtocolError, true}, {p2p.DiscRefused, true}} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			var log strings.Builder
			b := server(t, nw, "b", func(s *p2p.Server) {
				s.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			})
			for range 20 {
				s, err := nw.Transport("a").Dial(t.Context(), at(nw, "b"))
				if err != nil {
					break // blocked
				}
				s.Close(tt.reason) // instead of a hello
				synctest.Wait()
			}
			st := b.Stats()
			if blocked := st.Throttled > 0; blocked != tt.want || (log.Len() > 0) != tt.want {
				t.Errorf("%v: %d throttled, log %q; want blocked and logged: %v", tt.reason, st.Throttled, log.String(), tt.want)
			}
		})
	}
}

func TestAccept_ManyNodesOnOneHost(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", fill)
		for i := range 20 {
			l, err := server(t, nw, "b", fill).Dial(t.Context(), at(nw, "a"))
			if err != nil {
				t.Fatalf("Dial %d from one private address = %v", i, err)
			}
			l.Peer().Disconnect(nil)
			nw.Kill("b")
			synctest.Wait()
		}
		if n := a.Stats().Throttled; n != 0 {
			t.Errorf("Throttled = %d, want 0", n)
		}
	})
	const nodes = 20
	hub := startRLPx(t, 100, nil)
	for i := range byte(nodes) {
		if _, err := startRLPx(t, i+1, nil).Dial(withTimeout(t), hub.Self()); err != nil {
			t.Errorf("Dial of node %d on loopback = %v", i, err)
		}
	}
}

func TestAccept_FullServerLogsButDoesNotThrottle(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var log logBuffer
		b := server(t, nw, "b", func(s *p2p.Server) { s.MaxPeers, s.Logger = 1, log.logger(slog.LevelWarn) })
		if _, err := server(t, nw, "a", nil).Dial(t.Context(), at(nw, "b")); err != nil {
			t.Fatal(err)
		}
		d := server(t, nw, "d", nil)
		for range 20 {
			d.Retry(b.Self().ID)
			if _, err := d.Dial(t.Context(), at(nw, "b")); !errors.Is(err, p2p.DiscTooManyPeers) || !strings.Contains(err.Error(), "too many peers: 1 of 1") {
				t.Fatalf("Dial = %v, want too many peers", err)
			}
		}
		if n := strings.Count(log.String(), "too many peers: 1 of 1"); n < 1 || n > 3 {
			t.Errorf("%d warnings about 20 rejections in 1.2s, want one a second", n)
		}
		if n := d.Conns(); n != 0 {
			t.Errorf("the rejected node still has %d connections", n)
		}
	})
}

// Unknown nodes of an open network must not be able to fill the log.
func TestAccept_LogLevelDependsOnPolicy(t *testing.T) {
	for policy, want := range map[p2p.Policy]bool{p2p.Fill: false, p2p.OnDemand: true} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			var log logBuffer
			b := server(t, nw, "b", func(s *p2p.Server) { s.Policy, s.Logger = policy, log.logger(slog.LevelInfo) })
			a := server(t, nw, "a", nil)
			if _, err := a.Dial(t.Context(), at(nw, "b")); err != nil {
				t.Fatal(err)
			}
			other := wait()
			other.Name = "other"
			server(t, nw, "c", func(s *p2p.Server) { s.Protocols = []p2p.Protocol{other} }).Dial(t.Context(), at(nw, "b"))
			a.Close()
			time.Sleep(time.Second)
			b.Close()
			if text := log.String(); strings.Contains(text, "peer connected") != want || (text != "") != want {
				t.Errorf("policy %d: the log is %q, want messages: %v", policy, text, want)
			}
		})
	}
}

func TestAccept_LogsListenerFailure(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var log logBuffer
		server(t, nw, "a", func(s *p2p.Server) { s.Logger = log.logger(slog.LevelInfo) }).Close()
		if log.String() != "" {
			t.Errorf("Close logs %q", log.String())
		}
		server(t, nw, "b", func(s *p2p.Server) { s.Logger = log.logger(slog.LevelInfo) })
		nw.Kill("b") // its listener fails
		synctest.Wait()
		if !strings.Contains(log.String(), "the listener has failed") {
			t.Errorf("the log is %q, want an error about the listener", log.String())
		}
	})
}

// Both sides log a rejection at first and then once per hour, with the number of attempts.
func TestRefused_BothSidesLogOncePerHour(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var refusing, refused logBuffer
		server(t, nw, "b", func(s *p2p.Server) { s.Version, s.Logger = [3]uint16{7}, refusing.logger(slog.LevelInfo) })
		a := server(t, nw, "a", func(s *p2p.Server) { s.Logger = refused.logger(slog.LevelInfo) })
		for range 1800 { // 2.5 hours
			a.Retry(at(nw, "b").ID)
			a.Dial(t.Context(), at(nw, "b"))
			time.Sleep(5 * time.Second)
		}
		for name, log := range map[string]string{"refusing": refusing.String(), "refused": refused.String()} {
			if n := strings.Count(log, "\n"); n != 3 || !strings.Contains(log, "attempts=7") || !strings.Contains(log, "incompatible version") {
				t.Errorf("the %s side logs %d lines, want 3 with the number of attempts:\n%s", name, n, log)
			}
		}
	})
}

// The nodes of a starved machine give up their handshakes, or let them time out. Other failures still count.
func TestAccept_UnfinishedHandshakesDoNotBlockThePeersAddress(t *testing.T) {
	for _, tt := range []struct {
		name    string
		peer    string
		fail    func(nw *p2ptest.Network)
		blocked bool
	}{
		{"given up", "machine", giveUpHandshake, false},
		{"given up, without a peer there", "other", giveUpHandshake, true},
		{"protocol error", "machine", func(nw *p2ptest.Network) {
			if s, err := nw.Transport("machine").Dial(context.Background(), at(nw, "b")); err == nil {
				s.Close(p2p.DiscProtocolError)
			}
		}, true},
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			nw.SetDelay(time.Second, 0)
			b := server(t, nw, "b", func(s *p2p.Server) { s.HandshakeTimeout = time.Minute })
			if _, err := server(t, nw, tt.peer, nil).Dial(t.Context(), at(nw, "b")); err != nil {
				t.Fatal(err)
			}
			var all sync.WaitGroup
			for range 10 {
				all.Go(func() { tt.fail(nw) })
			}
			all.Wait()
			time.Sleep(2 * time.Second)
			connectOnly(t, nw, "machine", "b")
			if st := b.Stats(); st.Refused != 10 || (st.Throttled > 0) != tt.blocked {
				t.Errorf("%s: Refused = %d, Throttled = %d; want 10, and blocked: %v", tt.name, st.Refused, st.Throttled, tt.blocked)
			}
		})
	}
}

// giveUpHandshake cancels a dial that b has accepted, if packets take a second.
func giveUpHandshake(nw *p2ptest.Network) {
	ctx, cancel := context.WithTimeout(context.Background(), 1500*time.Millisecond)
	defer cancel()
	nw.Transport("machine").Dial(ctx, at(nw, "b"))
}

func TestAccept_BurstInACluster(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		b := server(t, nw, "b", func(s *p2p.Server) { s.Policy = p2p.OnDemand })
		var dials sync.WaitGroup
		for i := range 200 {
			dials.Go(func() { connectOnly(t, nw, fmt.Sprint("m", i), "b") })
		}
		dials.Wait()
		synctest.Wait()
		if st := b.Stats(); st.Pending != 200 || st.PendingFull != 0 {
			t.Errorf("Pending = %d, PendingFull = %d; want 200, 0", st.Pending, st.PendingFull)
		}
	})
}
