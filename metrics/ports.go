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

	calls       = describe("port_calls_total", "Calls that handlers have begun, and accepted connections.", "port", serviceLabel)
	failed      = describe("port_errors_total", "Calls whose handler has failed.", "port", serviceLabel)
	timeouts    = describe("port_timeouts_total", "Requests that were not answered before their deadline.", "port", serviceLabel)
	refused     = describe("port_refused_total", "Calls that did not reach the handler, by reason.", "port", serviceLabel, "reason")
	duration    = describe("port_call_duration_seconds", "Time that handlers needed, without the wait for a worker.", "port", serviceLabel)
	waiting     = describe("port_waiting", "Calls that wait for a worker, and connections that wait until they are accepted.", "port", serviceLabel)
	clientCalls = describe("client_calls_total", "Calls and connections from this node to ports of all members, by result.", "result")

	udpFlows     = describe("udp_flows", "Client addresses that a UDP forward or an exposed UDP port knows.", "port", "address")
	udpDelivered = describe("udp_delivered_total", "Datagrams sent to an exposed service, or replies sent to the clients of a forward.", "port", "address")
	udpDropped   = describe("udp_dropped_total", "Datagrams of a UDP tunnel that this node has dropped, by reason.", "port", "address", "reason")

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
		number, name, st := strconv.Itoa(int(p.Number)), strings.ToValidUTF8(p.Name, "?"), &p.Stats
		s.counter(calls, st.Calls, number, name)
		s.counter(failed, st.Errors, number, name)
		s.counter(timeouts, st.Timeouts, number, name)
		s.counter(refused, st.Busy, number, name, "busy")
		s.counter(refused, st.Dropped, number, name, "dropped")
		s.counter(refused, st.Refused, number, name, "not_allowed")
		s.gauge(waiting, float64(st.Waiting), number, name)
		if p.Mode != port.Stream {
			s.durations(duration, &st.Latency, st.Duration, number, name)
		}
	}
	st := now.Stats.Ports
	s.counter(clientCalls, st.Requests+st.Sends+st.Conns, "ok")
	s.counter(clientCalls, st.Errors, "error")
	s.counter(clientCalls, st.Dropped, "dropped")
	s.gauge(waitingConns, float64(st.WaitingConns))
	s.counter(resumedConns, st.ResumedConns)
}

func (s sink) udp(now *cluster.Status) {
	for _, u := range now.UDP {
		number, address := "", strings.ToValidUTF8(u.Address, "?") // a forward has no port
		if u.Port != 0 {
			number = strconv.Itoa(int(u.Port))
		}
		s.gauge(udpFlows, float64(u.Flows), number, address)
		s.counter(udpDelivered, u.Delivered, number, address)
		for reason, n := range u.Dropped {
			s.counter(udpDropped, n, number, address, reason)
		}
	}
}

// firstBucket is the element of a port.Latency with which the metric begins: 64 µs.
const firstBucket = 6

func (s sink) durations(d *prometheus.Desc, h *port.Latency, sum time.Duration, labels ...string) {
	buckets, total := make(map[float64]uint64), uint64(0)
	for i, n := range h {
		total += n
		if i >= firstBucket && i < len(h)-1 { // the last one has no upper bound
			buckets[(time.Microsecond << i).Seconds()] = total
		}
	}
	s <- prometheus.MustNewConstHistogram(d, total, sum.Seconds(), buckets, labels...)
}

func (s sink) scripts(now *cluster.Status) {
	for reason, n := range now.ScriptRestarts {
		s.counter(restarts, n, reason.String())
	}
}
