// Package ownfiles lists the files of a process and its nodes, which no exposed directory may give away.
package ownfiles

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/files"
	"kith/control/internal/hang"
	"kith/control/internal/locate"
	"kith/internal/accesslog"
	"kith/internal/wiring"
	"kith/mtls"
)

// A Set collects the files. The zero value is ready to use, also concurrently.
type Set struct {
	mu       sync.Mutex // protects the fields below
	roles    map[string]role
	expected []string          // the secrets of the latest configuration, which count before they exist
	overdue  []<-chan struct{} // searches for programs that AddConfig has stopped waiting for
}

// A role is a set of reasons to protect a path.
type role uint8

const (
	withheld role = 1 << iota
	readOnly
	secret    // a key, a token or a file of the CA, which is also withheld
	signerDir // has the key of a signer's CA
	certDir   // has certificates, and may get the key of the CA at any time
	startDir  // where the next kith up may look for the files of kith init
	accessLog // logrotate may give its archives names such as NAME-20261231
)

func (o *Set) add(r role, paths ...string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.roles == nil {
		o.roles = make(map[string]role)
	}
	for _, path := range paths {
		if path != "" {
			o.roles[path] |= r
		}
	}
}

// Withhold adds files that members may neither read nor write.
func (o *Set) Withhold(paths ...string) { o.add(withheld, paths...) }

// AddConfig adds the files that a configuration names. Those that a node derives from them, such as KEY.state, have
// names that [files.Private] includes.
func (o *Set) AddConfig(c *cluster.Config) {
	o.Withhold(c.Paths()...)
	o.addSecrets(c)
	o.add(accessLog, c.AccessLog)
	o.Withhold(locate.SocketDirs()...)
	for _, path := range []string{c.CA, c.Cert, c.Key} {
		dir := cert.Dir{Path: filepath.Dir(path)}
		o.add(certDir, dir.Path)
		o.Withhold(dir.CAKeyPath(), dir.CRLPath())
	}
	if c.CAKey != "" {
		o.add(signerDir, filepath.Dir(c.CAKey))
	}
	if self, err := os.Executable(); err == nil { // some systems cannot tell
		o.add(readOnly, self)
	}
	entries := slices.Clone(c.Serve)
	if c.Open != nil {
		entries = append(entries, c.Open.Serve...)
	}
	o.search(func() { o.addCommands(entries) })
}

func (o *Set) addSecrets(c *cluster.Config) {
	// Additional and substitute keys are stored beside the state file.
	paths := []string{c.Key, c.CAKey, c.CA, c.CAPassphrase, c.InvitationFile, c.DashTokenFile, c.StateFile}
	if c.Open != nil {
		paths = append(paths, c.Open.KeyFile)
	}
	o.add(secret, paths...)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.expected = paths
}

// search runs add, which may use a hung share. The node then starts anyway, and only Private waits for the result.
func (o *Set) search(add func()) {
	done := hang.Detach(add)
	select {
	case <-done:
	case <-time.After(hang.Timeout):
		o.mu.Lock()
		defer o.mu.Unlock()
		o.overdue = append(o.overdue, done)
	}
}

func (o *Set) awaitSearches() {
	o.mu.Lock()
	overdue := o.overdue
	o.mu.Unlock()
	for _, done := range overdue {
		<-done
	}
}

// AddNode adds the files that the fields of a node name, also through its Credentials or Transport.
func (o *Set) AddNode(n *cluster.Node) {
	c := &cluster.Config{CAKey: n.CAKey, CAPassphrase: n.CAPassphrase, StateFile: n.StateFile, AccessLog: n.AccessLog}
	source := n.Credentials
	if t, ok := n.Transport.(*mtls.Transport); ok {
		source = t.Credentials
	}
	f, ok := source.(*cert.Files)
	if !ok {
		f = &cert.Files{CA: n.CA, Cert: n.Cert, Key: n.Key, CRL: n.CRL} // Certs may return substitutes, named after StateFile
	}
	c.CA, c.CRL = f.CA, f.CRL
	c.Cert, c.Key = f.Cert, f.Key
	o.AddConfig(c)
	o.Withhold(f.Extended)
}

// addCommands adds the programs that serve ports, and the files among their arguments, which may be scripts.
func (o *Set) addCommands(entries []cluster.Serve) {
	for _, s := range entries {
		if len(s.Command) == 0 {
			continue
		}
		if program, err := exec.LookPath(s.Command[0]); err == nil { // otherwise the node does not start
			o.add(readOnly, program)
		}
		for _, arg := range s.Command[1:] {
			if info, err := os.Stat(arg); err == nil && info.Mode().IsRegular() {
				o.add(readOnly, arg)
			}
		}
	}
}

// Private returns the paths to protect now.
func (o *Set) Private() (p files.Private) {
	o.awaitSearches()
	o.mu.Lock()
	roles, expected := maps.Clone(o.roles), o.expected
	o.mu.Unlock()
	p.Home, _ = os.UserHomeDir() // a service may have none
	for path, r := range roles {
		if r&withheld != 0 {
			p.Withheld = append(p.Withheld, path)
		}
		if r&secret != 0 && (slices.Contains(expected, path) || mayExist(path)) { // a reload may have corrected a path
			p.Secrets = append(p.Secrets, path)
		}
		if r&readOnly != 0 {
			p.ReadOnly = append(p.ReadOnly, path)
		}
		if r&signerDir != 0 || (r&certDir != 0 && mayExist(cert.Dir{Path: path}.CAKeyPath())) {
			p.Withheld = append(p.Withheld, filepath.Join(path, "*.key"), filepath.Join(path, "*.state")) // also those of other nodes
		}
		if r&accessLog != 0 {
			p.Withheld = append(p.Withheld, accesslog.Archives(path)...)
		}
		if r&startDir != 0 {
			p.Withheld = append(p.Withheld, filesOfInit(path)...)
		}
	}
	slices.Sort(p.Secrets) // a refusal names the first, and must not change from one check to the next
	slices.Sort(p.Withheld)
	return p
}

func mayExist(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Certs returns the certificate files, as the node loads them.
func Certs(n *cluster.Node) *cert.Files { return wiring.Of(n).CertFiles(n) }
