// Package p2ptest tests protocols on a network in memory. A complete test:
//
//	func TestGreeting(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			greet := p2p.Protocol{Name: "greet", Version: 1, Length: 1}
//			greet.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
//				go rw.WriteMsg(p2p.Msg{Payload: []byte("hello")})
//				p2ptest.ExpectMsg(t, rw, 0, []byte("hello"))
//				<-peer.Session().Done()
//				return nil
//			}
//			net := &p2ptest.Network{Delay: 50 * time.Millisecond, Loss: 0.2}
//			p2ptest.Pair(t, net, greet, greet)
//			time.Sleep(time.Minute) // virtual time, which passes at once
//		})
//	}
//
// [Pair] connects two servers. For more, call [Network.Server] for each host, or give your own
// p2p.Server a [Transport] of the network. The methods of [Network] lose, delay and block traffic,
// and stop hosts. To test a Run function without a network, use p2p.MsgPipe.
//
// The sender encodes every message and the receiver parses it, so they never share memory.
//
// The same Seed gives the same result: what happens to the nth message of a channel depends only on
// the Seed, the names of the two hosts, and the number of their session. A test is repeatable as a
// whole if no two events happen at the same instant, so set Delay and Jitter.
package p2ptest

// A channel (channel.go) puts the frame on a link (link.go), which decides when the frame arrives;
// the reader of the receiving session (session.go) then queues the message for ReadMsg.
