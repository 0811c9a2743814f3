package opennet

import (
	"time"

	"kith/p2p"
)

const fooBarCode = 0

// FooBar is the protocol MyProtocol/1 for experiments: a node answers the list ["foo"] with ["bar"]
// and ignores all other messages. A FooBar is safe for concurrent use.
type FooBar struct {
	// Greet sends foo to every peer that connects.
	Greet bool
	// Answered is called when a peer has answered the greeting. It may be nil.
	Answered func(peer *p2p.Peer, word string, took time.Duration)
}

// Protocol returns the protocol for a p2p.Server.
func (f *FooBar) Protocol() p2p.Protocol {
	return p2p.Protocol{Name: "MyProtocol", Version: 1, Length: 1, Run: f.run}
}

func (f *FooBar) run(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
	start := time.Now()
	if f.Greet {
		if err := p2p.SendItems(rw, fooBarCode, "foo"); err != nil {
			return err
		}
	}
	for waiting := f.Greet; ; {
		msg, err := rw.ReadMsg()
		if err != nil {
			return err
		}
		var words [1]string
		if msg.Decode(&words) != nil {
			continue
		}
		if words[0] == "foo" {
			if err := p2p.SendItems(rw, fooBarCode, "bar"); err != nil {
				return err
			}
		}
		if words[0] == "bar" && waiting {
			waiting = false
			if f.Answered != nil {
				f.Answered(peer, words[0], time.Since(start))
			}
		}
	}
}
