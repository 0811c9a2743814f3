//go:build unix

package command_test

import (
	"strings"
	"testing"

	"kith/internal/tier"
	"kith/port"
)

func TestHandle_HeaderIsInTheEnvironment(t *testing.T) {
	tier.Integration(t)
	t.Setenv("KITH_HEADER_TOKEN", "inherited")
	h := sh("env | grep ^KITH_HEADER_ | sort")
	got, err := h.Handle(t.Context(), &port.Message{Header: port.Header{"x-request.id": "$(exit 1) a=b", "path": ""}})
	if want := "KITH_HEADER_PATH=\nKITH_HEADER_X_REQUEST_ID=$(exit 1) a=b\n"; string(got) != want || err != nil {
		t.Errorf("the variables are %q, %v; want %q", got, err, want)
	}
	_, err = h.Handle(t.Context(), &port.Message{Header: port.Header{"user-id": "secret", "user_id": "secret"}})
	if err == nil || !strings.Contains(err.Error(), `"user-id" and "user_id"`) || strings.Contains(err.Error(), "secret") {
		t.Errorf("two keys for one variable have the error %v", err)
	}
}
