package backend

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"kith/cluster"
	"kith/control/internal/exit"
	"kith/gossip"
	"kith/node"
)

func TestBeginningWith(t *testing.T) {
	a, b, c := node.ID{1, 1, 1, 1, 1, 1, 1, 1}, node.ID{1, 1, 1, 1, 1, 1, 1, 2}, node.ID{3}
	members := []gossip.Member{
		{ID: a, Name: "a", State: gossip.Alive},
		{ID: b, Name: "b", State: gossip.Dead},
		{ID: c, Name: "c", State: gossip.Left},
		{ID: c, Name: "c", State: gossip.Dead},
	}
	for _, tc := range []struct {
		text string
		want []string
	}{
		{c.String()[:6], []string{c.String()}}, // although it has left
		{c.String()[:5], nil},                  // may be a name
		{a.String()[:6], []string{a.String()}}, // not the dead member with the same beginning
		{b.String(), []string{b.String()}},
		{"nobody", nil},
	} {
		if got := beginningWith(tc.text, members); !slices.Equal(got, tc.want) {
			t.Errorf("beginningWith(%q) = %v, want %v", tc.text, got, tc.want)
		}
	}
}

func TestFindError(t *testing.T) {
	id := node.ID{5}
	for _, tc := range []struct {
		err  error
		code exit.Code
		want string
	}{
		{nil, exit.OK, ""},
		{gossip.ErrUnknown, exit.NotFound, "not a member"},
		{&cluster.AmbiguousError{Name: "b", IDs: []node.ID{{4}, id}}, exit.NotFound, id.String()},
		{errors.New("bad generation"), exit.Usage, "bad generation"},
	} {
		err := findError("b", tc.err)
		if exit.CodeOf(err) != tc.code || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("findError(%v) = %v, want %q, code %d", tc.err, err, tc.want, tc.code)
		}
	}
}

func TestMemberSentence(t *testing.T) {
	for want, e := range map[string]gossip.Event{
		"member joined c (10.0.0.3:38080, ": {Kind: gossip.Joined, Name: "c", Address: "10.0.0.3:38080"},
		"member left c":                     {Kind: gossip.Departed, Name: "c"},
		"member c DEAD: ":                   {Kind: gossip.Died, Name: "c"},
	} {
		if got := memberSentence(&e); !strings.HasPrefix(got, want) {
			t.Errorf("memberSentence(%v) = %q, want %q…", e.Kind, got, want)
		}
	}
}
