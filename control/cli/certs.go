package cli

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kith/cert"
	"kith/control/cli/internal/output"
	"kith/control/internal/certhint"
	"kith/control/internal/exit"
	"kith/gossip"
	"kith/internal/access"
	"kith/internal/safetext"
	"kith/node"
)

type certsCmd struct {
	CA      certsCACmd      `cmd:"" name:"ca" help:"Create a certificate authority: ca.pem and ca.key."`
	Node    certsNodeCmd    `cmd:"" help:"Issue certificates for nodes: NAME.crt and NAME.key."`
	Renew   certsRenewCmd   `cmd:"" help:"Issue new certificates for the same keys, or extend the CA."`
	Revoke  certsRevokeCmd  `cmd:"" help:"Add nodes to the revocation list, ca.crl."`
	Protect certsProtectCmd `cmd:"" help:"Add, change or remove the passphrase of ca.key."`
	Inspect certsInspectCmd `cmd:"" help:"Show the contents of certificates."`
	Verify  certsVerifyCmd  `cmd:"" help:"Check whether peers would accept certificates, and if not, why."`
}

func (certsCmd) Help() string {
	return `
Certificates are renewed automatically if one member has the CA key. That member is called a signer. To make a
member a signer, add this to its configuration and restart it:

    "ca_key_file": "pki/ca.key"

If the key has a passphrase, also add "ca_passphrase_file", a file whose first line is the passphrase. A person
who controls this member can admit any node.
`
}

// authority holds the flags of commands that use an existing CA.
type authority struct {
	Dir            string `help:"Directory of the CA (default: the working directory, or pki if only that has a CA)." placeholder:"DIR"`
	PassphraseFile string `help:"File whose first line is the passphrase of ca.key (default: ask if it has one)." placeholder:"FILE"`
}

func (f *authority) open(a *app) (cert.Dir, error) {
	if f.isAmbiguous() {
		a.Note("kith: warning: using the CA of the working directory; --dir pki chooses the other one")
	}
	f.Dir = cmp.Or(f.Dir, defaultCADir())
	return openAuthority(a, f.Dir, f.PassphraseFile)
}

// isAmbiguous reports whether there is no --dir, and its two defaults have different CAs.
func (f *authority) isAmbiguous() bool {
	here, ofInit := cert.Dir{Path: "."}, cert.Dir{Path: "pki"}
	if f.Dir != "" || !exists(here.CAKeyPath()) || !exists(ofInit.CAPath()) {
		return false
	}
	return !haveSameCAs(here, ofInit)
}

func haveSameCAs(a, b cert.Dir) bool {
	// An unreadable file has no CAs, and so differs from a valid one.
	ours, _ := readPEM(a.CAPath(), cert.DecodeCerts)
	theirs, _ := readPEM(b.CAPath(), cert.DecodeCerts)
	return slices.EqualFunc(ours, theirs, haveSameKey)
}

func haveSameKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// defaultCADir chooses between the defaults of kith certs ca and kith init.
func defaultCADir() string {
	here, ofInit := cert.Dir{Path: "."}, cert.Dir{Path: "pki"}
	if !exists(here.CAKeyPath()) && exists(ofInit.CAPath()) {
		return ofInit.Path
	}
	return here.Path
}

type lifetime struct {
	Days int `help:"Days until it expires (default: 3650 for a CA, 90 for a node)." placeholder:"N"`
}

func (l lifetime) validity() time.Duration { return time.Duration(l.Days) * 24 * time.Hour }

func (l lifetime) Validate() error {
	if l.Days < 0 || l.Days > 36500 {
		return errors.New("--days must be 1 to 36500")
	}
	return nil
}

// warnIfShorter warns if a certificate expires earlier than --days says. Less than a day does not count.
func (l lifetime) warnIfShorter(a *app, name string, c *x509.Certificate) {
	if access.IsFinal(c) {
		a.Note("The certificate of %s keeps its limits: %v", name, access.LimitsOf(c))
	} else if time.Until(c.NotAfter) < l.validity()-24*time.Hour {
		a.Note("kith: warning: the certificate of %s expires with its CA on %s, not after %s",
			name, c.NotAfter.Format(time.DateOnly), plural(l.Days, "day"))
	}
}

type keyKind struct {
	Kind string `enum:"ed25519,p256,p384" default:"ed25519" help:"Kind of key." placeholder:"KIND"`
}

func (k keyKind) kind() cert.Kind {
	kind, _ := cert.ParseKind(k.Kind) // kong has checked it
	return kind
}

type certsCACmd struct {
	Dir string `default:"." help:"Directory of the CA." placeholder:"DIR"`
	keyProtection
	lifetime
	keyKind
	Name    string `help:"Common name of the CA (default: Kith CA and six digits)." placeholder:"NAME"`
	Replace bool   `help:"Replace an existing CA. Its certificates become invalid."`
}

func (certsCACmd) Help() string {
	return `
Creates the CA that signs the certificates of all nodes of a cluster. Each node needs ca.pem. Keep ca.key
secret: with it, anyone can add nodes. --passphrase encrypts the file.

Back up the whole directory after each command that changes it: you need ca.key to add nodes, and issued.pem and
ca.crl to revoke their certificates.

Example:

    kith certs ca --dir pki
    kith certs ca --dir pki --passphrase
`
}

func (c *certsCACmd) Run(a *app) error {
	passphrase, err := c.forNewKey(a)
	if err != nil {
		return err
	}
	dir := cert.Dir{Path: c.Dir, Replace: c.Replace, Logger: a.warnings()}
	ca, err := dir.CreateCA(cert.CAOptions{Name: c.Name, Kind: c.kind(), Validity: c.validity(), Passphrase: passphrase})
	if err != nil {
		return exit.With(err, exit.Config, certhint.CreateCA(err, dir))
	}
	doc := newCertificates()
	doc.add(ca.Cert, dir.CAPath(), dir.CAKeyPath())
	if err := a.Print(doc, doc.table); err != nil {
		return err
	}
	if a.IsTable() {
		a.Note("Next: kith certs node NAME… --dir %s", safetext.Quote(c.Dir))
	}
	return nil
}

type certsNodeCmd struct {
	Names []string `arg:"" name:"name" help:"Names of the nodes."`
	authority
	lifetime
	keyKind
	Host    []string `help:"A host name or IP address of the node; can be repeated." placeholder:"HOST"`
	Replace bool     `help:"Replace existing files. The node gets a new key, and thus a new id."`
}

func (certsNodeCmd) Help() string {
	return `
Each node needs its own NAME.crt and NAME.key, and ca.pem.

Example:

    kith certs node a b c --dir pki
    kith certs node d --dir pki --host d.example.com --host 10.0.0.4
`
}

// checkCertificateSize rejects so many hosts that no node could start with the certificate. It measures one of a
// temporary CA, so that nothing has been written yet. Other problems are left to the real CA.
func checkCertificateSize(o cert.NodeOptions) error {
	if len(o.Hosts) == 0 {
		return nil
	}
	ca, err := cert.CreateCA(cert.CAOptions{})
	if err != nil {
		return err
	}
	if pair, err := ca.Issue(o); err == nil && len(pair.Cert.Raw) > gossip.MaxChain {
		return exit.Errorf(exit.Usage, "members recognize each other by their keys, so most nodes need no --host",
			"--host: the certificate of %s would have %d bytes, and a node can use at most %d", o.Name, len(pair.Cert.Raw), gossip.MaxChain)
	}
	return nil
}

func (c *certsNodeCmd) options(name string) cert.NodeOptions {
	return cert.NodeOptions{Name: name, Hosts: c.Host, Kind: c.kind(), Validity: c.validity()}
}

func (c *certsNodeCmd) Run(a *app) error {
	var nodes []cert.NodeOptions
	for _, name := range c.Names {
		if err := checkCertificateSize(c.options(name)); err != nil {
			return err
		}
		nodes = append(nodes, c.options(name))
	}
	dir, err := c.open(a)
	if err != nil {
		return err
	}
	dir = consulting(a, dir, c.Names)
	dir.Replace = c.Replace
	dir.ForOthers, err = issuesForOthers(dir)
	if err != nil {
		return exit.With(err, exit.Config, "")
	}
	pairs, err := dir.IssueAll(nodes...)
	doc := newCertificates()
	for i, pair := range pairs {
		name := c.Names[i]
		c.warnIfShorter(a, name, pair.Cert)
		noteKeptKey(a, dir, name)
		doc.add(pair.Cert, dir.CertPath(name), dir.KeyPath(name))
	}
	if err != nil {
		return doc.incomplete(a, exit.With(err, exit.Config, certhint.Issue(err, dir, c.Names[len(pairs)])))
	}
	if err := a.Print(doc, doc.table); err != nil {
		return err
	}
	switch {
	case !a.IsTable():
	case c.Replace:
		a.Note("Next: copy the .crt and .key files to the machines of the nodes, then restart the nodes")
	default:
		a.Note("Next: kith init --dir %s --name %s --seed HOST:PORT, with the address of any member; the first node of a cluster has no --seed",
			safetext.Quote(c.Dir), safetext.Quote(c.Names[0]))
	}
	return nil
}

type certsProtectCmd struct {
	authority
	NewPassphraseFile string `help:"File whose first line is the new passphrase (default: ask for it)." placeholder:"FILE"`
	Remove            bool   `help:"Store ca.key without a passphrase."`
}

func (certsProtectCmd) Help() string {
	return `
Encrypts ca.key with a new passphrase. With --remove, it stores the key unencrypted. openssl can read the file
too. Copies of the old file, for example in backups, keep the old passphrase or none.

Example:

    kith certs protect --dir pki
    kith certs protect --dir pki --passphrase-file old.txt --new-passphrase-file new.txt
    kith certs protect --dir pki --remove
`
}

func (c *certsProtectCmd) Validate() error {
	if c.Remove && c.NewPassphraseFile != "" {
		return errors.New("--remove and --new-passphrase-file exclude each other")
	}
	return nil
}

func (c *certsProtectCmd) Run(a *app) error {
	dir, err := c.open(a)
	if err != nil {
		return err
	}
	passphrase := ""
	if !c.Remove {
		if passphrase, err = newPassphrase(a, "--new-passphrase-file", c.NewPassphraseFile); err != nil {
			return err
		}
	}
	if err := dir.SetPassphrase(passphrase); err != nil {
		return exit.With(err, exit.Config, certhint.CA(dir))
	}
	doc := struct {
		Schema    int    `json:"schema"`
		File      string `json:"file"`
		Encrypted bool   `json:"encrypted"`
	}{schema, dir.CAKeyPath(), passphrase != ""}
	return a.Print(doc, func() *output.Table {
		t := new(output.Table)
		t.Row(doc.File, map[bool]string{true: "has a new passphrase", false: "has no passphrase"}[doc.Encrypted])
		return t
	})
}

type certificates struct {
	Schema       int           `json:"schema"`
	Certificates []certificate `json:"certificates"`
}

type certificate struct {
	File    string   `json:"file"`
	KeyFile string   `json:"key_file,omitempty"`
	ID      *node.ID `json:"id"` // null for a CA
	cert.Info
}

func newCertificates() *certificates {
	return &certificates{Schema: schema, Certificates: []certificate{}}
}

func (d *certificates) add(c *x509.Certificate, file, keyFile string) {
	one := certificate{File: file, KeyFile: keyFile, Info: cert.Inspect(c, time.Now())}
	if one.HasID && !one.Authority {
		id := node.ID(one.Info.ID)
		one.ID = &id
	}
	d.Certificates = append(d.Certificates, one)
}

func (d *certificates) table() *output.Table {
	t := &output.Table{Columns: output.Columns("NAME", "ID", "KEY", "EXPIRES", "FILE", "KEYFILE")}
	for _, c := range d.Certificates {
		t.Row(c.Name, optional(c.ID, node.ID.String), c.Key, c.NotAfter.Format(time.DateOnly), c.File, c.KeyFile)
	}
	return t
}

func (d *certificates) details() *output.Table {
	t := new(output.Table)
	for i, c := range d.Certificates {
		if i > 0 {
			t.Row("")
		}
		from, until := c.NotBefore.Format(time.DateTime), c.NotAfter.Format(time.DateTime)
		t.Field("file", c.File)
		t.Field("name", c.Name)
		t.Field("id", optional(c.ID, node.ID.String))
		t.Field("key", c.Key)
		t.Field("valid", fmt.Sprintf("%s to %s (%s)", from, until, formatDaysLeft(c.DaysLeft)))
		t.Field("hosts", strings.Join(c.Hosts, ", "))
		t.Field("usages", strings.Join(c.Usages, ", "))
		t.Field("subject", c.Subject)
		t.Field("issuer", c.Issuer)
		t.Field("serial", c.Serial)
		t.Field("signature", c.Signature)
		t.Field("fingerprint", c.Fingerprint)
	}
	return t
}

// incomplete prints the certificates that were created before an error, if any, and adds their
// number to the error.
func (d *certificates) incomplete(a *app, err error) error {
	if len(d.Certificates) == 0 {
		return err
	}
	err = errors.Join(err, a.Print(d, d.table))
	hint := ""
	if e, ok := errors.AsType[*exit.Error](err); ok {
		hint = e.Hint
	}
	return exit.Errorf(exit.Partly, hint, "only %s created: %w", plural(len(d.Certificates), "certificate"), err)
}

type certsInspectCmd struct {
	Files []string `arg:"" name:"file" help:"Certificates in PEM format, or - for standard input."`
}

func (certsInspectCmd) Help() string {
	return `
Shows what certificates contain. To check whether they are valid, use kith certs verify. If a file has several
certificates and one is unreadable, the command skips that one with a warning, as a node does.

Example:

    kith certs inspect pki/a.crt
    kith certs inspect -o json pki/*.crt
`
}

func (c *certsInspectCmd) Run(a *app) error {
	doc := newCertificates()
	for _, file := range c.Files {
		data, err := readInput(a, file, maxFile)
		if err != nil {
			return exit.With(err, exit.Config, "")
		}
		all, skipped, err := cert.DecodeBundle(data)
		if err != nil {
			return exit.With(&cert.FileError{File: file, Err: err}, exit.Config, "")
		}
		for _, err := range skipped {
			a.Note("kith: warning: %s", cert.Describe(&cert.FileError{File: file, Err: err}))
		}
		for _, one := range all {
			doc.add(one, file, "")
		}
	}
	return a.Print(doc, doc.details)
}

type certsVerifyCmd struct {
	Files []string `arg:"" name:"file" help:"Certificates of nodes."`
	CA    string   `name:"ca" help:"The CA (default: ca.pem next to the certificate)." placeholder:"FILE"`
	CRL   string   `name:"crl" help:"The revocation list (default: ca.crl next to the certificate, and the lists of nodes on this machine)." placeholder:"FILE"`
	ekuFlag
	ProcessKeys bool `help:"Also accept RSA keys, as a node does whose configuration sets process_keys to use."`
}

// ekuFlag is the key accept_missing_eku for commands without a configuration.
type ekuFlag struct {
	AcceptMissingEKU bool `name:"accept-missing-eku" help:"Accept certificates without an extendedKeyUsage, like the key accept_missing_eku."`
}

func (certsVerifyCmd) Help() string {
	return `
Checks certificates as the other nodes of the cluster do, and lists all problems. If there is a NAME.key
next to NAME.crt, it is checked too.

Example:

    kith certs verify pki/a.crt pki/b.crt
    kith certs verify --ca ca.pem node.crt
`
}

type certVerdict struct {
	File     string   `json:"file"`
	OK       bool     `json:"ok"`
	Problems []string `json:"problems"`
	Warnings []string `json:"warnings"`
}

func (c *certsVerifyCmd) Run(a *app) error {
	doc := struct {
		Schema int           `json:"schema"`
		Files  []certVerdict `json:"files"`
	}{Schema: schema}
	invalid, hint := 0, ""
	t := &output.Table{Columns: output.Columns("FILE", "VERDICT")}
	for _, file := range c.Files {
		files := c.files(file)
		warnings, err := verify(files)
		if err == nil && c.CRL == "" {
			err = checkUnrevoked(a, files)
		}
		problems := problemTexts(err)
		doc.Files = append(doc.Files, certVerdict{file, len(problems) == 0, problems, warnings})
		if err != nil && hint == "" {
			hint = verifyHint(err, files)
		}
		if len(problems) == 0 {
			t.Cells(output.Cell{Text: file}, output.Cell{Text: "ok", Tone: output.Good})
		} else {
			invalid++
		}
		for _, p := range problems {
			t.Cells(output.Cell{Text: file}, output.Cell{Text: p, Tone: output.Bad})
		}
		for _, w := range warnings {
			t.Cells(output.Cell{Text: file}, output.Cell{Text: "warning: " + w, Tone: output.Warn})
		}
	}
	err := a.Print(doc, func() *output.Table { return t })
	if err == nil && invalid > 0 {
		err = exit.Errorf(exit.Config, hint,
			"peers would reject %d of %s", invalid, plural(len(c.Files), "certificate"))
	}
	return err
}

func verifyHint(err error, files *cert.Files) string {
	switch {
	case !exists(files.CA):
		return "--ca names the file with the certificates of the CA"
	case errors.Is(err, fs.ErrNotExist):
		return ""
	}
	return certhint.Load(err, files)
}

// files returns the files that belong to a certificate.
func (c *certsVerifyCmd) files(file string) *cert.Files {
	files := &cert.Files{CA: cmp.Or(c.CA, filepath.Join(filepath.Dir(file), "ca.pem")), Cert: file, CRL: c.CRL, AcceptMissingEKU: c.AcceptMissingEKU}
	if c.ProcessKeys {
		files.ProcessKeys = cert.ProcessKeysUse
	}
	files.Key = strings.TrimSuffix(file, filepath.Ext(file)) + ".key"
	received := files.Key + ".state.crl" // the node keeps there what members have sent
	for _, crl := range []string{filepath.Join(filepath.Dir(file), "ca.crl"), received} {
		if files.CRL == "" && exists(crl) {
			files.CRL = crl
		}
	}
	return files
}

func verify(files *cert.Files) (warnings []string, err error) {
	if !exists(files.Key) {
		return verifyWithoutKey(files)
	}
	s, err := files.Load()
	if err != nil {
		return []string{}, err
	}
	return certWarnings(s.Trust, s.Expiring(time.Now())), nil
}

// verifyWithoutKey is cert.Files.Load for a certificate whose key is on another machine.
func verifyWithoutKey(files *cert.Files) (warnings []string, err error) {
	trust, errTrust := files.LoadTrust()
	chain, errCert := readPEM(files.Cert, cert.DecodeCerts)
	if err := errors.Join(errTrust, errCert); err != nil {
		return []string{}, err
	}
	if err := trust.Verify(chain, time.Now()); err != nil {
		return certWarnings(trust, nil), err
	}
	return certWarnings(trust, trust.Expiring(chain, time.Now())), nil
}

// certWarnings returns what does not prevent the use of certificates, never nil.
func certWarnings(trust *cert.Trust, expiring []cert.Expiring) []string {
	all := []string{}
	for _, skipped := range trust.Skipped() {
		all = append(all, cert.Describe(skipped))
	}
	for _, e := range expiring {
		all = append(all, e.Text)
	}
	return all
}

// problemTexts returns the text of each error that err joins, never nil.
func problemTexts(err error) []string {
	all := []string{}
	if err == nil {
		return all
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range joined.Unwrap() {
			all = append(all, problemTexts(one)...)
		}
		return all
	}
	return append(all, cert.Describe(err))
}
