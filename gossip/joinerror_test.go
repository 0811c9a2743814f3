package gossip_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"testing"

	"kith/gossip"
	"kith/internal/dialrace"
	"kith/internal/operr"
	"kith/p2p"
)

func TestJoinError_ReasonDoesNotRepeatTheSeed(t *testing.T) {
	const address, name = "10.0.0.1:1", "seed.example:1"
	failed := func(op string, err error) error { return dialrace.Errors{fmt.Errorf("mtls: %s: %w", op, err)} }
	refused := failed("dial "+address, errors.New("connection refused"))
	timeout := &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
	for _, c := range []struct {
		seed string
		err  error
		want string
	}{
		{address, refused, "no answer: connection refused"},
		{address, &p2p.BackOffError{Err: refused}, "no answer: connection refused"},
		{address, failed("dial "+address, &dialrace.CarriersError{TCP: timeout, QUIC: dialrace.ErrNoAnswer}), "no answer: timed out"},
		{address, failed("dial "+address, operr.New("c answered, wanted b", p2p.DiscUnexpectedIdentity)), "c answered, wanted b"},
		{address, &p2p.DisconnectError{Reason: p2p.DiscIncompatibleVersion, Text: "it has version 2"}, "it has version 2"},
		{name, refused, "no answer: mtls: dial 10.0.0.1:1: connection refused"},
		{name, failed("look up "+name, &net.DNSError{Name: "seed.example", Err: "no such host"}), "no answer: lookup seed.example: no such host"},
	} {
		err := fmt.Errorf("p2p: dial %s: %w", c.seed, c.err)
		if got := gossip.NewJoinError(c.seed, err).Reason(); got != c.want {
			t.Errorf("Reason for %q = %q, want %q", err, got, c.want)
		}
	}
}
