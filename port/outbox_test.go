package port

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/oneway"
	"kith/internal/seeded"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// In an outboxRig, port 1 of node b records the numbers with which its messages begin.
type outboxRig struct {
	*rig
	t *testing.T
	c *Client

	mu      sync.Mutex
	got     []uint32
	clients []uint64 // the results of oneway.ClientOf
}

func withOutboxRig(t *testing.T, test func(r *outboxRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &outboxRig{rig: newRig(t, &p2ptest.Network{Delay: 10 * time.Millisecond}, new(Mux), new(Mux)), t: t}
		handle(t, r.b, 1, Send, r.record)
		r.c = r.connect(t, 1)
		test(r)
	})
}

func (r *outboxRig) record(ctx context.Context, m *Message) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got = append(r.got, binary.BigEndian.Uint32(m.Data))
	r.clients = append(r.clients, oneway.ClientOf(ctx))
	return nil, nil
}

func (r *outboxRig) send(numbers ...uint32) {
	r.t.Helper()
	for _, n := range numbers {
		r.check(r.c.Send(r.t.Context(), binary.BigEndian.AppendUint32(nil, n)))
	}
}

func (r *outboxRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// lose sends messages that the network holds back, and closes the session. The nodes stay apart until Heal.
func (r *outboxRig) lose(numbers ...uint32) {
	r.net.Cut("a", "b")
	r.send(numbers...)
	r.reset()
}

func (r *outboxRig) reset() {
	for _, p := range r.srvA.Peers() {
		p.Session().Close(p2p.DiscNetworkError)
	}
}

func (r *outboxRig) expect(want ...uint32) {
	r.t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.got, want) {
		r.t.Errorf("the handler has got %v, want %v", r.got, want)
	}
}

func (r *outboxRig) expectUnconfirmed(err error, messages int) {
	r.t.Helper()
	if e, ok := errors.AsType[*UnconfirmedError](err); !ok || e.Messages != messages || NotRun(err) {
		r.t.Errorf("got the error %v, want %d unconfirmed messages", err, messages)
	}
}

func TestOutbox_RepeatsOnlyWhatIsMissing(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.send(1, 2, 3)
		time.Sleep(50 * time.Millisecond) // 2 and 3 have arrived, but are not confirmed
		r.lose(4, 5)
		time.Sleep(50 * time.Second)
		r.net.Heal()
		time.Sleep(8 * time.Second) // without a further call
		r.expect(1, 2, 3, 4, 5)
		r.check(r.c.Flush(r.t.Context()))
		r.c = r.connect(r.t, 1)
		r.send(6)
		r.check(r.c.Flush(r.t.Context()))
		r.expect(1, 2, 3, 4, 5, 6)
		if clients := slices.Compact(r.clients); len(clients) != 2 || clients[0] == 0 {
			r.t.Errorf("the handler has seen the clients %v, want one for each Client", clients)
		}
	})
}

func TestOutbox_ClosedClientDelivers(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.lose(1, 2)
		r.check(r.c.Close())
		if err := r.c.Send(r.t.Context(), nil); !errors.Is(err, ErrClosed) {
			r.t.Errorf("Send after Close = %v, want ErrClosed", err)
		}
		time.Sleep(30 * time.Second)
		r.net.Heal()
		r.check(r.a.Flush(r.t.Context()))
		time.Sleep(time.Second)
		r.expect(1, 2)
		if clients, sequences := len(r.a.currentClients()), r.b.sequences.size(); clients+sequences != 0 {
			r.t.Errorf("%d Clients and %d sequences are left", clients, sequences)
		}
	})
}

func (t *sequenceTable) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.all)
}

func TestOutbox_ReportsEachLossOnce(t *testing.T) {
	for name, report := range map[string]func(r *outboxRig) error{
		"Send":         func(r *outboxRig) error { return r.c.Send(r.t.Context(), []byte("lost")) },
		"Client.Flush": func(r *outboxRig) error { return r.c.Flush(r.t.Context()) },
		"Close":        func(r *outboxRig) error { return r.c.Close() },
		"Mux.Close":    func(r *outboxRig) error { return r.a.Close() },
		"Mux.Flush":    func(r *outboxRig) error { return r.a.Flush(r.t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			withOutboxRig(t, func(r *outboxRig) {
				r.lose(1, 2)
				time.Sleep(resendFor + time.Second)
				r.net.Heal()
				time.Sleep(time.Minute)
				r.expectUnconfirmed(report(r), 2)
				r.check(r.a.Flush(r.t.Context()))
				r.expect()
			})
		})
	}
}

func TestOutbox_RepeatsNothingAfterARestart(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.lose(1, 2)
		r.check(errors.Join(r.srvB.Close(), r.b.Close()))
		r.b = new(Mux)
		handle(r.t, r.b, 1, Send, r.record)
		r.srvB = r.start(r.t, "b", r.b)
		r.net.Heal()
		time.Sleep(15 * time.Second)
		if r.c.TrySend([]byte("lost")) {
			r.t.Error("TrySend hides the loss")
		}
		r.expectUnconfirmed(r.c.Send(r.t.Context(), []byte("lost")), 2)
		r.send(3)
		r.check(r.c.Flush(r.t.Context()))
		r.expect(3)
	})
}

func TestOutbox_ReportsARemovedPortAtOnce(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.send(1, 2)
		r.b.Unhandle(1)
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		err := r.c.Flush(ctx)
		r.expectUnconfirmed(err, 2)
		if ctx.Err() != nil || errors.Is(err, ErrNoPort) {
			r.t.Errorf("Flush = %v, which is late or looks like the failure of a call", err)
		}
	})
}

func TestOutbox_ReportsAReceiverThatQuitsAtOnce(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.b.seal()
		r.send(1)
		r.check(r.srvB.Close())
		time.Sleep(time.Second)
		r.expectUnconfirmed(r.c.Close(), 1)
	})
}

func TestDrain_HasMessagesConfirmedForClose(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.send(1, 2, 3)
		r.check(errors.Join(r.a.Drain(r.t.Context()), r.srvA.Close(), r.a.Close()))
		r.expect(1, 2, 3)
	})
}

// The messages cross the frame that closes their stream, and the port is gone before its timer would confirm them.
func TestOutbox_StopOfTheReceiverLeavesNothingUnconfirmed(t *testing.T) {
	for name, stop := range map[string]func(r *outboxRig) error{
		"Withdraw": func(r *outboxRig) error { return r.b.Withdraw(1).Close(r.t.Context()) },
		"Drain":    func(r *outboxRig) error { return errors.Join(r.b.Drain(r.t.Context()), r.srvB.Close()) },
	} {
		t.Run(name, func(t *testing.T) {
			withOutboxRig(t, func(r *outboxRig) {
				r.send(1, 2, 3)
				r.check(stop(r))
				r.check(r.b.Close())
				time.Sleep(time.Second)
				r.check(r.c.Close())
				r.expect(1, 2, 3)
			})
		})
	}
}

func TestFlush_TakesOneRoundTrip(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.send(1, 2, 3)
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Millisecond)
		defer cancel()
		err := r.c.Flush(ctx)
		r.expectUnconfirmed(err, 3)
		if !errors.Is(err, context.DeadlineExceeded) {
			r.t.Errorf("Flush = %v, want the error of its context", err)
		}
		ctx, cancel = context.WithTimeout(r.t.Context(), 25*time.Millisecond)
		defer cancel()
		r.check(r.c.Flush(ctx))
		r.expect(1, 2, 3)
	})
}

// The receiver drops the messages and returns their credit.
func TestOutbox_IsBoundedBesideAPeerThatNeverConfirms(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		onlyLink(r.b).receivingStreams()[0].stopCounting()
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
		defer cancel()
		const size = 15_000
		sent := 0
		for data := make([]byte, size); sent*size < 2*maxCopies && r.c.Send(ctx, data) == nil; {
			sent++
		}
		if want := maxCopies/(size+overhead) + 1; sent != want {
			r.t.Errorf("Send has accepted %d messages, want %d", sent, want)
		}
		r.check(r.c.Close())
		r.expectUnconfirmed(r.a.Flush(r.t.Context()), sent)
	})
}

// The acceptor closes the stream, and the Client opens another on the same session.
func TestOutbox_KeepsOrderOnOneSession(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		handle(r.t, r.b, 2, Send, func(ctx context.Context, m *Message) ([]byte, error) {
			time.Sleep(time.Duration(10-m.Data[3]) * time.Second)
			return r.record(ctx, m)
		})
		r.c = r.connect(r.t, 2)
		for n := range uint32(3) {
			r.send(n)
			r.check(r.c.Flush(r.t.Context()))
			r.b.service(2).closeStreams(codeBusy)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		r.expect(0, 1, 2)
	})
}

func TestSeal_ConfirmsNoFurtherMessage(t *testing.T) {
	withOutboxRig(t, func(r *outboxRig) {
		r.b.seal()
		r.send(1)
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		r.expectUnconfirmed(r.c.Flush(ctx), 1)
		r.expect()
	})
}

func TestOutbox_RandomResets(t *testing.T) {
	const senders, each = 4, 300
	seed := seeded.Seed(t, 0)
	withOutboxRig(t, func(r *outboxRig) {
		accepted := make([][]uint32, senders)
		var all sync.WaitGroup
		for i := range uint32(senders) {
			all.Go(func() {
				random := rand.New(rand.NewPCG(seed, uint64(i)))
				for n := i; n < senders*each; n += senders {
					size := random.IntN([]int{10, 10, 10, 10, 2000, 100_000}[random.IntN(6)])
					if r.c.Send(r.t.Context(), append(binary.BigEndian.AppendUint32(nil, n), make([]byte, size)...)) == nil {
						accepted[i] = append(accepted[i], n)
					}
					time.Sleep(time.Duration(random.IntN(40)) * time.Millisecond)
				}
			})
		}
		for random, i := rand.New(rand.NewPCG(seed, senders)), 0; i < 20; i++ {
			time.Sleep(time.Duration(100+random.IntN(400)) * time.Millisecond)
			r.lose()
			r.net.Heal()
			r.srvA.Retry(r.nodeB.ID)
		}
		all.Wait()
		r.check(r.c.Flush(r.t.Context()))
		synctest.Wait()
		for i, want := range accepted {
			got := slices.DeleteFunc(slices.Clone(r.got), func(n uint32) bool { return int(n%senders) != i })
			if !slices.Equal(got, want) || len(want) < each/4 {
				r.t.Errorf("the handler has got %d messages of sender %d, want its %d in order", len(got), i, len(want))
			}
		}
	})
}

func TestSequenceTable_IsBounded(t *testing.T) {
	var table sequenceTable
	now := time.Now()
	abandon := func(sender byte, clients int) {
		l := &link{peer: node.Ref{ID: node.ID{sender}}}
		for client := range clients {
			st := &serverStream{inbox: &inbox{order: new(senderOrder)}, link: l, svc: new(service)}
			table.attach(st, uint64(client+1), now)
			table.detach(st, false, now)
		}
	}
	expect := func(after string, want int) {
		t.Helper()
		if got := table.size(); got != want {
			t.Errorf("after %s, the table has %d sequences, want %d", after, got, want)
		}
	}
	abandon(0, 2*maxIdlePerSender)
	expect("one sender", maxIdlePerSender)
	for sender := range byte(maxIdleSequences/maxIdlePerSender + 1) {
		abandon(sender+1, maxIdlePerSender)
	}
	expect("many senders", maxIdleSequences)
	now = now.Add(keepSequence)
	abandon(0, 1)
	expect("a pause", 1)
}
