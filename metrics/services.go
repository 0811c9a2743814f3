package metrics

import "kith/cluster"

// serviceLabel is not "service", which the operator for Kubernetes sets on every target.
const serviceLabel = "kith_service"

var (
	serviceCalls    = describe("service_calls_total", "Calls from this node to a service, by result.", serviceLabel, "result")
	serviceDuration = describe("service_call_duration_seconds", "Time that this node has waited for the answers of a service.", serviceLabel)
	noProvider      = describe("service_no_provider", "1 while the calls of this node to a service keep finding no provider.", serviceLabel)
)

func (s sink) services(now *cluster.Status) {
	for _, st := range now.Services {
		for result, n := range st.Calls {
			s.counter(serviceCalls, n, st.Name, result)
		}
		s.durations(serviceDuration, &st.Latency, st.Duration, st.Name)
		s.gauge(noProvider, flag(st.NoProvider), st.Name)
	}
}
