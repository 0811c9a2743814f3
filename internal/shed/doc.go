// Package shed decides which requests start, wait or are rejected, so that an overloaded service answers as many in
// time as it can. It has no clock and no goroutine: callers pass the time since any fixed moment.
//
// There are two mechanisms:
//
//   - The queue rule. A request waits for as long as it can still be answered in time. While most wait in vain,
//     only short waits are allowed, as in CoDel.
//   - The inferred limit, for requests that wait inside the handler. If most time out and none is answered promptly,
//     only as many may run as the last answers have shown to be possible. The others wait in the queue. The limit
//     expires unless it is reached and leads to answers.
//
// The package cannot tell which requests use a bottleneck. So it infers no limit while any are answered promptly.
// Package loadsim compares all rules with a plain queue; the figures in the comments come from there.
package shed

//	queue.go     the order of requests
//	ticket.go    a running request, and how it ends
//	lane.go      the queue rule
//	detector.go  when to set a limit, and its first value
//	limiter.go   how a limit changes and expires
