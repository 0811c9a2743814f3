package cli

import (
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kith/cert"
	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
	"kith/control/internal/certhint"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/internal/safetext"
)

type certsRevokeCmd struct {
	Names []string `arg:"" name:"name" help:"Names of the nodes."`
	authority
}

func (certsRevokeCmd) Help() string {
	return `
Revokes all certificates that the nodes have ever received. It adds them to the revocation list, ca.crl, and
changes nothing if one name fails. Copy ca.crl next to the ca.pem of any member, which then sends it to all
others. A member that already uses the CA's directory needs no copy.

If a member of the cluster runs on this machine, you can also revoke members whose certificates were issued on
another machine, and ca.crl receives the revocations that this member knows. Revocations from different machines
are merged.

The command looks for ca.key in the working directory, in pki, and then at a signer (a member with the CA key)
that runs on this machine. It needs --dir if the first two have different CAs, or if the member that you name
seems to belong to another CA.

Back up the directory afterwards, because an older ca.crl or issued.pem lacks entries that later revocations
need.

Example:

    kith certs revoke c --dir pki
`
}

func (c *certsRevokeCmd) Run(a *app) error {
	dir, err := c.openIntended(a)
	if err != nil {
		return err
	}
	list, err := consulting(a, dir, c.Names).Revoke(c.Names...)
	if err != nil {
		return exit.With(err, exit.Config, certhint.Revoke(err, dir))
	}
	doc := struct {
		Schema  int       `json:"schema"`
		File    string    `json:"file"`
		Number  string    `json:"number"`
		Revoked int       `json:"revoked"`
		Updated time.Time `json:"updated"`
	}{schema, dir.CRLPath(), list.Number.String(), len(list.RevokedCertificateEntries), list.ThisUpdate.UTC()}
	return a.Print(doc, func() *output.Table {
		t := &output.Table{Columns: output.Columns("FILE", "NUMBER", "REVOKED")}
		t.Row(doc.File, doc.Number, plural(doc.Revoked, "certificate"))
		t.Notes = []string{"Next: copy " + doc.File + " next to the ca.pem of one running member, or start one that uses this directory; the others receive it"}
		if name := watcherOf(a, doc.File); name != "" {
			t.Notes = []string{"Done: " + name + " reads " + doc.File + " within seconds, and sends it to the other members"}
		}
		return t
	})
}

// watcherOf returns the name of a running node that takes its CAs or its revocation list from a file, or "".
func watcherOf(a *app, file string) string {
	for _, running := range locate.Running(a.ctx) {
		if running.CAFile != "" && (isSamePath(running.CAFile, file) || isSamePath(running.CRLFile, file)) {
			return safetext.Quote(running.Name)
		}
	}
	return ""
}

// openIntended does not guess the CA, because a revocation by the wrong one succeeds and leaves the member in its
// cluster. With --dir, the user has decided, and a doubt is only a warning.
func (c *certsRevokeCmd) openIntended(a *app) (cert.Dir, error) {
	if c.isAmbiguous() {
		return cert.Dir{}, exit.Errorf(exit.Usage, "add --dir pki for the CA of kith init, or --dir . for the other one",
			"missing flags: --dir=DIR, because the working directory and pki have different CAs")
	}
	isChosen := c.Dir != ""
	if err := c.findSigner(a); err != nil {
		return cert.Dir{}, err
	}
	dir, err := c.open(a)
	if err != nil {
		return dir, err
	}
	ca, err := dir.CA()
	if err != nil {
		return dir, exit.With(err, exit.Config, certhint.Revoke(err, dir))
	}
	for _, name := range membersOfOtherCAs(a, ca.Cert, c.Names) {
		doubt := fmt.Sprintf("the member %s that the nodes on this machine know has no certificate signed with %s", name, dir.CAKeyPath())
		if !isChosen {
			return dir, exit.Errorf(exit.Usage, "--dir names the directory of the CA that has issued its certificate",
				"missing flags: --dir=DIR, because %s", doubt)
		}
		a.Note("kith: warning: %s, so it may remain a member", doubt)
	}
	warnOfOtherIssuers(a, dir, ca.Cert, c.Names)
	return dir, nil
}

// findSigner sets c.Dir to the directory of a running signer, if the default has no key. In the directory of a member,
// only the signers of that member's CA count.
func (c *certsRevokeCmd) findSigner(a *app) error {
	local := cert.Dir{Path: defaultCADir()}
	if c.Dir != "" || exists(local.CAKeyPath()) {
		return nil
	}
	var found []string
	for _, running := range locate.Running(a.ctx) {
		dir := cert.Dir{Path: filepath.Dir(running.CAKeyFile)}
		hasKey := running.CAKeyFile == dir.CAKeyPath() && exists(running.CAKeyFile)
		isMeant := !exists(local.CAPath()) || haveSameCAs(local, dir)
		isKnown := slices.ContainsFunc(found, func(path string) bool { return haveSameCAs(cert.Dir{Path: path}, dir) })
		if hasKey && isMeant && !isKnown {
			found = append(found, dir.Path)
		}
	}
	if len(found) > 1 {
		return exit.Errorf(exit.Usage, "--dir names the directory of the CA that has issued the certificate",
			"missing flags: --dir=DIR, because the signers on this machine have different CAs: %s", strings.Join(found, ", "))
	}
	if len(found) == 1 {
		c.Dir = found[0]
		a.Note("kith: using the CA of the running signer, in %s", safetext.Quote(c.Dir))
	}
	return nil
}

// membersOfOtherCAs returns the names that running nodes list as members, provided that none of these nodes knows
// the CA. A node that cannot answer proves nothing, and consult warns of it.
func membersOfOtherCAs(a *app, ca *x509.Certificate, names []string) (found []string) {
	var listed []admin.Member
	for _, running := range locate.Running(a.ctx) {
		var known cert.Ledger
		if consultNode(a, running.Admin, []*x509.Certificate{ca}, append(slices.Clip(names), running.Name), &known) != nil {
			continue
		}
		if len(known.Certs)+len(known.Lists) > 0 {
			return nil
		}
		client := admin.Open(running.Admin)
		present, _ := client.Members(a.ctx) // a node of an open network has none
		past, _ := client.Past(a.ctx)
		client.Close()
		listed = slices.Concat(listed, present.Members, past.Members)
	}
	for _, name := range names {
		if slices.ContainsFunc(listed, func(m admin.Member) bool { return m.Name == name }) {
			found = append(found, name)
		}
	}
	return found
}

// warnOfOtherIssuers covers the replacement of a CA, during which members trust two, and each revokes only its own
// certificates.
func warnOfOtherIssuers(a *app, dir cert.Dir, ca *x509.Certificate, names []string) {
	trusted, _ := readPEM(dir.CAPath(), cert.DecodeCerts) // dir.CA has read it
	for _, other := range trusted {
		if !haveSameKey(other, ca) && ca.CheckSignatureFrom(other) != nil {
			a.Note("kith: warning: %s also has the CA %q; if that has issued a certificate to %s, revoke it there too",
				dir.CAPath(), cert.Name(other), strings.Join(names, " or "))
		}
	}
}
