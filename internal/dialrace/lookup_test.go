package dialrace_test

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"

	"kith/internal/dialrace"
)

func TestLookUp_Address(t *testing.T) {
	got, err := dialrace.LookUp(t.Context(), "[::ffff:192.0.2.1]:7")
	if err != nil || len(got) != 1 || got[0].String() != "192.0.2.1:7" {
		t.Errorf("LookUp = %v, %v, want 192.0.2.1:7", got, err)
	}
	for text, want := range map[string]string{"nonsense": "missing port", "192.0.2.1:99999": `port "99999"`} {
		if _, err := dialrace.LookUp(t.Context(), text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("LookUp(%q) = %v, want an error with %q", text, err, want)
		}
	}
}

func TestLookUp_SilentNameServer(t *testing.T) {
	system := net.DefaultResolver
	defer func() { net.DefaultResolver = system }()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, os.ErrDeadlineExceeded
	}}
	_, err := dialrace.LookUp(t.Context(), "seed.example.:1")
	if dns, ok := errors.AsType[*net.DNSError](err); !ok || !dns.IsTimeout || err.Error() != "the name server does not answer" {
		t.Errorf("LookUp = %v, want a DNSError that blames the name server", err)
	}
}
