package cert

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/internal/proctest"
	"kith/internal/tier"
)

// An otherCA checks the lists of another program at the node a, whose peers are b and c.
//
// The lists of Easy-RSA 3.1.0 have no number. Those of OpenSSL 3.0 have version 1 unless crlnumber is set, and may put
// certificates on hold. Those of Vault 2.0.1 and step-ca 0.31.0 are signed by an intermediate, and step-ca's have a
// critical distribution point.
type otherCA struct {
	t     *testing.T
	a     Material
	peers map[string][]byte
	now   *Snapshot
}

// next gives the running node a list. Then exactly the named peers must be revoked, also after a restart.
func (o *otherCA) next(list []byte, revoked ...string) {
	o.t.Helper()
	m := o.a
	m.CRL = list
	loaded := must[*Snapshot](o.t)(m.Load(time.Now()))
	if got := loaded.Trust.Revocations()[0].Lists[0]; got.Own {
		o.t.Error("the list of another program counts as our own")
	}
	o.now = loaded.withRevocationsOf(cmp.Or(o.now, loaded))
	m.CRL = o.now.Trust.EncodeLedger()
	for _, s := range []*Snapshot{o.now, must[*Snapshot](o.t)(m.Load(time.Now()))} {
		for name, data := range o.peers {
			want := Reason("")
			if slices.Contains(revoked, name) {
				want = Revoked
			}
			if err := s.Trust.Verify(must[[]*x509.Certificate](o.t)(DecodeCerts(data)), time.Now()); ReasonOf(err) != want {
				o.t.Errorf("Verify of %s = %v, want the reason %q", name, err, want)
			}
		}
	}
}

func TestOtherCAs_OpenSSL(t *testing.T) {
	tier.Integration(t)
	for name, config := range map[string]string{"version 1": "", "distribution point": "crlnumber=number\ncrl_extensions=scoped\n"} {
		t.Run(name, func(t *testing.T) {
			o := newOpenSSL(t)
			read := func(name string) []byte { return must[[]byte](t)(os.ReadFile(o.path(name))) }
			write := func(name string, data []byte) { must[int](t)(0, os.WriteFile(o.path(name), data, 0o600)) }
			ca := caNow(t, "ours")
			write("ca.pem", EncodeCerts(ca.Cert))
			write("ca.key", must[[]byte](t)(EncodeKey(ca.Key)))
			write("index", nil)
			write("number", []byte("01\n"))
			write("cnf", []byte("[ca]\ndefault_ca=d\n[d]\ndatabase=index\ncertificate=ca.pem\nprivate_key=ca.key\ndefault_md=default\ndefault_crl_days=30\n"+config+
				"[scoped]\nissuingDistributionPoint=critical,@point\n[point]\nfullname=URI:https://ca.example/1.0/crl\nonlyuser=TRUE\n"))
			other := &otherCA{t: t, a: material(t, ca, NodeOptions{Name: "a"}), peers: make(map[string][]byte)}
			for _, name := range []string{"b", "c"} {
				other.peers[name] = material(t, ca, NodeOptions{Name: name}).Cert
				write(name+".crt", other.peers[name])
			}
			issued := time.Now().UTC().Add(-time.Hour)
			list := func() []byte {
				issued = issued.Add(time.Minute)
				o.run("ca -config cnf -gencrl -out list -crl_lastupdate " + issued.Format("20060102150405Z"))
				return read("list")
			}
			other.next(list())
			o.run("ca -config cnf -revoke b.crt")
			other.next(list(), "b")
			o.run("ca -config cnf -revoke c.crt -crl_hold holdInstructionReject") // makes it version 2
			other.next(list(), "b", "c")
			write("index", nil)
			other.next(list(), "b")
		})
	}
}

func TestOtherCAs_EasyRSA(t *testing.T) {
	tier.Integration(t)
	program, err := exec.LookPath("easyrsa")
	if err != nil {
		if program, err = exec.LookPath("/usr/share/easy-rsa/easyrsa"); err != nil { // Debian
			t.Skip("SKIP easyrsa: no tool")
		}
	}
	dir := t.TempDir()
	run := func(args ...string) {
		cmd := exec.Command(program, append([]string{"--batch", "--use-algo=ec"}, args...)...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("easyrsa %v: %v\n%s", args, err, out)
		}
	}
	read := func(name string) []byte { return must[[]byte](t)(os.ReadFile(filepath.Join(dir, "pki", name))) }
	run("init-pki")
	run("build-ca", "nopass")
	run("build-serverClient-full", "a", "nopass")
	run("build-serverClient-full", "b", "nopass")
	other := &otherCA{t: t, a: Material{CA: read("ca.crt"), Cert: read("issued/a.crt"), Key: read("private/a.key")}, peers: map[string][]byte{"b": read("issued/b.crt")}}
	run("gen-crl")
	other.next(read("crl.pem"))
	run("revoke", "b")
	run("gen-crl")
	other.next(read("crl.pem"), "b")
}

// startVault starts a server in memory, and returns a function that makes a request to it.
func startVault(t *testing.T) func(method, path string, args map[string]any) []byte {
	if _, err := exec.LookPath("vault"); err != nil {
		t.Skip("SKIP vault: no tool")
	}
	socket := filepath.Join(proctest.SocketDir(t), "s")
	config := socket + ".hcl"
	must[int](t)(0, os.WriteFile(config, []byte(`listener "unix" { address = "`+socket+`" }`), 0o600))
	cmd := exec.Command("vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=test", "-dev-listen-address=127.0.0.1:0", "-config="+config)
	out := must[io.ReadCloser](t)(cmd.StdoutPipe())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = cmd.Process.Kill(), cmd.Wait() // Wait reports the kill
	})
	for lines := bufio.NewScanner(out); !strings.HasPrefix(lines.Text(), "Root Token"); {
		if !lines.Scan() {
			t.Fatal("vault does not start")
		}
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }}}
	return func(method, path string, args map[string]any) []byte {
		r := must[*http.Request](t)(http.NewRequest(method, "http://vault/v1/"+path, bytes.NewReader(must[[]byte](t)(json.Marshal(args)))))
		r.Header.Set("X-Vault-Token", "test")
		answer := must[*http.Response](t)(client.Do(r))
		defer answer.Body.Close()
		body := must[[]byte](t)(io.ReadAll(answer.Body))
		if answer.StatusCode >= 300 {
			t.Fatalf("vault %s: %s: %s", path, answer.Status, body)
		}
		return body
	}
}

// Vault's usual layout: an intermediate issues the certificates, and serves its list in DER.
func TestOtherCAs_Vault(t *testing.T) {
	tier.Integration(t)
	request := startVault(t)
	type args = map[string]any
	post := func(path string, a args) func(field string) string {
		var answer struct{ Data map[string]any }
		if body := request("POST", path, a); len(body) > 0 {
			must[int](t)(0, json.Unmarshal(body, &answer))
		}
		return func(field string) string { return answer.Data[field].(string) + "\n" }
	}
	post("sys/mounts/root", args{"type": "pki"})
	post("sys/mounts/sub", args{"type": "pki"})
	root := post("root/root/generate/internal", args{"common_name": "root", "key_type": "ec", "ttl": "72h"})
	csr := post("sub/intermediate/generate/internal", args{"common_name": "sub", "key_type": "ec"})
	sub := post("root/root/sign-intermediate", args{"csr": csr("csr"), "ttl": "48h"})
	post("sub/intermediate/set-signed", args{"certificate": sub("certificate")})
	post("sub/roles/node", args{"allow_any_name": true, "key_type": "ec", "ttl": "24h"})
	a, b := post("sub/issue/node", args{"common_name": "a"}), post("sub/issue/node", args{"common_name": "b"})
	other := &otherCA{
		t: t, a: Material{CA: []byte(root("certificate")), Cert: []byte(a("certificate") + a("issuing_ca")), Key: []byte(a("private_key"))},
		peers: map[string][]byte{"b": []byte(b("certificate") + b("issuing_ca"))},
	}
	other.next(request("GET", "sub/crl", nil))
	post("sub/revoke", args{"certificate": b("certificate")})
	other.next(request("GET", "sub/crl/pem", nil), "b")
}
