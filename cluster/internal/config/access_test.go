package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestDiscardedRules(t *testing.T) {
	file := Layer{"a.json", []byte(`{"ca_cert_file": "ca", "cert_file": "crt", "key_file": "key",
		"allow": {"81": [], "@web": ["ops"]}, "providers": {"db": []}, "allow_topics": {"news": {"publish": []}}}`)}
	for later, lost := range map[string]string{
		`{"allow": {"80": ["bob"]}}`:                  "81, @web",
		`{"allow": {"81": ["bob"], "@web": ["ops"]}}`: "81",
		`{"allow": {"@web":["ops"],"81":[],"80":[]}}`: "",
		`{"providers": null}`:                         "db",
		`{"allow_topics": {}}`:                        "news",
		`{"key_file": "other"}`:                       "",
	} {
		c, err := FromLayers(file, Layer{"--set", []byte(later)})
		if err != nil {
			t.Fatal(err)
		}
		isNamed := strings.Contains(fmt.Sprint(c.Warnings), "rules for "+lost+" have no effect, because --set")
		if len(c.Warnings) != min(len(lost), 1) || isNamed != (lost != "") {
			t.Errorf("with %s, Warnings = %v, want the rules %q", later, c.Warnings, lost)
		}
	}
}
