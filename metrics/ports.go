package metrics

import (
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kith/cluster"
	"kith/port"
)

var (
	peers       = describe("peers", "Connected nodes.")
	connections = describe("connections_total", "Connections, by what became of them.", "result")
	peerBytes   = describe("peer_bytes_total", "Bytes on the wire of all sessions, by direction and carrier.", "direction", "carrier")

	waitingConns = describe("connections_waiting", "Connections to and from ports that wait for a new session.")
	resumedConns = describe("connections_resumed_total", "How often a connection has continued on a new session after waiting.")

	calls       = describe("port_calls_total", "Calls that handlers have begun, and accepted connections.", "port")
	failed      = describe("port_errors_total", "Calls whose handler has failed.", "port")
	timeouts    = describe("port_timeouts_total", "Requests that were not answered before their deadline.", "port")
	refused     = describe("port_refused_total", "Calls that did not reach the handler, by reason.", "port", "reason")
	duration    = describe("port_call_duration_seconds", "Time that handlers needed, without the wait for a worker.", "port")
	waiting     = describe("port_waiting", "Calls that wait for a worker, and connections that wait until they are accepted.", "port")
	clientCalls = describe("client_calls_total", "Calls and connections from this node to ports of all members, by result.", "result")

	restarts = describe("script_restarts_total", "VMs of scripts that were replaced, which loses their variables, by reason.", "reason")
)

func (s sink) sessions(now *cluster.Status) {
	st := now.Stats.Server
	s.gauge(peers, float64(st.Peers))
	for result, n := range map[string]uint64{
		"connected": st.Connected, "dial_failed": st.DialFailures, "refused": st.Refused,
		"throttled": st.Throttled, "busy": st.PendingFull, "restricted": st.Restricted,
	} {
		s.counter(connections, n, result)
	}
	for carrier, t := range now.Traffic {
		carrier = strings.ToValidUTF8(carrier, "?") // of a custom transport
		s.counter(peerBytes, t.BytesIn, "in", carrier)
		s.counter(peerBytes, t.BytesOut, "out", carrier)
	}
}

func (s sink) ports(now *cluster.Status) {
	for _, p := range now.Ports {
		number, st := strconv.Itoa(int(p.Number)), &p.Stats
		s.counter(calls, st.Calls, number)
		s.counter(failed, st.Errors, number)
		s.counter(timeouts, st.Timeouts, number)
		s.counter(refused, st.Busy, number, "busy")
		s.counter(refused, st.Dropped, number, "dropped")
		s.counter(refused, st.Refused, number, "not_allowed")
		s.gauge(waiting, float64(st.Waiting), number)
		if p.Mode != port.Stream {
			s.durations(st, number)
		}
	}
	st := now.Stats.Ports
	s.counter(clientCalls, st.Requests+st.Sends+st.Conns, "ok")
	s.counter(clientCalls, st.Errors, "error")
	s.counter(clientCalls, st.Dropped, "dropped")
	s.gauge(waitingConns, float64(st.WaitingConns))
	s.counter(resumedConns, st.ResumedConns)
}

// firstBucket is the element of a port.Latency with which the metric begins: 64 µs.
const firstBucket = 6

func (s sink) durations(st *port.PortStats, number string) {
	buckets, total := make(map[float64]uint64), uint64(0)
	for i, n := range st.Latency {
		total += n
		if i >= firstBucket && i < len(st.Latency)-1 { // the last one has no upper bound
			buckets[(time.Microsecond << i).Seconds()] = total
		}
	}
	s <- prometheus.MustNewConstHistogram(duration, total, st.Duration.Seconds(), buckets, number)
}

func (s sink) scripts(now *cluster.Status) {
	for reason, n := range now.ScriptRestarts {
		s.counter(restarts, n, reason.String())
	}
}
