package dash

import (
	"time"

	"kith/cluster"
	"kith/internal/safetext"
	"kith/port"
)

// minLatencies is the number of measured calls below which quantiles would be arbitrary.
const minLatencies = 20

func (v *view) portList() []Port {
	out := []Port{}
	for i := range v.ports {
		p := &v.ports[i]
		one := Port{Port: p.Number, Name: safetext.Line(p.Name, maxName), Mode: p.Mode.String(), Busy: p.Stats.Busy, Timeouts: p.Stats.Timeouts}
		one.LastError = safetext.Line(p.Stats.LastError, maxText)
		one.Health = v.portHealth(v.own(), p.Number)
		calls := recent(v.history.Samples, p.Number)
		one.Rate, one.Failed = lastRate(v.history.Samples, p.Number), min(float64(calls.Errors)/float64(max(calls.Calls, 1)), 1)
		one.P50, one.P99 = quantiles(&calls.Latency)
		for _, c := range v.callers[p.Number] {
			one.Callers = append(one.Callers, Caller{Name: c.Name, Calls: c.Calls, ID: c.Ref.ID.String(), SPIFFEID: c.SPIFFEID})
		}
		out = append(out, one)
	}
	return out
}

// lastRate returns the calls per second in the last sample.
func lastRate(samples []cluster.Sample, number uint16) float64 {
	n := len(samples)
	if n < 2 {
		return 0
	}
	return rate(&samples[n-2], &samples[n-1], callsOf(&samples[n-1], number))
}

// recent returns what a port has counted between the first sample and the last, or since it was opened again.
func recent(samples []cluster.Sample, number uint16) (sum cluster.CallSample) {
	for i := 1; i < len(samples); i++ {
		was, now := callsOf(&samples[i-1], number), callsOf(&samples[i], number)
		if was.Calls > now.Calls {
			was, sum = cluster.CallSample{}, cluster.CallSample{}
		}
		sum.Calls += now.Calls - was.Calls
		sum.Errors += growth(was.Errors, now.Errors)
		for j := range sum.Latency {
			sum.Latency[j] += growth(was.Latency[j], now.Latency[j])
		}
	}
	return sum
}

// growth allows for a port that was opened again and has overtaken its old number of calls between two samples.
func growth(was, now uint64) uint64 { return now - min(was, now) }

func quantiles(l *port.Latency) (p50, p99 float64) {
	var count uint64
	for _, n := range l {
		count += n
	}
	if count < minLatencies {
		return 0, 0
	}
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	return ms(l.Quantile(0.5)), ms(l.Quantile(0.99))
}
