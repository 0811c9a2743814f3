package cluster

import "slices"

// unappliedKeys returns the keys that are set, and need packages or sockets that a Node does not have.
func (c *Config) unappliedKeys() (keys []string) {
	for key, isSet := range map[string]bool{
		"admin":   c.Admin != "",
		"dash":    c.Dash != "",
		"forward": len(c.Forward) > 0,
		"lan":     c.LAN,
		"nat":     c.NAT != "" && c.NAT != "none",
		"open":    c.Open != nil,
		"proxy":   c.Proxy != "",
		"serve":   len(c.Serve) > 0,
	} {
		if isSet {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// stillUnapplied returns Unapplied without the settings whose fields the program has set.
func (n *Node) stillUnapplied() []string {
	return slices.DeleteFunc(slices.Clone(n.Unapplied), func(key string) bool {
		return (key == "lan" && len(n.Finders) > 0) || (key == "nat" && n.NAT != nil)
	})
}
