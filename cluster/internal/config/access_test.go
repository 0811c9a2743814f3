package config

import (
	"strings"
	"testing"
)

const files = `"ca_cert_file": "ca", "cert_file": "crt", "key_file": "key"`

func TestMistakesAreErrors(t *testing.T) {
	for rules, want := range map[string]string{
		`"allow": {"1": ["*", "!bob"]}`:                         "excludes no member",
		`"allow": {"*": ["tag:ops"]}`:                           `write "ops-*"`,
		`"allow": {"@web": ["a,b"]}`:                            `write "a", "b"`,
		`"providers": {"web": ["!bob"]}`:                        "excludes no member",
		`"allow_topics": {"t": {"publish": ["!bob"]}}`:          "excludes no member",
		`"allow_topics": {"pay.>": {"subscribe": []}}`:          `write "pay.*"`,
		`"allow_topics": {"s.*": {"subscribe": []}, "s.a": {}}`: `add "subscribe": []`,
		`"open": {"allow_topics": {"hr/#": {"publish": []}}}`:   `write "hr/*"`,
	} {
		_, err := FromLayers(Layer{"a.json", []byte("{" + files + ",\n" + rules + "}")})
		if err == nil || !strings.Contains(err.Error(), "a.json: line 2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: FromLayers = %v, want line 2 and %s", rules, err, want)
		}
	}
}

func TestRuleForLocalPort(t *testing.T) {
	const web = `{"port": 80, "name": "web", "address": "localhost:8000"}`
	for _, c := range []struct {
		name, allow, serve string
		rejected           bool
	}{
		{"port left open", `"8000": ["ops"]`, web, true},
		{"wider default", `"8000": ["ops"], "*": ["ops", "dev"]`, web, true},
		{"IPv6", `"8000": []`, `{"port": 80, "address": "[::1]:8000"}`, true},
		{"the right number", `"80": ["ops"]`, web, false},
		{"opened on purpose", `"8000": ["ops"], "80": ["*"]`, web, false},
		{"restricted by its name", `"8000": ["ops"], "@Web": ["dev"]`, web, false},
		{"narrow default", `"8000": ["ops"], "*": []`, web, false},
		{"the rule admits all", `"8000": ["*"]`, web, false},
		{"the number is served too", `"8000": ["ops"]`, web + `, {"port": 8000, "command": ["cat"]}`, false},
		{"a socket", `"8000": ["ops"]`, `{"port": 80, "address": "unix:/run/web:8000"}`, false},
	} {
		_, err := FromLayers(Layer{"a.json", []byte("{" + files + `, "serve": [` + c.serve + "],\n" + `"allow": {` + c.allow + "}}")})
		if (err != nil) != c.rejected {
			t.Errorf("%s: FromLayers = %v, want rejected = %v", c.name, err, c.rejected)
		} else if err != nil && (!strings.Contains(err.Error(), "line 2: allow.8000: ") || !strings.Contains(err.Error(), `write "80"`)) {
			t.Errorf("%s: FromLayers = %v, want the line of the rule and its correction", c.name, err)
		}
	}
}

func TestOmittedRules(t *testing.T) {
	file := Layer{"a.json", []byte("{" + files + `,
		"allow": {"81": [], "@web": ["ops"]}, "providers": {"db": []}, "allow_topics": {"a.b": {"publish": [], "subscribe": []}},
		"open": {"allow_topics": {"chat": {"publish": []}}}, "serve": [{"port": 1, "command": ["cat"]}]}`)}
	for later, omitted := range map[string]string{
		`{"allow": {"80": ["bob"]}}`:                       "allow.81, allow.@web",
		`{"allow": {"81": [], "*": ["staff-*"]}}`:          "allow.@web",
		`{"allow": {"80": ["bob"], "*": []}}`:              "",
		`{"allow": {"81": ["bob"], "@WEB": ["*"]}}`:        "",
		`{"providers": null}`:                              "providers.db",
		`{"providers": {"*": []}}`:                         "",
		`{"allow_topics": {"a.b": {"publish": []}}}`:       "allow_topics.a.b.subscribe",
		`{"allow_topics": {"*": {"subscribe": []}}}`:       "allow_topics.a.b.publish",
		`{"open": {"allow_topics": {}}}`:                   "allow_topics.chat.publish",
		`{"open": null, "key_file": "other", "serve": []}`: "",
	} {
		c, err := FromLayers(file, Layer{"KITH_X", []byte(later)})
		switch want := "KITH_X replaces the whole key, and omits " + omitted + ";"; {
		case omitted == "" && (err != nil || c.Warnings != nil):
			t.Errorf("with %s, FromLayers = %v, want neither an error nor a warning", later, err)
		case omitted != "" && (err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "a.json: line ")):
			t.Errorf("with %s, FromLayers = %v, want %q", later, err, want)
		}
	}
}
