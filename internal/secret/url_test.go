package secret

import (
	"cmp"
	"testing"
)

func TestHide_Passwords(t *testing.T) {
	for text, want := range map[string]string{
		`argument "http://u:a@b/c@p:1" of a@b`: `argument "http://u:(hidden)@p:1" of a@b`,
		"http://u@corp:123@p":                  "http://u@corp:(hidden)@p",
		"kith://id@a:1,kith://id@b:1":          "",
		"http://localhost:80/@web":             "",
	} {
		if got, want := Hide(text), cmp.Or(want, text); got != want {
			t.Errorf("Hide(%q) = %q, want %q", text, got, want)
		}
	}
}
