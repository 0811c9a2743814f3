//go:build unix

package cli

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kith/cert"
	"kith/control/internal/admin"
	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
	"kith/control/internal/locate"
	"kith/internal/tier"
)

// Two processes call each other without a pause while their CA is extended, passes its first expiry, is
// replaced with the commands of the manual, and expires.
//
// The CA expires in real time. On a machine that does not get through a phase before that, the attempt says
// nothing about Kith and is repeated with twice the time.
func TestCA_ExtendReplaceAndExpire(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for phase, late := 8*time.Second, true; late; phase *= 2 {
		if phase > scriptTimeout/2 {
			t.Fatal("the CA has always expired before the members were ready for that")
		}
		t.Run(phase.String(), func(t *testing.T) {
			late = false
			if err := newRotation(t, phase).run(); errors.Is(err, errLate) {
				late = true
				t.Log(err)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}

var errLate = errors.New("the CA expires too soon for this machine")

// A rotation is the example of the manual: a is a signer in the directory of the CA, and b is elsewhere.
type rotation struct {
	t        *testing.T
	phase    time.Duration
	one, two cert.Dir
	ca       *cert.CA // the old one
	nodes    []*localNode
	programs []*framestest.Client

	calls  atomic.Int64
	failed atomic.Pointer[error]
}

// newRotation creates a CA and certificates that are an hour old and expire after one phase.
func newRotation(t *testing.T, phase time.Duration) *rotation {
	root := t.TempDir()
	r := &rotation{t: t, phase: phase, one: cert.Dir{Path: filepath.Join(root, "one/pki")}, two: cert.Dir{Path: filepath.Join(root, "two/pki")}}
	created := time.Now().Add(-time.Hour)
	var err error
	r.ca, err = r.one.CreateCA(cert.CAOptions{Name: "old", Now: created, Validity: time.Hour + phase})
	for _, name := range []string{"a", "b"} {
		_, failed := r.one.Issue(cert.NodeOptions{Name: name, Now: created})
		err = errors.Join(err, failed)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.shell("mkdir -p ../two/pki && cp pki/ca.pem pki/b.crt pki/b.key ../two/pki")
	return r
}

// shell runs commands on the machine of the CA, and lets the nodes load the result.
func (r *rotation) shell(script string) {
	r.t.Helper()
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = filepath.Dir(r.one.Path)
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	for _, n := range r.nodes {
		n.signal(r.t, syscall.SIGHUP)
	}
}

func (r *rotation) run() error {
	ctx, stop := context.WithCancel(r.t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	if err := r.start(); err != nil {
		return err
	}
	for i, peer := range []string{"b", "a"} {
		callers.Go(func() { r.call(ctx, r.programs[i], peer) })
	}
	if err := r.extend(); err != nil {
		return err
	}
	if err := r.replace(); err != nil {
		return err
	}
	stop()
	callers.Wait()
	if err := r.failed.Load(); err != nil {
		return *err
	}
	r.t.Logf("%d calls, none failed", r.calls.Load())
	for dir, name := range map[cert.Dir]string{r.one: "a", r.two: "b"} {
		r.shell("kith certs verify '" + dir.CertPath(name) + "'") // so the next start succeeds too
	}
	return nil
}

// start returns when both nodes serve port 7 and know each other.
func (r *rotation) start() error {
	seed := ""
	for _, m := range []struct {
		name string
		dir  cert.Dir
	}{{"a", r.one}, {"b", r.two}} {
		n, c, err := r.startNode(m.dir, m.name, seed)
		if err != nil {
			return err
		}
		r.nodes, r.programs = append(r.nodes, n), append(r.programs, c)
		seed = r.status(c).Listening
		echo := func(m *frames.MessageBody, reply func([]byte, error)) { reply([]byte("ok"), nil) }
		if _, err := c.Serve(r.t.Context(), `{"do":"serve","port":7,"mode":"request"}`, echo); err != nil {
			return err
		}
	}
	return r.await("the nodes meet", r.ca.Cert.NotAfter, func(s admin.Status) bool { return s.Alive == 2 })
}

// startNode differs from localCluster.start in that the node may fail to start, if the CA has expired.
func (r *rotation) startNode(dir cert.Dir, name, seed string) (*localNode, *framestest.Client, error) {
	keys := map[string]string{
		"ca_cert_file": dir.CAPath(), "cert_file": dir.CertPath(name), "key_file": dir.KeyPath(name), "local_host": "127.0.0.1:0", "seed_host": seed,
	}
	if dir == r.one {
		keys["ca_key_file"] = dir.CAKeyPath()
	}
	config, err := json.Marshal(keys)
	path := filepath.Join(filepath.Dir(dir.Path), name)
	log, errLog := os.Create(path + ".log")
	if err := errors.Join(err, errLog, os.WriteFile(path+".json", config, 0o600)); err != nil {
		return nil, nil, err
	}
	defer log.Close()
	n := &localNode{socket: locate.PathIn(filepath.Dir(dir.Path), name), ended: make(chan error, 1)}
	n.cmd = exec.CommandContext(r.t.Context(), "kith", "up", "-c", path+".json", "--admin", n.socket, "--log-level", "info")
	n.cmd.Stdout, n.cmd.Stderr = log, log
	if err := n.cmd.Start(); err != nil {
		return nil, nil, err
	}
	go func() { n.ended <- n.cmd.Wait() }()
	r.t.Cleanup(func() {
		<-n.ended // the context has killed it
		if text, err := os.ReadFile(log.Name()); r.t.Failed() {
			r.t.Logf("log of %s (%v):\n%s", name, err, text)
		}
	})
	for ; time.Now().Before(r.ca.Cert.NotAfter); time.Sleep(20 * time.Millisecond) {
		if len(n.ended) > 0 && time.Now().Before(r.ca.Cert.NotAfter) {
			return nil, nil, fmt.Errorf("start %s: %v", name, n.cmd.ProcessState)
		}
		if c, err := framestest.Dial(n.socket); err == nil {
			r.t.Cleanup(c.Close)
			return n, c, nil
		}
	}
	return nil, nil, fmt.Errorf("start %s: %w", name, errLate)
}

func (r *rotation) status(c *framestest.Client) (s admin.Status) {
	localDo(r.t, c, `{"do":"status"}`, &s)
	return s
}

// await waits until the status of both nodes is as wanted. That must be a quarter of a phase before the
// deadline, because the nodes also have to send each other their new certificates.
func (r *rotation) await(what string, deadline time.Time, done func(admin.Status) bool) error {
	for {
		a, b := r.status(r.programs[0]), r.status(r.programs[1])
		if time.Until(deadline) < r.phase/4 {
			return fmt.Errorf("%s: %w; the problems are %+v and %+v", what, errLate, a.Health, b.Health)
		}
		if done(a) && done(b) {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// call looks up the peer by its name for each call, which needs its valid certificate.
func (r *rotation) call(ctx context.Context, c *framestest.Client, peer string) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		connect, err := c.Do(ctx, `{"do":"connect","peer":"`+peer+`","port":7}`, nil)
		if err == nil {
			_, err = c.Request(ctx, frames.RequestBody{Connect: connect, Data: []byte("hello")})
			c.Cancel(connect)
		}
		if r.calls.Add(1); err != nil && ctx.Err() == nil {
			err = fmt.Errorf("call to %s at %s: %w", peer, time.Now().Format(time.StampMilli), err)
			r.failed.CompareAndSwap(nil, &err)
		}
	}
}

// outlive returns when there have been calls for two seconds after a certificate has expired: sessions
// verify their peer every second.
func (r *rotation) outlive(c *x509.Certificate) {
	time.Sleep(time.Until(c.NotAfter.Add(2 * time.Second)))
	for enough := r.calls.Load() + 20; r.calls.Load() < enough; {
		time.Sleep(20 * time.Millisecond)
	}
}

// extend does what kith certs renew ca does, for less than its minimum of a day.
func (r *rotation) extend() error {
	first := r.ca.Cert
	next, err := r.ca.ExtendSelf(time.Hour+r.phase+2*time.Second, first.NotAfter.Add(-time.Hour))
	if err != nil {
		return err
	}
	r.ca.Cert = next
	r.shell("cat >pki/ca.pem <<END\n" + string(cert.EncodeCerts(next)) + "END")
	err = r.await("the nodes adopt the extension and are renewed", first.NotAfter, func(s admin.Status) bool {
		return s.Expires.Equal(next.NotAfter) && len(s.Trusts) == 1 && s.Trusts[0].Expires.Equal(next.NotAfter)
	})
	if err == nil {
		r.outlive(first)
	}
	return err
}

// usesNewCA also checks that the other node has received the certificate.
func (r *rotation) usesNewCA(s admin.Status) bool {
	var list admin.Members
	localDo(r.t, r.programs[map[string]int{"a": 1, "b": 0}[s.Name]], `{"do":"members"}`, &list)
	return s.Issuer != "old" && !slices.ContainsFunc(list.Members, func(m admin.Member) bool { return m.DaysLeft == nil || *m.DaysLeft < 1 })
}

func (r *rotation) replace() error {
	r.shell(example(r.t, "docs/CERTIFICATES.md#replace-the-ca"))
	if err := r.await("the nodes trust both CAs", r.ca.Cert.NotAfter, func(s admin.Status) bool { return len(s.Trusts) == 2 }); err != nil {
		return err
	}
	r.shell(example(r.t, "docs/CERTIFICATES.md#replace-the-ca:2"))
	if err := r.await("the nodes use the new CA", r.ca.Cert.NotAfter, r.usesNewCA); err != nil {
		return err
	}
	r.outlive(r.ca.Cert)
	r.shell(example(r.t, "docs/CERTIFICATES.md#replace-the-ca:3"))
	err := r.await("the nodes trust only the new CA and have no problem", time.Now().Add(scriptTimeout), func(s admin.Status) bool {
		return len(s.Trusts) == 1 && s.Trusts[0].Name == s.Issuer && s.Alive == 2 && len(s.Health) == 0
	})
	if err != nil {
		r.t.Fatal(err) // no certificate expires here, so another attempt would not help
	}
	r.outlive(r.ca.Cert)
	return nil
}
