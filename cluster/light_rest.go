package cluster

// wakeOnChanges ends the rest of a light member when the members or its certificates change. The other causes are a
// session that begins or ends (watchRefusals), and what the periodic tasks find themselves.
func (c *core) wakeOnChanges() {
	for c.ctx.Err() == nil {
		members := c.gossip.Changed()
		var certificates <-chan struct{}
		if c.certs != nil {
			certificates = c.certs.Changed()
		}
		c.pace.Wake()
		select {
		case <-members:
		case <-certificates:
		case <-c.ctx.Done():
		}
	}
}
