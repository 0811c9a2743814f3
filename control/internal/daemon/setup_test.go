package daemon

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"kith/cert"
	"kith/cluster"
)

// base is a configuration for both networks that uses only the loopback interface.
const base = `{
	"ca_cert_file": "ca.pem", "cert_file": "a.crt", "key_file": "a.key", "local_host": "127.0.0.1:0",
	"open": {"listen": "127.0.0.1:0", "discover": []}
}`

// enter changes to a new directory with a CA and the certificates of a and b.
func enter(t *testing.T) cert.Dir {
	t.Helper()
	dir, err := os.MkdirTemp("", "k") // short enough for the path of a socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Chdir(dir)
	t.Setenv("XDG_RUNTIME_DIR", filepath.Join(dir, "run"))
	certs := cert.Dir{Logger: slog.New(slog.DiscardHandler)}
	_, err = certs.CreateCA(cert.CAOptions{})
	must(t, err)
	for _, name := range []string{"a", "b"} {
		_, err = certs.Issue(cert.NodeOptions{Name: name})
		must(t, err)
	}
	return certs
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, name, content string) {
	t.Helper()
	must(t, os.WriteFile(name, []byte(content), 0o600))
}

// parse returns base with further keys, each in a layer of its own.
func parse(keys ...string) (*cluster.Config, error) {
	layers := []cluster.Layer{{Data: []byte(base)}}
	for _, k := range keys {
		layers = append(layers, cluster.Layer{Data: fmt.Appendf(nil, "{%s}", k)})
	}
	return cluster.FromLayers(layers...)
}

func newDaemon(t *testing.T, keys ...string) *Daemon {
	t.Helper()
	conf, err := parse(keys...)
	must(t, err)
	d := &Daemon{Config: conf, Log: slog.New(slog.DiscardHandler), Note: t.Logf}
	t.Cleanup(d.Close)
	return d
}

// program returns the JSON text of a command that exists.
func program(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	must(t, err)
	return fmt.Sprintf("[%q]", path)
}
