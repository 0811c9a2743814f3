package mtls

// Clone returns a Transport with the same exported fields, and without the sessions and sockets of t.
func (t *Transport) Clone() *Transport {
	return &Transport{
		Credentials: t.Credentials, SeedName: t.SeedName, NoQUIC: t.NoQUIC, NoTCP: t.NoTCP, Network: t.Network, Logger: t.Logger,
		DialTimeout: t.DialTimeout, TCPWait: t.TCPWait, HandshakeTimeout: t.HandshakeTimeout, PingEvery: t.PingEvery, DeadAfter: t.DeadAfter,
		MaxMessage: t.MaxMessage, MaxWindow: t.MaxWindow, WebProxies: t.WebProxies, BBR: t.BBR,
	}
}
