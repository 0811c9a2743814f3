package cli

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"kith/cert"
	"kith/control/internal/certhint"
	"kith/control/internal/exit"
	"kith/internal/joinrules"
	"kith/internal/safetext"
)

type certsRenewCmd struct {
	Names []string `arg:"" name:"name" help:"Names of the nodes, or ca for the CA itself."`
	authority
	lifetime
	From string `help:"Directory of the previous CA, to move its nodes to the CA in --dir." placeholder:"DIR"`
}

func (certsRenewCmd) Help() string {
	return `
The new certificate has the same key, subject and hosts, so the node keeps its id. A running node
notices that the file has changed and uses the new certificate. For an invited member, copy NAME.crt to its node.crt.

If the name is ca, the command extends the lifetime of the CA. Its key stays the same, so all its certificates
remain valid. Copy the new ca.pem to one member before the old file expires; that member sends it to the others.

With --from, the nodes of another CA get certificates of this one, unless they have been revoked. All
members must trust the new CA before a node uses such a certificate.

Example:

    kith certs renew a b c --dir pki
    kith certs renew ca --dir pki
    kith certs renew a b c --dir pki/new --from pki
`
}

func (c *certsRenewCmd) Validate() error {
	if slices.Contains(c.Names, "ca") && (len(c.Names) > 1 || c.From != "") {
		return errors.New("ca must be the only name, and excludes --from")
	}
	return c.lifetime.Validate()
}

func (c *certsRenewCmd) Run(a *app) error {
	dir, err := c.open(a)
	if err != nil {
		return err
	}
	if _, err := dir.CA(); errors.Is(err, fs.ErrNotExist) {
		return exit.With(err, exit.Config, "run this command where ca.pem and ca.key are, or name that directory with --dir")
	}
	if c.Names[0] == "ca" {
		return c.extendCA(a, dir)
	}
	dir = consulting(a, dir, c.Names)
	old := dir
	if c.From != "" {
		old = consulting(a, cert.Dir{Path: c.From, Logger: a.warnings()}, c.Names)
	}
	doc := newCertificates()
	for _, name := range c.Names {
		renewed, keyFile, err := c.renew(dir, old, name)
		if err != nil {
			return doc.incomplete(a, exit.With(err, exit.Config, c.hint(dir, name, err)))
		}
		c.warnIfShorter(a, name, renewed)
		doc.add(renewed, dir.CertPath(name), keyFile)
	}
	if err := a.Print(doc, doc.table); err != nil {
		return err
	}
	if a.IsTable() && c.From != "" {
		a.Note("Next: when all members trust %s, copy the .crt files to the machines of the nodes", dir.CAPath())
	}
	return nil
}

// renew returns no keyFile for an invited member, whose key has never left its machine.
func (c *certsRenewCmd) renew(dir, old cert.Dir, name string) (renewed *x509.Certificate, keyFile string, err error) {
	if c.From == "" {
		renewed, err = dir.Renew(name, c.validity())
	} else {
		renewed, err = dir.RenewFrom(old, name, c.validity())
	}
	if err != nil {
		return nil, "", err
	}
	if _, invited := joinrules.InvitationOf(renewed); invited {
		return renewed, "", nil
	}
	return renewed, old.KeyPath(name), nil
}

// hint returns the next step after the renewal of a node has failed.
func (c *certsRenewCmd) hint(dir cert.Dir, name string, err error) string {
	node := safetext.Quote(name) + " --dir " + safetext.Quote(c.Dir)
	switch hint := certhint.CA(dir); {
	case hint != "":
		return hint
	case cert.ReasonOf(err) == cert.Revoked:
		return "kith certs node " + node + " --replace creates a new key, and thus a new id"
	case errors.Is(err, fs.ErrExist):
		return "kith certs renew " + node + " renews the certificate that is there"
	case errors.Is(err, fs.ErrNotExist) && c.From != "":
		return "--from needs ca.pem and " + filepath.Base(dir.CertPath(name)) + " in " + c.From + "; kith certs node " + node + " creates a new node instead"
	case errors.Is(err, fs.ErrNotExist):
		return "copy the certificate of the node to " + dir.CertPath(name) + "; kith certs node " + node + " creates a new node instead"
	}
	return ""
}

func (c *certsRenewCmd) extendCA(a *app, dir cert.Dir) error {
	old, err := dir.CA()
	if err != nil {
		return exit.With(err, exit.Config, "")
	}
	next, err := dir.RenewCA(c.validity())
	switch {
	case errors.Is(err, cert.ErrNotLater):
		return exit.With(err, exit.Config, "--days counts from today, and must be more than the days that are left")
	case errors.Is(err, cert.ErrNotRoot):
		return exit.With(err, exit.Config, "have its issuer sign it again for the same key, and replace it in the files of one member")
	case err != nil:
		return exit.With(err, exit.Config, "")
	}
	doc := newCertificates()
	doc.add(next, dir.CAPath(), dir.CAKeyPath())
	if err := a.Print(doc, doc.table); err != nil {
		return err
	}
	switch watcher := watcherOf(a, dir.CAPath()); {
	case !a.IsTable():
	case time.Now().After(old.Cert.NotAfter):
		a.Note("Next: the CA had expired, so renew the certificates of the nodes, and copy them and %s to all members", dir.CAPath())
	case watcher != "":
		a.Note("Done: %s reads %s within seconds, and the other members adopt it", watcher, dir.CAPath())
	default:
		a.Note("Next: copy %s to one member that is running, or start one that uses this directory; the others adopt it", dir.CAPath())
	}
	return nil
}
