package problem

import (
	"errors"

	"kith/internal/httpproxy"
)

// blameProxy replaces the explanation of p if the HTTP proxy is why a seed was not reached.
func blameProxy(p *Problem, dialErr error) {
	e, ok := errors.AsType[*httpproxy.Error](dialErr)
	if !ok {
		return
	}
	advice := "Check that the seed runs, and that the proxy allows connections to its address and port."
	switch {
	case e.Unreachable:
		advice = `The proxy is unreachable. If this machine also works on networks without it, name it in HTTPS_PROXY, and set http_proxy to "` +
			httpproxy.EnvOrDirect + `".`
	case e.LoginRejected():
		advice = "Correct the password in http_proxy or HTTPS_PROXY, and restart the node."
	}
	p.Why = sentence(e.Error()) + " " + advice
	p.Do = []Action{{Command: "kith doctor"}}
}
