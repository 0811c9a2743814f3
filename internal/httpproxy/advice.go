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

// LacksVariable reports whether a setting selects the proxy of the environment, and that has none.
func LacksVariable(setting string) bool { return FromEnv(setting) && Variable() == "" }

// NoVariable explains a failed dial if [LacksVariable] is true.
const NoVariable = "no proxy was used, because HTTPS_PROXY is not set; sudo and services do not inherit it, " +
	"so give them the proxy's URL in http_proxy"
