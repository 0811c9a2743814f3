package dnsdisc

import (
	"maps"
	"strings"
	"testing"
)

func TestParseFile_Syntax(t *testing.T) {
	want := map[string]string{"a.example.": "enr:one two"}
	for name, text := range map[string]string{
		"plain":                  `a TXT "enr:one two"`,
		"parentheses":            `a 60 IN TXT ( "enr:one two" )`,
		"without spaces":         `a TXT("enr:one"" two")`,
		"several lines":          "a TXT ( \"enr:one\" ; (\r\n\r\n\" two\"\r\n) ; )",
		"before the type":        "a (\n60 IN TXT\n\"enr:one two\" )",
		"after a long SOA":       "@ SOA ns admin ( 1 ; serial\n2 3\n4 5 )\na TXT \"enr:one two\"",
		"name of the last entry": "a MX ( 1\nmail )\n\tTXT \"enr:one two\"",
		"decimal escapes":        `\097 TXT "enr\058one\032two"`,
		"other escapes":          `a TXT enr\:one\ two`,
		"quoted delimiters":      "b TXT \"(\\\"; \" \\(\na TXT \"enr:one two\"",
	} {
		got, err := parseFile("$origin example.\n" + text)
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: parseFile = %q, %v, want %q", name, got, err, want)
		}
	}
}

func TestParseZone_UnbalancedParentheses(t *testing.T) {
	for text, want := range map[string]string{
		"a A 10.0.0.1\nb TXT ( \"enr:\"\nc TXT \"enr:\"\n": "line 2: a parenthesis is not closed",
		"a TXT (\n\"enr:\" ) ) (\n":                        "line 2: a parenthesis is closed that was not opened",
		"a A 10.0.0.1\nb TXT \"enr:":                       "line 2: the file is truncated: it ends within quotes",
	} {
		if _, _, err := ParseZone([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ParseZone(%q) = %v, want %q", text, err, want)
		}
	}
}
