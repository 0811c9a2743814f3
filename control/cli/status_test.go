package cli

import (
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/control/internal/admin"
)

func TestStatusTable_ShowsWhatIsWrong(t *testing.T) {
	s := admin.Status{
		Network: admin.NetCluster, Alarm: "restart the node", Problems: []string{"alone"},
		Expiring: []cert.Expiring{{Text: "certificate of b expires soon"}},
	}
	got := strings.Fields(statusTable(s, time.Now()).String())
	want := "expires certificate of b expires soon alarm restart the node problem alone"
	if text := strings.Join(got, " "); !strings.HasSuffix(text, want) {
		t.Errorf("status = %s, want …%s", text, want)
	}
}

func TestStatusTable_ExplainsProblems(t *testing.T) {
	now := time.Now()
	s := admin.Status{
		Network: admin.NetCluster, Problems: []string{"alone in the open network: no connection to any static or boot node"},
		Health: []admin.Problem{{
			Kind: "cut-off", Severity: "failure", Since: now.Add(-time.Minute), Title: "a is cut off", Why: "It hears none.",
			Do: []admin.Action{{Command: "ip -brief address"}, {Command: "systemctl status kith", Where: "on b, 10.0.0.2"}},
		}},
	}
	got := strings.Join(strings.Fields(statusTable(s, now).String()), " ")
	want := "problem alone in the open network: no connection to any static or boot node problem a is cut off since " +
		now.Add(-time.Minute).Format(time.DateTime) + ", 1m0s ago why It hears none. do ip -brief address do systemctl status kith (on b, 10.0.0.2)"
	if !strings.HasSuffix(got, want) {
		t.Errorf("status = %s, want …%s", got, want)
	}
}
