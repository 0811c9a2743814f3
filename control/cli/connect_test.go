package cli

import (
	"testing"
)

func TestParsePlace(t *testing.T) {
	for text, want := range map[string]place{
		"b:":             {"b", ""},
		"b:a/b:c":        {"b", "a/b:c"},
		"@files:a":       {"@files", "a"},
		"./b:a":          {"", "./b:a"},
		"a/b:c":          {"", "a/b:c"},
		":a":             {"", ":a"},
		"archive.tar.gz": {"", "archive.tar.gz"},
	} {
		if got := parsePlace(text); got != want {
			t.Errorf("parsePlace(%q) = %+v, want %+v", text, got, want)
		}
	}
}

func TestServiceAddress(t *testing.T) {
	for text, want := range map[string]string{
		"":              "localhost:80",
		"8000":          "localhost:8000",
		":8000":         "localhost:8000",
		"10.0.0.7":      "10.0.0.7:80",
		"db.lan:8000":   "db.lan:8000",
		"[::1]:8000":    "[::1]:8000",
		"db.lan:http":   "",
		"db.lan:800000": "",
		"[::1]":         "[::1]:80",
		"0":             "",
		"80000":         "",
		"*:80":          "",
		"/run/db":       "",
		"db.sock":       "",
		"http://db:80":  "",
		"::1":           "",
	} {
		if got, err := serviceAddress(text, 80); got != want || (err == nil) != (want != "") {
			t.Errorf("serviceAddress(%q) = %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestForwardCmd_Arguments(t *testing.T) {
	for _, tc := range [][4]string{
		{":80", "b:80", ":80", "port 80 of b"},
		{"*:80", "b:80", ":80", "port 80 of b"},
		{"localhost:https", "b:80", "localhost:443", "port 80 of b"},
		{"5432", "db1:5432", "localhost:5432", "port 5432 of db1"},
		{"0.0.0.0:80", "@web", "0.0.0.0:80", "@web"},
		{"unix:db", "b:80", "unix:db", "port 80 of b"},
		{"[::1]:80", "a/7:80", "[::1]:80", "port 80 of a/7"},
	} {
		c := forwardCmd{Local: tc[0], To: tc[1], Timeout: 1}
		local, to, _ := c.parse()
		if err := c.Validate(); err != nil || local.String() != tc[2] || to.String() != tc[3] {
			t.Errorf("%v: %q, %v, %v", tc, local, to, err)
		}
	}
	for _, args := range [][2]string{{"x", "b:1"}, {"", "b:1"}, {"h:", "b:1"}, {"65536", "b:1"}, {"-1", "b:1"}, {"/run/db:1", "b:1"}, {"::1:80", "b:1"}, {"1:2:3", "b:1"}, {"1", "b"}, {"1", "b:0"}, {"1", ":1"}, {"1", "@"}} {
		if err := (forwardCmd{Local: args[0], To: args[1], Timeout: 1}).Validate(); err == nil {
			t.Errorf("%v is accepted", args)
		}
	}
}

func TestFormatBytes(t *testing.T) {
	for n, want := range map[int64]string{
		0: "0 B", 999: "999 B", 1000: "1.00 kB", 9_994: "9.99 kB", 9_995: "10.0 kB", 99_960: "100 kB",
		999_499: "999 kB", 999_500: "1.00 MB", 2_000_000_000: "2.00 GB", 1 << 62: "4.61 EB",
	} {
		if got := formatBytes(n); got != want {
			t.Errorf("formatBytes(%d) = %q, want %q", n, got, want)
		}
	}
}
