package cli

import (
	"fmt"
	"os"
	"testing"
)

func TestConfigOfInit_PrefersTheOneWithItsKey(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, step := range []struct{ add, want string }{{"a.json", "a.json"}, {"b.json", ""}, {"b.key", "b.json"}, {"a.key", ""}} {
		data := fmt.Appendf(nil, `{"ca_cert_file": "ca.pem", "cert_file": "x.crt", "key_file": "%c.key", "local_host": "127.0.0.1:0"}`, step.add[0])
		if err := os.WriteFile(step.add, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := configOfInit(); got != step.want || (err != nil) != (got == "") {
			t.Errorf("after adding %s, configOfInit = %q, %v, want %q", step.add, got, err, step.want)
		}
	}
}
