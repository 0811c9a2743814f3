package script

import (
	"strings"
	"testing"

	"kith/script/internal/js"
)

func TestCallerMessage_NamesSetting(t *testing.T) {
	for err, flag := range map[error]string{js.ErrInterrupted: "--turn", js.ErrMemory: "--memory", js.ErrStack: "--stack"} {
		if got := callerMessage(err); !strings.Contains(got, flag) {
			t.Errorf("callerMessage(%v) = %q, want it to name %s", err, got, flag)
		}
	}
}
