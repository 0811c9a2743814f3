package files

import (
	"strings"
	"testing"

	"kith/internal/tier"
)

func TestCopy_NamesDifferInCase(t *testing.T) {
	tier.Integration(t)
	const rejected = "does not distinguish the name"
	long := strings.Repeat("x", 245)
	for name, tt := range map[string]struct {
		old, source, want tree
		problem           string
	}{
		"files":            {nil, tree{"d/NOTES": "1", "d/notes": "2"}, tree{"d/NOTES": "1"}, rejected},
		"directories":      {nil, tree{"d/SUB/f": "1", "d/sub/f": "2"}, tree{"d/SUB/f": "1"}, rejected},
		"a partial file":   {nil, tree{"d/.A.part": "1", "d/a": "2"}, tree{"d/.A.part": "1"}, rejected},
		"an earlier copy":  {tree{"d/NOTES": "1"}, tree{"d/notes": "2"}, tree{"d/NOTES": "1"}, rejected},
		"the same name":    {tree{"d/Notes": "1"}, tree{"d/Notes": "2"}, tree{"d/Notes": "2"}, ""},
		"one partial file": {nil, tree{"d/A" + long + "1": "1", "d/a" + long + "2": "2"}, tree{"d/A" + long + "1": "1", "d/a" + long + "2": "2"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, upload := range []bool{true, false} {
				r := newRigIn(t, upload, t.TempDir(), mountExFAT(t))
				r.server.Hidden = true
				create(t, r.to, tt.old)
				create(t, r.from, tt.source)
				for range 2 {
					got := r.attempt(r.newCopy("d", ""))
					if strings.Contains(got, "error: ") != (tt.problem != "") || !strings.Contains(got, tt.problem) || strings.Contains(got, "failure: ") {
						t.Errorf("upload %v: the copy has reported %q, want %q", upload, got, tt.problem)
					}
					check(t, r.to, tt.want)
				}
			}
		})
	}
}
