//go:build !nosecp256k1

package topic_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"kith/crypto"
	"kith/p2p"
	"kith/p2p/p2ptest"
	"kith/topic"
)

// A slowWriter takes a moment for each message, as on a busy machine.
type slowWriter struct{ p2p.MsgReadWriter }

func (w slowWriter) WriteMsg(m p2p.Msg) error {
	time.Sleep(10 * time.Millisecond)
	return w.MsgReadWriter.WriteMsg(m)
}

// A slowReader takes so long for each message that the next one has arrived, and the session has ended.
type slowReader struct{ p2p.MsgReadWriter }

func (r slowReader) ReadMsg() (p2p.Msg, error) {
	defer time.Sleep(100 * time.Millisecond)
	return r.MsgReadWriter.ReadMsg()
}

// The publisher's Close asks for the acknowledgement, and that write fails before it has read the answer.
func TestClose_SubscriberOfOpenNetworkAcknowledgesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keyA, errA := crypto.GenerateKey()
		keyB, errB := crypto.GenerateKey()
		publisher, subscriber := &topic.Hub{PrivateKey: keyA}, &topic.Hub{PrivateKey: keyB}
		defer publisher.Close()
		defer subscriber.Close()
		sub, err := subscriber.Subscribe("news")
		if err := errors.Join(errA, errB, err); err != nil {
			t.Fatal(err)
		}
		slow := subscriber.Protocol()
		slow.Run = func(p *p2p.Peer, rw p2p.MsgReadWriter) error { return subscriber.Protocol().Run(p, slowWriter{rw}) }
		late := publisher.Protocol()
		late.Run = func(p *p2p.Peer, rw p2p.MsgReadWriter) error { return publisher.Protocol().Run(p, slowReader{rw}) }
		_, server := p2ptest.Pair(t, nil, late, slow)
		time.Sleep(time.Second)
		if err := publisher.Publish(t.Context(), "news", nil); err != nil {
			t.Fatal(err)
		}
		for _, err := range sub.Messages(t.Context()) {
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(subscriber.Close(), server.Close()); err != nil {
				t.Fatal(err)
			}
			break
		}
		if err := publisher.Close(); err != nil {
			t.Errorf("Close after the subscriber has received the message and left = %v", err)
		}
	})
}
