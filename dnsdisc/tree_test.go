package dnsdisc

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

func specTexts(t testing.TB) []string {
	t.Helper()
	data, err := os.ReadFile("testdata/eip1459-txt.json")
	if err != nil {
		t.Fatal(err)
	}
	var names map[string]string
	if err := json.Unmarshal(data, &names); err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, text := range names {
		texts = append(texts, text)
	}
	return texts
}

func TestParseRoot_Invalid(t *testing.T) {
	const e, l = "e=JWXYDBPXYWG6FX3GMDIBFA6CJ4", "l=C7HRFPF3BLGF3YR4DY5KX3SMBE"
	for text, want := range map[string]string{
		"enrtree-root:v2 " + e + " " + l + " seq=1":                                      "must start with enrtree-root:v1",
		"enrtree-root:v1 " + e + " " + l:                                                 "must have e, l, seq and sig",
		"enrtree-root:v1 " + l + " " + e + " seq=1":                                      "e: ",
		"enrtree-root:v1 " + e + " l=C7HRFPF3 seq=1":                                     "l: ",
		"enrtree-root:v1 " + e + " " + l + " seq=+1":                                     "seq must be a number",
		"enrtree-root:v1 " + e + " " + l + " seq=01":                                     "seq must be a number",
		"enrtree-root:v1 " + e + " " + l + " seq=18446744073709551616":                   "seq must be a number",
		"enrtree-root:v1 " + e + " " + l + " seq=1 sig=AAAA":                             "sig must be 65 bytes",
		"enrtree-root:v1 " + e + " " + l + " seq=1 sig=" + strings.Repeat("A", 86) + "B": "sig must be 65 bytes",
		"enrtree-root:v1  " + e + " " + l + " seq=1":                                     "e: ",
	} {
		if _, err := parseRoot(text); !errors.Is(err, ErrBadEntry) || !strings.Contains(err.Error(), want) {
			t.Errorf("parseRoot(%q) = %v, want %q", text, err, want)
		}
	}
}

func TestParseEntry_Invalid(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "neither a branch, a link nor a node",
		"enrtree-root:v1":                    "neither a branch, a link nor a node",
		"enrtree-branch:,":                   "is not a hash",
		"enrtree-branch:C7HRFPF3BLGF3YR4DY5": "is not a hash", // 11 bytes
		"enrtree-branch:c7hrfpf3blgf3yr4dy5kx3smbe": "is not a hash",
		"enrtree-branch:C7HRFPF3BLGF3YR4DY5KX3SMBF": "is not a hash", // the last letter has excess bits
		"enrtree://x":   "must be enrtree://KEY@DOMAIN",
		"enr:-x":        "not a node record",
		"enode://1@a:1": "neither a branch",
	} {
		if _, err := parseEntry(text); !errors.Is(err, ErrBadEntry) || !strings.Contains(err.Error(), want) {
			t.Errorf("parseEntry(%q) = %v, want %q", text, err, want)
		}
	}
}

// node.Parse repairs records that were copied by hand. Other clients cannot read them in a list, where
// EIP-1459 demands the canonical text.
func TestParseEntry_RecordMustBeCanonical(t *testing.T) {
	texts := specTexts(t)
	slices.Sort(texts)
	record := texts[0]
	if _, err := parseEntry(record); err != nil || !strings.HasPrefix(record, recordPrefix) {
		t.Fatalf("parseEntry(%q) = %v, want a record", record, err)
	}
	for _, text := range []string{
		record + "=",
		record + ",",
		record[:20] + "'" + record[20:],
		record[:20] + "\n" + record[20:],
		strings.ReplaceAll(record, "-", "+"),
	} {
		if _, err := parseEntry(text); !errors.Is(err, ErrBadEntry) || !strings.Contains(err.Error(), "URL-safe base64") {
			t.Errorf("parseEntry(%q) = %v, want an error about the encoding", text, err)
		}
	}
}

func FuzzParseRoot(f *testing.F) {
	for _, text := range specTexts(f) {
		f.Add(text)
	}
	f.Add("enrtree-root:v1 e=JWXYDBPXYWG6FX3GMDIBFA6CJ4 l=C7HRFPF3BLGF3YR4DY5KX3SMBE seq=0")
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := parseRoot(text); err == nil && r.String() != text {
			t.Errorf("parseRoot(%q).String() = %q", text, r)
		}
	})
}

func FuzzParseEntry(f *testing.F) {
	for _, text := range specTexts(f) {
		f.Add(text)
	}
	f.Add("enrtree-branch:")
	f.Fuzz(func(t *testing.T, text string) {
		e, err := parseEntry(text)
		if err != nil {
			return
		}
		again := branchPrefix
		switch {
		case e.node != nil:
			again = e.node.Record.String()
		case e.link != URL{}:
			again = e.link.String()
			text = strings.ReplaceAll(text, text[strings.IndexByte(text, '@'):], strings.ToLower(text[strings.IndexByte(text, '@'):]))
		default:
			for i, h := range e.children {
				if i > 0 {
					again += ","
				}
				again += h.label()
			}
		}
		if again != text {
			t.Errorf("parseEntry(%q) has the text %q", text, again)
		}
	})
}

func FuzzParseURL(f *testing.F) {
	f.Add("enrtree://AKPYQIUQIL7PSIACI32J7FGZW56E5FKHEFCCOFHILBIMW3M6LWXS2@nodes.example.org")
	f.Add("enrtree://AKPYQIUQIL7PSIACI32J7FGZW56E5FKHEFCCOFHILBIMW3M6LWXS2@A-_.9")
	f.Fuzz(func(t *testing.T, text string) {
		u, err := ParseURL(text)
		if err != nil {
			return
		}
		if again, err := ParseURL(u.String()); again != u || err != nil {
			t.Errorf("ParseURL(%q) and String = %v, %v; want the same URL", text, again, err)
		}
	})
}

func FuzzParseZone(f *testing.F) {
	for _, name := range []string{"eip1459.zone.txt", "eip1459-txt.json"} {
		data, err := os.ReadFile("testdata/" + name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Add([]byte("$ORIGIN a.b.\n$TTL 7\n@ IN SOA ns a 1 2 3 4 5 ; x\n 60 TXT \"enrtree-root:\" \"x\"\nC TXT enr:x\nD.a.b. IN TXT enrtree"))
	f.Fuzz(func(t *testing.T, data []byte) {
		z, domain, err := ParseZone(data)
		if err != nil {
			return
		}
		again, at, err := ParseZone([]byte(z.File(domain)))
		if err != nil || !maps.Equal(again, z) || at != domain {
			t.Errorf("%q: parsed, written and parsed again: %q at %q, %v; want %q at %q", data, again, at, err, z, domain)
		}
	})
}
