package problem

import (
	"errors"

	"kith/internal/httpproxy"
)

// blameProxy changes the explanation of p if the HTTP proxy, or its absence, can be why a seed was not reached.
func blameProxy(p *Problem, v *View, dialErr error) {
	if v.NoProxyVariable && dialErr != nil {
		p.Why += " Note that " + httpproxy.NoVariable + "."
	}
	e, ok := errors.AsType[*httpproxy.Error](dialErr)
	if !ok {
		return
	}
	p.Why = sentence(e.Error()) + " To reach the seeds, " + e.Advice() + "."
	p.Do = []Action{{Command: "kith doctor"}}
}
