package joinrules

import (
	"strings"
	"testing"
)

func TestValidName(t *testing.T) {
	for _, name := range []string{"a", "db-0", "7", strings.Repeat("a", 63)} {
		if !ValidName(name) {
			t.Errorf("ValidName(%q) = false", name)
		}
	}
	for _, name := range []string{"", "-a", "a-", "A", "aBc", "a.b", "a_b", "a b", "a*", "ä", "self", "ca", "service", strings.Repeat("a", 64)} {
		if ValidName(name) {
			t.Errorf("ValidName(%q) = true", name)
		}
	}
}
