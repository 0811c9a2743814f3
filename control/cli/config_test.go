package cli

import (
	"os"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
)

func TestInspectFiles_ReportsWhatExpiresSoon(t *testing.T) {
	t.Chdir(t.TempDir())
	issued := time.Now().AddDate(0, 0, -85) // for 90 days
	ca, err := cert.CreateCA(cert.CAOptions{Name: "ours", Now: issued})
	if err != nil {
		t.Fatal(err)
	}
	a, err := ca.Issue(cert.NodeOptions{Name: "a", Now: issued})
	if err != nil {
		t.Fatal(err)
	}
	key, err := cert.EncodeKey(a.Key)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"ca.pem": cert.EncodeCerts(ca.Cert), "a.crt": cert.EncodeCerts(a.Cert), "a.key": key} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	conf, err := cluster.FromJSON([]byte(`{"ca_cert_file": "ca.pem", "cert_file": "a.crt", "key_file": "a.key"}`))
	if err != nil {
		t.Fatal(err)
	}
	warnings, err := checkStart(conf)
	if err != nil || len(warnings) != 1 || !strings.HasPrefix(warnings[0], "certificate of a expires at ") {
		t.Errorf("checkStart = %q, %v; want the certificate of a", warnings, err)
	}
}

func TestNewLayer_ListWithoutQuotes(t *testing.T) {
	for _, test := range []struct{ key, text, want string }{
		{"seeds", "a:1,b:1", `{"seeds": ["a:1","b:1"]}`},
		{"seeds", " a:1, b:1\n", `{"seeds": ["a:1","b:1"]}`},
		{"seeds", "kith://a:1,b:1 lan", `{"seeds": ["kith://a:1,b:1","lan"]}`},
		{"seeds", `["a:1"]`, `{"seeds": ["a:1"]}`},
		{"seeds", "null", `{"seeds": null}`},
		{"seeds", "", `{"seeds": []}`},
		{"advertise", "a:1", `{"advertise": ["a:1"]}`},
		{"open.discover", "v4,lan", `{"open": {"discover": ["v4","lan"]}}`},
		{"seed_host", "a:1", `{"seed_host": "a:1"}`},
		{"phi_threshold", "9", `{"phi_threshold": 9}`},
		{"phi_threshold", "8,5", `{"phi_threshold": "8,5"}`},
	} {
		if got := string(newLayer("--set", test.key, test.text).Data); got != test.want {
			t.Errorf("newLayer(%s=%q) = %s, want %s", test.key, test.text, got, test.want)
		}
	}
}
