package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/netsim"
	"kith/mtls"
	"kith/port"
)

// Nothing resets the old session over QUIC, and it would time out only after DialTimeout.
func TestProcessKeys_CallLeavesADeadSession(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		noTCP := func(n *cluster.Node) { n.Transport.(*mtls.Transport).NoTCP = true }
		w.pub.processKeys(cert.ProcessKeysUse).start()
		old := w.endorsed("web", noTCP).start().knows(2)
		time.Sleep(time.Minute)
		old.m.Crash()
		var call sync.WaitGroup
		defer call.Wait()
		call.Go(func() {
			client, err := w.pub.ConnectTo(t.Context(), "web", 80)
			if err != nil {
				t.Errorf("ConnectTo = %v, want the successor", err)
				return
			}
			client.Close()
		})
		old.reboot()
		old.processKeys(cert.ProcessKeysUse, noTCP).start()
	})
}

func TestProcessKeys_RequestOutlastsAPauseWhileAReplicaStarts(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse).start()
		web := w.endorsed("web").start().knows(2)
		echo := func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil }
		must(0, web.Handle(81, "", port.Request, port.HandlerFunc(echo)))
		client := must(w.pub.Connect(t.Context(), web.ID(), 81))
		defer client.Close()
		time.Sleep(time.Minute)
		web.m.Impair(netsim.Impairment{HeldUntil: time.Now().Add(5 * time.Second)})
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := client.Request(ctx, nil); err != nil {
				t.Errorf("Request = %v, want the reply after the pause", err)
			}
		})
		time.Sleep(1500 * time.Millisecond)
		web.replica("next").start()
	})
}

func TestProcessKeys_SuccessorAnswersBeforeItHasJoined(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse).start()
		web := w.endorsed("web").start()
		caller := w.endorsed("caller").start().knows(3)
		time.Sleep(time.Minute)
		must(0, web.Shutdown(t.Context()))
		web.reboot()
		w.pub.m.Impair(netsim.Impairment{HeldUntil: time.Now().Add(2500 * time.Millisecond)})
		web.processKeys(cert.ProcessKeysUse).start() // with a new state file, it knows only the seed
		client, err := caller.ConnectTo(t.Context(), "web", 80)
		if err != nil {
			t.Fatalf("ConnectTo = %v, want the successor", err)
		}
		client.Close()
	})
}

func TestProcessKeys_DrainingMemberAnswersAfterItsNameHasMoved(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.processKeys(cert.ProcessKeysUse).start()
		old := w.endorsed("web").start().knows(2)
		slow := func(context.Context, *port.Message) ([]byte, error) {
			time.Sleep(5 * time.Second)
			return []byte("old"), nil
		}
		must(0, old.Handle(81, "", port.Request, port.HandlerFunc(slow)))
		client := must(w.pub.ConnectTo(t.Context(), "web", 81))
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() {
			if reply, err := client.Request(t.Context(), nil); string(reply) != "old" {
				t.Errorf("Request = %q, %v, want the reply of the old process", reply, err)
			}
		})
		time.Sleep(time.Second)
		running.Go(func() { must(0, old.Shutdown(t.Context())) })
		time.Sleep(time.Second)
		next := old.replica("next").start().knows(2)
		if ref, err := w.pub.Find("web"); ref.ID != next.ID().ID {
			t.Errorf("Find = %v, %v, want the successor", ref, err)
		}
	})
}
