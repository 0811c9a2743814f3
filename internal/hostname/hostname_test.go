package hostname

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

var validNames = map[string]Host{
	"db1.kith":              {Name: "db1"},
	"DB1.KITH.":             {Name: "DB1"},
	"db_1.eu.kith":          {Name: "db_1.eu"},
	"80.db1.kith":           {Name: "80.db1"},
	"service.kith":          {Name: "service"},
	"db1.localhost.kith":    {Name: "db1.localhost"},
	"web.Service.kith":      {Name: "web", Service: true},
	"db1.localhost":         {Name: "db1", Localhost: true},
	"42.localhost":          {Name: "42", Localhost: true},
	"3000.db1.LocalHost.":   {Name: "db1", Localhost: true, Port: 3000},
	"80.1.db.localhost":     {Name: "1.db", Localhost: true, Port: 80},
	"web.service.localhost": {Name: "web", Localhost: true, Service: true},
}

var invalidNames = []string{
	"", ".", "kith", ".kith", "localhost", "db1", "db1.kith..", "a..b.kith", "db1.kith.example", "db1kith", "127.0.0.1", "::1",
	"@web.kith", "db1/7.kith", "db1:80.kith", "a b.kith", "a\x00.kith", "é.kith", "db1.\u212aith", "db1.localho\u017ft",
	"0.db1.localhost", "65536.db1.localhost", "80.web.service.localhost", strings.Repeat("a", 249) + ".kith",
}

func TestParse(t *testing.T) {
	for text, want := range validNames {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("Parse(%q) = %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, text := range invalidNames {
		if got, err := Parse(text); got != (Host{}) || !errors.Is(err, ErrOutside) {
			t.Errorf("Parse(%q) = %+v, %v, want ErrOutside", text, got, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range validNames {
		f.Add(text)
	}
	for _, text := range invalidNames {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		h, err := Parse(text)
		if err != nil {
			return
		}
		if _, err := netip.ParseAddr(text); err == nil || h.Name == "" || strings.ContainsAny(h.Name, "@/:% ") {
			t.Errorf("Parse(%q) = %+v, want an error", text, h)
		}
		if again, err := Parse(h.Kith()); again != (Host{Name: h.Name, Service: h.Service}) {
			t.Errorf("Parse(%q) = %+v, %v, want the same name as in %+v", h.Kith(), again, err, h)
		}
	})
}

func TestForBrowser(t *testing.T) {
	for _, test := range []struct {
		member string
		port   uint16
		want   string
	}{
		{"db1", 80, "db1.localhost"},
		{"db1", 3000, "3000.db1.localhost"},
		{"1.db", 80, "80.1.db.localhost"},
		{"web.service", 80, ""},
		{"other.example/", 80, ""},
		{"", 80, ""},
	} {
		if got := ForBrowser(test.member, test.port); got != test.want {
			t.Errorf("ForBrowser(%q, %d) = %q, want %q", test.member, test.port, got, test.want)
		}
	}
}

func TestMatch(t *testing.T) {
	known := []string{"Web", "db", "web", "NAS", "NAS", "\u212a"}
	for name, want := range map[string][]string{
		"DB": {"db"}, "nas": {"NAS"}, "web": {"web"}, "Web": {"Web"}, "WEB": {"Web", "web"}, "k": nil, "d": nil,
	} {
		if got := Match(name, known); !slices.Equal(got, want) {
			t.Errorf("Match(%q) = %q, want %q", name, got, want)
		}
	}
}
