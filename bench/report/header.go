package report

import "kith/bench/load"

// HeaderCase is the case of cmd/headers.
const HeaderCase = "header/64B/64"

// HeaderTargets returns the targets of cmd/headers.
func HeaderTargets() []Target { return []Target{ratio(HeaderCase, load.Rate, kith, "grpc").least(2)} }
