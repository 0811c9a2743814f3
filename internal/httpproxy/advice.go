package httpproxy

// Advice returns what the operator of a node can do if it does not reach a seed because of e.
func (e *Error) Advice() string {
	switch {
	case e.Unreachable:
		return `check the proxy; if this machine also uses networks without it, name it in HTTPS_PROXY and set http_proxy to "` + EnvOrDirect + `"`
	case e.LoginRejected():
		return "correct the password in http_proxy or HTTPS_PROXY, and restart the node"
	}
	return "check that the seed runs, and that the proxy allows connections to its address and port"
}
