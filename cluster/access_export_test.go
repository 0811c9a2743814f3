package cluster

// ConfigureRules gives a node the key allow as Config.Node does, so that a reload replaces it.
func ConfigureRules(n *Node, c *Config) {
	n.Allow = c.Allow
	n.AllowServices = c.AllowServices
	n.configured = c.rules().Clone()
}
