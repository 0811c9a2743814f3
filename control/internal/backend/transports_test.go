package backend_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
)

// A failure has the fields of an error that both transports send.
type failure struct {
	Code, Message string
	NotRun        bool `json:"not_run"`
}

func TestTransports_SameErrors(t *testing.T) {
	for name, c := range map[string]struct {
		before, port string
		want         failure
	}{
		"a timeout":       {"", "4", failure{"ETIMEDOUT", "port 4 of b: no answer in time", false}},
		"a killed member": {"kill", "1", failure{"EHOSTUNREACH", "port 1 of b: unreachable: connection refused", true}},
		"a member drains": {"drain", "1", failure{"ESHUTDOWN", "port 1 of b: draining", true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				overHTTP, overFrames := "POST /v1/call?peer=b&timeout=1s&port="+c.port, "request b "+c.port+" x"
				for _, line := range []string{overHTTP, overFrames, c.before, overHTTP} { // the next calls wait for b
					r.run(line)
				}
				var http struct {
					Error struct {
						Name, Message string
						NotRun        bool `json:"not_run"`
					}
				}
				var frames failure
				for line, doc := range map[string]any{overHTTP: &http, overFrames: &frames} {
					_, text, _ := strings.Cut(r.run(line)[0], " ")
					if err := json.Unmarshal([]byte(text), doc); err != nil {
						t.Fatal(err)
					}
				}
				if got := (failure{http.Error.Name, http.Error.Message, http.Error.NotRun}); got != c.want || frames != c.want {
					t.Errorf("HTTP: %+v, frames: %+v, want %+v", got, frames, c.want)
				}
			})
		})
	}
}
