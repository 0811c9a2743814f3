package daemon

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/files"
)

// OwnFiles collects the files of this process and its nodes, which no exposed directory may give away. The zero
// value is ready to use, also concurrently.
type OwnFiles struct {
	mu    sync.Mutex // protects roles
	roles map[string]role
}

// A role is a set of reasons to protect a path.
type role uint8

const (
	withheld role = 1 << iota
	readOnly
	configuration // of a file that is also withheld
	signerDir     // has the key of a signer's CA
	certDir       // has certificates, and may get the key of the CA at any time
)

// caFiles are the names of the files in a [cert.Dir].
var caFiles = []string{"ca.pem", "ca.key", "ca.crl", "issued.pem", ".lock", "*.key", "*.crt", "*.state"}

func (o *OwnFiles) add(r role, paths ...string) {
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
func (o *OwnFiles) Withhold(paths ...string) { o.add(withheld, paths...) }

// AddConfigFile adds the file from which the configuration is read, now or at the next start.
func (o *OwnFiles) AddConfigFile(path string) { o.add(withheld|configuration, path) }

// addNode adds the files that a configuration names. Those that a node derives from them, such as KEY.state, have
// names that [files.Private] includes.
func (o *OwnFiles) addNode(c *cluster.Config) {
	o.Withhold(c.CA, c.Cert, c.Key, c.CAKey, c.CAPassphrase, c.CRL, c.StateFile, c.InvitationFile, c.DashTokenFile, c.Admin)
	o.Withhold(admin.SocketDirs()...)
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
	o.addCommands(c.Serve)
	if c.Open != nil {
		o.Withhold(c.Open.KeyFile, c.Open.NodesFile)
		o.addCommands(c.Open.Serve)
	}
}

// addCommands adds the programs that serve ports, and the files among their arguments, which may be scripts.
func (o *OwnFiles) addCommands(entries []cluster.Serve) {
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

// private returns the paths to protect now.
func (o *OwnFiles) private() (p files.Private) {
	o.mu.Lock()
	roles := maps.Clone(o.roles)
	o.mu.Unlock()
	for path, r := range roles {
		if r&withheld != 0 {
			p.Withheld = append(p.Withheld, path)
		}
		if r&readOnly != 0 {
			p.ReadOnly = append(p.ReadOnly, path)
		}
		if r&signerDir != 0 || r&certDir != 0 && !isMissing(cert.Dir{Path: path}.CAKeyPath()) {
			p.Withheld = append(p.Withheld, filesOfCA(path, roles)...)
		}
	}
	return p
}

// filesOfCA returns the directory of a CA. If that has other purposes too, it returns only the files of the CA,
// because the user's own files would otherwise be withheld as well.
func filesOfCA(dir string, roles map[string]role) (paths []string) {
	home, _ := os.UserHomeDir() // without one, "" stands for the working directory
	inUse := []string{".", home}
	for path, r := range roles {
		if r&configuration != 0 {
			inUse = append(inUse, filepath.Dir(path))
		}
	}
	if !slices.ContainsFunc(inUse, func(other string) bool { return contains(dir, other) }) {
		return []string{dir}
	}
	for _, name := range caFiles {
		paths = append(paths, filepath.Join(dir, name))
	}
	return paths
}

// contains reports whether inner is the directory dir, or one below it.
func contains(dir, inner string) bool {
	outer, err := os.Stat(dir)
	if err != nil {
		return false
	}
	var child os.FileInfo
	for path := filepath.Clean(inner); ; path += string(filepath.Separator) + ".." {
		info, err := os.Stat(path)
		if err != nil || os.SameFile(info, child) { // the root is its own parent
			return false
		}
		if os.SameFile(info, outer) {
			return true
		}
		child = info
	}
}
