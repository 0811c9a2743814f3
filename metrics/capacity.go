package metrics

import "kith/cluster"

var (
	capacityUsed  = describe("capacity_used", "How much of a resource that all peers share is in use.", "capacity")
	capacityLimit = describe("capacity_limit", "How much of that resource the node has.", "capacity")
)

func (s sink) capacities(now *cluster.Status) {
	for _, c := range now.Capacities {
		s.gauge(capacityUsed, float64(c.Used), c.Name)
		s.gauge(capacityLimit, float64(c.Limit), c.Name)
	}
}
