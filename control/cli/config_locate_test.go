package cli

import (
	"fmt"
	"os"
	"testing"
	"testing/fstest"
)

func TestConfigOfInit_NeedsItsKeyInPKI(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, step := range []struct {
		add, key, want string
		ambiguous      bool
	}{
		{add: "a.json", key: "pki/a.key"},
		{add: "pki/a.key", want: "a.json"},
		{add: "b.json", key: "b.key", want: "a.json"},
		{add: "b.key", want: "a.json"},
		{add: "pki/b.key", want: "a.json"},
		{add: "pki/ca.key", want: "a.json"},
		{add: "ca.json", key: "pki/ca.key", want: "a.json"},
		{add: "c.json", key: "pki/c.key", want: "a.json"},
		{add: "pki/c.key", ambiguous: true},
	} {
		data := fmt.Appendf(nil, `{"ca_cert_file": "ca.pem", "cert_file": "x.crt", "key_file": %q, "local_host": "127.0.0.1:0"}`, step.key)
		if err := os.CopyFS(".", fstest.MapFS{step.add: {Data: data}}); err != nil {
			t.Fatal(err)
		}
		if got, err := configOfInit(); got != step.want || (err != nil) != step.ambiguous {
			t.Errorf("after adding %s, configOfInit = %q, %v, want %q", step.add, got, err, step.want)
		}
	}
}
