package daemon

import (
	"errors"
	"strings"
	"testing"

	"kith/cluster"
	"kith/control/internal/exit"
)

func TestJoinError_SuggestsProxy(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://ann:sesame@proxy.test:3128")
	failure := &cluster.InvitationError{Reason: cluster.RefusedUnreachable, Temporary: true, Err: errors.New("no answer")}
	for setting, want := range map[string]string{"": "--http-proxy env", "env": "allow CONNECT"} {
		e, _ := errors.AsType[*exit.Error](JoinError(failure, &cluster.Config{HTTPProxy: setting}))
		if !strings.Contains(e.Hint, want) || strings.Contains(e.Hint, "sesame") {
			t.Errorf("with the setting %q, the hint is %q, want %q and no password", setting, e.Hint, want)
		}
	}
}
