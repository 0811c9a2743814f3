// Package updates measures how many unreliable messages arrive and how old they are, beside plain UDP on the same link.
// Real nodes run on a simulated network and on virtual time, so the figures do not depend on the machine.
//
//	go test ./updates -run Targets -v   # fails if a target is missed
//	go test ./updates -run Table -v     # the table below
//
// Each cell has the share of the messages that arrive, and the age that 99 % of these do not exceed. The link has a
// round trip of 50 ms. Without losses it carries 500 kbit/s, and the messages have 1,100 bytes.
//
//	situation                              plain UDP       mode unreliable   with a maximum age of 100 ms
//	half of the link's capacity            100 %, 0.04 s   100 %, 0.04 s     100 %, 0.04 s
//	eight times its capacity               13 %, 0.12 s    10 %, 8.27 s      11 %, 0.84 s
//	the same, from the 20th second on      13 %, 0.12 s    11 %, 1.24 s      11 %, 0.84 s
//	the same, over TCP alone               13 %, 0.12 s    12 %, 6.96 s      12 %, 6.02 s
//	the same, through a relay              13 %, 0.12 s    12 %, 6.51 s      13 %, 4.77 s
//	5 % loss, 60 × 100 bytes a second      95 %, 0.03 s    95 %, 0.03 s      95 %, 0.03 s
//	5 % loss, 480 × 1,000 bytes a second   95 %, 0.03 s    26 %, 6.28 s      27 %, 0.57 s
//
// Congestion control limits the last case to about 130 packets a second. TCP and relays add delay, because a message
// cannot be dropped once a session, a relay or QUIC has taken it.
//
// When a sudden overload begins on QUIC alone, slow start can cost three heartbeats in a row, so that the receiver
// suspects the sender once. That happens in about one run of seven with messages of 100 bytes.
//
// The simulated TCP buffers 256 KiB, and keeps its window under random loss. So only links without losses are measured
// without UDP.
package updates
