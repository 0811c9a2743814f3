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
	p.Why = sentence(e.Error()) + " To reach the seeds, " + e.Advice() + "."
	p.Do = []Action{{Command: "kith doctor"}}
}
