//go:build linux

package main

import (
	"errors"
	"fmt"
	"strconv"

	"kith/bench/report"
)

// A figure compares Kith with a peer in the same run.
type figure struct {
	Name       string
	Kith       float64
	PeerName   string
	Peer       float64
	Difference bool    // the result is Kith minus the peer, not their ratio
	AtMost     float64 // the target for the result, or 0
	AtLeast    float64 // the same
}

func (f figure) result() float64 {
	if f.Difference {
		return f.Kith - f.Peer
	}
	return f.Kith / f.Peer
}

// target describes the target, if the figure has one. A ratio to a peer that has achieved nothing proves nothing.
func (f figure) target() (text string, met bool) {
	switch {
	case f.AtMost != 0:
		return fmt.Sprint("at most ", f.AtMost), f.Peer > 0 && f.result() <= f.AtMost
	case f.AtLeast != 0:
		return fmt.Sprint("at least ", f.AtLeast), f.Peer > 0 && f.result() >= f.AtLeast
	}
	return "", true
}

func table(figures []figure) report.Table {
	t := report.Table{Section: "UDP forwards", Title: "Kith beside a peer", Head: []string{"figure", "Kith", "peer", "", "relative", "target"}}
	for _, f := range figures {
		result := fmt.Sprintf("× %.2f", f.result())
		if f.Difference {
			result = fmt.Sprintf("%+.1f", f.result())
		}
		target, met := f.target()
		if !met {
			target += ": missed"
		}
		t.Rows = append(t.Rows, []string{f.Name, decimal(f.Kith), decimal(f.Peer), f.PeerName, result, target})
	}
	return t
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', 1, 64) }

func missedTargets(figures []figure) (missed error) {
	for _, f := range figures {
		if target, met := f.target(); !met {
			missed = errors.Join(missed, fmt.Errorf("%s: %.2f beside %s, but the target is %s", f.Name, f.result(), f.PeerName, target))
		}
	}
	return missed
}
