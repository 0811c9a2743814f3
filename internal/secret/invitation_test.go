package secret

import (
	"strings"
	"testing"
)

func TestHide_Invitations(t *testing.T) {
	const token = "kith1_mzng6n75x2zwakswrpbb2dxyabcdefghijklmnopqrstuvwxyz234567"
	for text, want := range map[string]string{
		"unexpected argument " + token + ", sorry": "unexpected argument (hidden), sorry",
		"open " + strings.ToUpper(token) + ": no":  "open (hidden): no",
		`"` + token[:12] + `\n` + token[12:] + `"`: `"(hidden)"`,
		token[:30] + " and " + token:               "(hidden) and (hidden)",
		"tokens begin with kith1_":                 "tokens begin with kith1_",
		"no member kith1_database":                 "no member kith1_database",
		"/srv/kith1_data/certificates/first/a.crt": "/srv/kith1_data/certificates/first/a.crt",
	} {
		if got := Hide(text); got != want || HasInvitation(text) != (text != want) {
			t.Errorf("Hide(%q) = %q, HasInvitation = %v; want %q", text, got, HasInvitation(text), want)
		}
		if HasKey(text) {
			t.Errorf("HasKey(%q) = true", text)
		}
	}
}

func TestHide_TokenWithoutItsBeginning(t *testing.T) {
	body := strings.Repeat("mzng6n75x2zwakswrpbb2dxy", 4)
	for text, want := range map[string]string{
		"no member ith1_" + body + ".": "no member ith1_(hidden).",
		strings.ToUpper(body[3:]):      "(hidden)",
		strings.Repeat("x", 100):       strings.Repeat("x", 100),
		strings.Repeat("a2", 64):       strings.Repeat("a2", 64),
	} {
		if got := Hide(text); got != want {
			t.Errorf("Hide(%q) = %q, want %q", text, got, want)
		}
	}
}
