package cli

import (
	"encoding/json"
	"testing"

	"kith/control/internal/admin"
)

func TestPeers_NotSecret(t *testing.T) {
	for doc, want := range map[string]string{
		`{"carrier": "tcp", "secret": false}`: "tcp (not secret)",
		`{"carrier": "tcp", "secret": true}`:  "tcp",
	} {
		var p admin.Peer
		if err := json.Unmarshal([]byte(doc), &p); err != nil || carrierText(p) != want {
			t.Errorf("the carrier of %s is %q, %v; want %q", doc, carrierText(p), err, want)
		}
	}
}
