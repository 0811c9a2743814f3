package porting

import (
	"errors"
	"testing"
	"testing/synctest"

	gethp2p "github.com/ethereum/go-ethereum/p2p"

	"kith/p2p"
)

func TestMsgPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := p2p.MsgPipe()
		gethA, gethB := gethp2p.MsgPipe()
		sent, gethSent := make(chan error, 1), make(chan error, 1)
		go func() { sent <- p2p.Send(a, 1, "a") }()
		go func() { gethSent <- gethp2p.Send(gethA, 1, "a") }()
		synctest.Wait()
		differ(t, "Send returns without a reader", len(sent) == 1, len(gethSent) == 1, "true; false")

		noError(t, <-sent, a.Close(), gethA.Close())
		differ(t, "the message survives Close", p2p.ExpectMsg(b, 1, "a") == nil, gethp2p.ExpectMsg(gethB, 1, "a") == nil, "true; false")
		same(t, "Send returns ErrPipeClosed", p2p.Send(b, 1, "a") == p2p.ErrPipeClosed, gethp2p.Send(gethB, 1, "a") == gethp2p.ErrPipeClosed)
		err, gethErr := p2p.ExpectMsg(b, 1, nil), gethp2p.ExpectMsg(gethB, 1, nil)
		differ(t, "ExpectMsg returns ErrPipeClosed itself", err == p2p.ErrPipeClosed, gethErr == gethp2p.ErrPipeClosed, "false; true")
		same(t, "ExpectMsg wraps ErrPipeClosed", errors.Is(err, p2p.ErrPipeClosed), true)
	})
}
