package opennet_test

import (
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/opennet"
	"kith/p2p"
)

func runFooBar(t *testing.T, f *opennet.FooBar) p2p.MsgReadWriter {
	ours, theirs := p2p.MsgPipe()
	done := make(chan error, 1)
	go func() { done <- f.Protocol().Run(nil, theirs) }()
	t.Cleanup(func() {
		ours.Close()
		if err := <-done; err == nil {
			t.Error("Run = nil, want the error that ended the session")
		}
	})
	return ours
}

func TestFooBar(t *testing.T) {
	rw := runFooBar(t, new(opennet.FooBar))
	// Only the first and the last message are answered.
	for _, words := range [][]any{{"foo"}, {"baz"}, {"bar"}, {"foo", "foo"}, {}, {uint(7)}, {"foo"}} {
		if err := p2p.SendItems(rw, 0, words...); err != nil {
			t.Fatal(err)
		}
	}
	if err := p2p.Send(rw, 0, "foo"); err != nil { // a string, not a list
		t.Fatal(err)
	}
	for range 2 {
		if err := p2p.ExpectMsg(rw, 0, []string{"bar"}); err != nil {
			t.Error(err)
		}
	}
	if err := p2p.SendItems(rw, 0, "foo"); err != nil {
		t.Fatal(err)
	}
	if err := p2p.ExpectMsg(rw, 0, []string{"bar"}); err != nil { // no other message was answered in between
		t.Error(err)
	}
}

func TestFooBar_Greet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var times []time.Duration
		rw := runFooBar(t, &opennet.FooBar{Greet: true, Answered: func(_ *p2p.Peer, word string, took time.Duration) {
			if word != "bar" {
				t.Errorf("answer = %q, want bar", word)
			}
			times = append(times, took)
		}})
		if err := p2p.ExpectMsg(rw, 0, []string{"foo"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for range 3 { // Greet reports only the first answer
			if err := p2p.SendItems(rw, 0, "bar"); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if len(times) != 1 || times[0] != time.Second {
			t.Errorf("Answered was called after %v, want [1s]", times)
		}
	})
}
