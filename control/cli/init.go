package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"kith/cert"
	"kith/cluster"
	"kith/control/cli/internal/output"
	"kith/control/internal/certhint"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/internal/atomicfile"
	"kith/internal/safetext"
	"kith/internal/secret"
)

type initCmd struct {
	Name    string   `help:"Name of the node (default: the host name)." placeholder:"NAME"`
	Dir     string   `default:"pki" help:"Directory of keys and certificates." placeholder:"DIR"`
	Listen  string   `default:"0.0.0.0:24080" help:"Address for TCP and UDP." placeholder:"ADDRESS"`
	Seed    []string `help:"The address of a running member to join through, or lan to search the local network; can be repeated." placeholder:"HOST:PORT"`
	Host    []string `help:"A host name or IP address for the certificate; can be repeated." placeholder:"HOST"`
	Out     string   `help:"The configuration to write (default: NAME.json)." placeholder:"FILE"`
	Replace bool     `help:"Replace an existing configuration. Keys are never replaced."`

	OfflineCA bool `name:"offline-ca" help:"Create the CA, but do not give its key to the node, which can then neither invite members nor renew certificates."`
	keyProtection
}

// renewExpiredDays lets a laptop return after half a year in a drawer. A lost one must be revoked.
const renewExpiredDays = 180

func (initCmd) Help() string {
	return `
Creates a configuration for a node of a cluster, and the certificates and keys that are missing. On the first
machine this includes a CA. That node uses the CA key, ca.key, to renew the certificates of all members. Add
further machines with kith invite; they need no kith init.

With --offline-ca or --passphrase the node does not use ca.key, so you can keep it elsewhere. For every other
machine, create a certificate with kith certs node, and copy ca.pem, NAME.crt and NAME.key to its directory
before you run kith init there. With --passphrase-file the node reads the passphrase from that file.

The first node of a cluster needs no --seed. With --seed lan, a node finds members on the local network.

Example:

    kith init --name a
    kith init --name b --seed 10.0.0.1:24080
    kith init --name c --seed lan
`
}

func (c *initCmd) Validate() error {
	if c.Out == "-" {
		return errors.New("--out must be a file")
	}
	return cmp.Or(checkUTF8("--dir", c.Dir, configIsText), checkUTF8("--name", c.Name, configIsText),
		checkUTF8("--listen", c.Listen, configIsText))
}

// initFile is a file that the new node needs.
type initFile struct {
	File string `json:"file"`
	What string `json:"what"`
	New  bool   `json:"new"`
}

func (c *initCmd) Run(a *app) error {
	name := cmp.Or(c.Name, shortHostname())
	out := cmp.Or(c.Out, name+".json")
	if err := checkNotKey(out); err != nil {
		return err
	}
	if exists(out) && !c.Replace {
		return exit.Errorf(exit.Config, locate.StartCommand(out)+" uses it; --replace replaces it",
			"init: write %s: file already exists", out)
	}
	anchor, err := anchorPaths(out, &c.Dir, &c.PassphraseFile)
	if err != nil {
		return err
	}
	hasCA := exists(cert.Dir{Path: c.Dir}.CAPath())
	signer, err := c.signerLines(out, hasCA)
	if err != nil {
		return exit.Errorf(exit.Failed, "", "init: %w", err)
	}
	if _, err := c.configuration(name, signer, anchor); err != nil {
		return err // before any file is created
	}
	if err := checkCertificateSize(cert.NodeOptions{Name: name, Hosts: c.Host}); err != nil {
		return err
	}
	var undo initUndo
	files, err := c.createCertificates(a, name, hasCA, signer != nil, &undo)
	if err == nil {
		err = c.writeConfiguration(out, name, signer, anchor)
	}
	if err != nil {
		undo.run(a)
		return err
	}
	files = append(files, initFile{out, "configuration of " + name, true})
	doc := struct {
		Schema int        `json:"schema"`
		Name   string     `json:"name"`
		Config string     `json:"config"`
		Files  []initFile `json:"files"`
	}{schema, name, out, files}
	return a.Print(doc, func() *output.Table { return c.table(files, out, signer != nil) })
}

func (c *initCmd) writeConfiguration(out, name string, signer, anchor []string) error {
	conf, err := c.configuration(name, signer, anchor)
	if err != nil {
		return err
	}
	if err := checkNotKey(out); err != nil { // this command may just have created one there
		return err
	}
	if err := atomicfile.Save(out, conf, 0o644); err != nil {
		return exit.Errorf(exit.Failed, "", "init: write %s: %w", out, err)
	}
	return nil
}

// checkNotKey rejects a path for the configuration that is that of a key, a certificate or a revocation list.
func checkNotKey(out string) error {
	if info, err := os.Stat(out); err != nil || !info.Mode().IsRegular() {
		return nil // it is new, or writing it reports the problem
	}
	data, err := readFile(out, maxFile)
	if _, isLong := errors.AsType[*tooLongError](err); err != nil && !isLong {
		return exit.Errorf(exit.Failed, "", "init: %w", err)
	}
	if secret.IsKey(string(data)) {
		return exit.Errorf(exit.Config, "--out names the configuration, such as node.json; --dir names the directory of the keys",
			"init: write %s: it is the file of a key or a certificate, which is never replaced", out)
	}
	return nil
}

func (c *initCmd) table(files []initFile, out string, isSigner bool) *output.Table {
	t := &output.Table{Columns: output.Columns("FILE", "WHAT", "STATE")}
	newCA := false
	for _, f := range files {
		state := "found"
		if f.New {
			state = "new"
			newCA = newCA || filepath.Base(f.File) == "ca.key"
		}
		t.Row(f.File, f.What, state)
	}
	switch {
	case isSigner:
		t.Notes = append(t.Notes, "The key of the CA is "+cert.Dir{Path: c.Dir}.CAKeyPath()+". This node uses it to admit members and to renew "+
			"their certificates. Anyone who can read it controls the cluster, so protect this machine, and back the key up.")
	case newCA:
		t.Notes = append(t.Notes, "The CA is new. It also issues the certificates of the other nodes: "+
			"kith certs node NAME… --dir "+safetext.Quote(c.Dir))
	}
	if newCA && len(c.Seed) > 0 { // lan
		t.Notes = append(t.Notes, "If the cluster exists already, this node cannot join it: run kith invite NAME on its signer, "+
			"and the line that it prints in another directory of this machine")
	}
	t.Notes = append(t.Notes, "Next: "+locate.StartCommand(out))
	if isSigner {
		t.Notes = append(t.Notes, "Then, for each other machine: kith invite NAME")
	}
	return t
}

// signerLines returns the keys that make the node a signer: for a new CA, or if the configuration that is
// replaced has them. Otherwise it returns nil, so that existing clusters do not change.
func (c *initCmd) signerLines(out string, hasCA bool) ([]string, error) {
	dir := cert.Dir{Path: c.Dir}
	passphraseFile, days := c.PassphraseFile, renewExpiredDays
	if c.OfflineCA || c.Passphrase || isOneTime(passphraseFile) {
		return nil, nil
	}
	if hasCA {
		old, err := loadOldConfiguration(out)
		if old == nil || !isSamePath(old.CAKey, dir.CAKeyPath()) {
			return nil, err
		}
		passphraseFile, days = old.CAPassphrase, int(old.RenewExpired.Hours()/24)
	}
	lines := []string{jsonLine("ca_key_file", dir.CAKeyPath())}
	if passphraseFile != "" {
		lines = append(lines, jsonLine("ca_passphrase_file", passphraseFile))
	}
	return append(lines, jsonLine("renew_expired_days", days)), nil
}

// readOldConfiguration returns nil if there is no valid and readable one.
func readOldConfiguration(path string) *cluster.Config {
	conf, _ := loadOldConfiguration(path)
	return conf
}

// loadOldConfiguration returns nil if there is no valid one, which is a reason to replace it. One that cannot be read
// is an error, because it may be that of a signer.
func loadOldConfiguration(path string) (*cluster.Config, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxFile {
		return nil, err
	}
	data, err := readFile(path, maxFile)
	if err != nil {
		return nil, err
	}
	conf, _ := cluster.FromLayers(cluster.Layer{Name: path, Data: data})
	return conf, nil
}

// isOneTime reports whether a configuration cannot name this passphrase file, because it is standard input, a pipe,
// or has a name that is not text.
func isOneTime(file string) bool {
	info, err := os.Stat(file)
	return file != "" && (err != nil || !info.Mode().IsRegular() || !utf8.ValidString(file) ||
		file == "-" || file == "/dev/stdin" || strings.HasPrefix(file, "/dev/fd/") || strings.HasPrefix(file, "/proc/"))
}

func (c *initCmd) configuration(name string, signer, anchor []string) ([]byte, error) {
	dir := cert.Dir{Path: c.Dir}
	lines := []string{
		jsonLine("ca_cert_file", dir.CAPath()),
		jsonLine("cert_file", dir.CertPath(name)),
		jsonLine("key_file", dir.KeyPath(name)),
		accessLogLine(dir.KeyPath(name)),
		jsonLine("local_host", c.Listen),
		c.seedLine(),
	}
	if exists(dir.CRLPath()) { // otherwise the node uses the file as soon as it exists
		lines = slices.Insert(lines, 3, jsonLine("crl_file", dir.CRLPath()))
	}
	lines = slices.Insert(lines, 3, signer...)
	text := jsonObject(append(lines, anchor...))
	if _, err := cluster.FromJSON(text); err != nil {
		return nil, exit.With(err, exit.Config, "kith init --help")
	}
	return text, nil
}

// seedLine prefers the key seed_host, which can only hold one address.
func (c *initCmd) seedLine() string {
	switch {
	case len(c.Seed) == 0:
		return jsonLine("seed_host", "")
	case len(c.Seed) == 1 && c.Seed[0] != "lan":
		return jsonLine("seed_host", c.Seed[0])
	}
	return jsonLine("seeds", c.Seed)
}

func jsonObject(lines []string) []byte { return []byte("{\n" + strings.Join(lines, ",\n") + "\n}\n") }

func jsonLine(key string, value any) string {
	text, _ := json.Marshal(value) // never fails for strings
	return fmt.Sprintf("  %q: %s", key, text)
}

// createCertificates creates the missing certificates and keys, and returns all files.
func (c *initCmd) createCertificates(a *app, name string, hasCA, isSigner bool, undo *initUndo) ([]initFile, error) {
	dir := cert.Dir{Path: c.Dir, ForSigner: isSigner, Logger: a.warnings()}
	hasNode := exists(dir.CertPath(name)) && exists(dir.KeyPath(name))
	if err := c.checkCopied(dir, name, hasCA, hasNode); err != nil {
		return nil, err
	}
	if hasCA {
		a.warnUnused("because "+dir.CAPath()+" exists; kith certs protect --dir "+safetext.Quote(c.Dir)+" sets a passphrase", "passphrase")
	}
	if hasNode {
		a.warnUnused("because "+dir.CertPath(name)+" exists", "host", "passphrase-file")
	}
	var err error
	if !hasCA {
		dir, err = c.createCA(a, dir, name, undo)
	} else if !hasNode {
		dir, err = openAuthority(a, c.Dir, c.PassphraseFile)
	}
	if err != nil {
		return nil, err
	}
	files := []initFile{{dir.CAPath(), "certificate of the CA", !hasCA}}
	if !hasCA {
		files = append(files, initFile{dir.CAKeyPath(), "key of the CA; do not copy it to nodes", true})
	}
	hasCRL := hasCA && exists(dir.CRLPath())
	if !hasNode {
		if _, err := dir.Issue(cert.NodeOptions{Name: name, Hosts: c.Host}); err != nil {
			return nil, exit.With(err, exit.Config, c.issueHint(err, dir, name))
		}
	}
	if exists(dir.CRLPath()) {
		files = append(files, initFile{dir.CRLPath(), "list of revoked certificates", !hasCRL})
	}
	return append(files,
		initFile{dir.CertPath(name), "certificate of " + name, !hasNode},
		initFile{dir.KeyPath(name), "key of " + name, !hasNode},
	), nil
}

// issueHint does not suggest --replace, which here only replaces the configuration.
func (c *initCmd) issueHint(err error, dir cert.Dir, name string) string {
	if errors.Is(err, fs.ErrExist) {
		return "the node needs both " + dir.CertPath(name) + " and " + dir.KeyPath(name) + "; copy the missing one, or choose another --name"
	}
	return certhint.CA(dir)
}

func (c *initCmd) createCA(a *app, dir cert.Dir, name string, undo *initUndo) (cert.Dir, error) {
	passphrase, err := c.forNewKey(a)
	if err != nil {
		return dir, err
	}
	planned, err := planUndo(dir, name)
	if err != nil {
		return dir, exit.Errorf(exit.Config, "", "init: %w", err)
	}
	if _, err := dir.CreateCA(cert.CAOptions{Passphrase: passphrase}); err != nil {
		return dir, exit.With(err, exit.Config, certhint.CreateCA(err, dir))
	}
	*undo = planned // only now, because the files could otherwise be those of a faster process
	return dir.Unlock(passphrase)
}

// checkCopied rejects a machine to which not all files have been copied: a CA created here
// would be another one than that of the cluster.
func (c *initCmd) checkCopied(dir cert.Dir, name string, hasCA, hasNode bool) error {
	seed := slices.IndexFunc(c.Seed, func(s string) bool { return s != "lan" })
	var problem string
	switch {
	case hasNode && !hasCA:
		return exit.Errorf(exit.Config, "copy ca.pem from the CA that issued the certificate",
			"init: %s exists, but %s does not", dir.CertPath(name), dir.CAPath())
	case !hasCA && seed >= 0:
		problem = "to join the cluster of " + c.Seed[seed] + ", this machine needs certificates of its CA, and there is no " + dir.CAPath() +
			" (the first node of a cluster needs no --seed)"
	case hasCA && !hasNode && !exists(dir.CAKeyPath()):
		problem = "there is no certificate of " + name + ", and without " + dir.CAKeyPath() + " none can be created here"
	default:
		return nil
	}
	return exit.Errorf(exit.Config, fmt.Sprintf("kith invite NAME on a running signer prints a line that replaces kith init; or, "+
		"on the machine that has ca.key, run kith certs node %s --dir %s; then copy ca.pem, %s.crt and %s.key from there to %s",
		safetext.Quote(name), safetext.Quote(c.Dir), name, name, c.Dir), "init: %s", problem)
}

func shortHostname() string {
	host, _ := os.Hostname()
	short, _, _ := strings.Cut(host, ".")
	return cmp.Or(short, "node")
}
