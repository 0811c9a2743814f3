package port

// WorkersInUse returns how many handlers run, and how many may: in all or at one port, whichever is closer to its
// limit. The additional handlers that Mux.Workers describes do not count. Monitor the ratio
// to raise Workers before calls have to wait.
func (m *Mux) WorkersInUse() (used, limit int) {
	m.setUp()
	services := m.currentServices()
	p := &m.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	all := max(0, p.running-p.nestedLocked(p.maxNested))
	busiest := 0
	for _, s := range services {
		busiest = max(busiest, s.running)
	}
	busiest -= p.nestedLocked(p.maxNested * 3 / 4)
	if float64(busiest)/float64(p.maxPerPort) > float64(all)/float64(p.maxWorkers) {
		return busiest, p.maxPerPort
	}
	return all, p.maxWorkers
}
