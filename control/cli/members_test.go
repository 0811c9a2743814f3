package cli

import (
	"strings"
	"testing"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func compare(t *testing.T, what, got, want string) {
	t.Helper()
	if strings.TrimSpace(got) != strings.TrimSpace(want) {
		t.Errorf("%s:\n%s\nwant:\n%s", what, got, want)
	}
}

func compareTable(t *testing.T, table *output.Table, columns int, want string) {
	t.Helper()
	first := output.Table{Columns: table.Columns[:columns]}
	for _, row := range table.Rows {
		first.Cells(row[:columns]...)
	}
	compare(t, "table", first.String(), want)
}

func TestMembersTable(t *testing.T) {
	members := []admin.Member{
		{Name: "a", ID: "a1", Generation: 7, Address: "10.0.0.1:1", State: "alive", Self: true},
		{
			Name: "b", ID: "b2", Generation: 8, Address: "10.0.0.2:1", State: "alive",
			Phi: new(0.42), RTT: new(1.2), Seen: new(noon),
			Why: "patience x2: wrong verdict 4 min ago", Limit: new(12.1),
		},
		{
			Name: "c", ID: "c3", Generation: 9, Address: "10.0.0.3:1", State: "dead",
			Phi: new(6.3), Seen: new(noon.Add(-44 * time.Second)),
			Why: "2 of 2 votes, phi 6.0-6.3, probes 0 of 20; by a, b",
		},
	}
	table := membersTable(members)
	compareTable(t, table, 9, `
NODE  ID  GEN  ADDRESS     STATE  PHI  RTT    CERT  LIMIT
a *   a1  7    10.0.0.1:1  alive  -    -      -     -
b     b2  8    10.0.0.2:1  alive  0.4  1.2ms  -     12.1s
c     c3  9    10.0.0.3:1  dead   6.3  -      -     -`)
	compare(t, "notes", strings.Join(table.Notes, "\n"), `
3 members: 2 alive, 1 dead.
b: patience x2: wrong verdict 4 min ago
c: 2 of 2 votes, phi 6.0-6.3, probes 0 of 20; by a, b.  Try: kith members c`)
}

func TestOlderMemberIsUnknown(t *testing.T) {
	old := admin.Member{Name: "b", State: "alive", Ports: []admin.OwnPort{{Number: 22}, {Name: "web"}, {Name: "pg"}, {Name: "mail"}}}
	for want, table := range map[string]*output.Table{
		"unknown unknown 22,web,pg,+1": membersTable([]admin.Member{old}),
		"health unknown":               memberStatusTable(&old, noon),
	} {
		if got := strings.Join(strings.Fields(table.String()), " "); !strings.HasSuffix(got, want) {
			t.Errorf("the table is %q, want %q at its end", got, want)
		}
	}
}

func TestPastTable(t *testing.T) {
	table := pastTable([]admin.Member{
		{
			Name: "c", ID: "c3", Generation: 9, State: "dead", Since: noon.Add(-182 * time.Minute),
			Why: "2 of 2 votes, phi 6.0-6.3; by a, b",
		},
		{Name: "d", ID: "d4", Generation: 9, State: "left", Since: noon.Add(-4 * time.Hour)},
	}, noon)
	compareTable(t, table, 6, `
NODE  ID  GEN  STATE  FOR   WHY
c     c3  9    dead   3h2m  2 of 2 votes, phi 6.0-6.3; by a, b
d     d4  9    left   4h0m  -`)
}

func TestObserversTable(t *testing.T) {
	table := observersTable(admin.Observers{
		Member: &admin.Member{
			Name: "c", ID: "c3", State: "suspect", Why: "2 of 4 observers silent for 6.6 s (limit 6-8); d hears it",
		},
		Observers: []admin.Observer{
			{
				Name: "a", ID: "a1", Self: true, Answered: true, State: "suspect", Phi: new(6.61), Mean: new(1.003),
				Loss: new(0.003), Seen: new(noon.Add(-7 * time.Second)), Probes: 12,
			},
			{Name: "b", ID: "b2", Answered: true, State: "dead", Local: true},
			{
				Name: "d", ID: "d4", Answered: true, State: "alive",
				Phi: new(0.2), Mean: new(1.25), Loss: new(0.2), Seen: new(noon),
			},
			{Name: "e", ID: "e5"},
			{Name: "f", ID: "f6", Answered: true},
		},
	}, noon)
	compareTable(t, table, 7, `
OBSERVER  STATE           PHI  MEAN  SEEN  LOSS  PROBES
a *       suspect         6.6  1s    7s    0%    12
b         dead here only  -    -     -     -     -
d         alive           0.2  1.2s  now   20%   0
e         no answer       -    -     -     -     -
f         unknown         -    -     -     -     -`)
	compare(t, "notes", strings.Join(table.Notes, "\n"), `
c (c3) is suspect: 2 of 4 observers silent for 6.6 s (limit 6-8); d hears it
1 of 5 observers did not answer within 2s: e`)
}
