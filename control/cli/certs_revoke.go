package cli

import (
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/certhint"
	"kith/control/internal/exit"
)

type certsRevokeCmd struct {
	Names []string `arg:"" name:"name" help:"Names of the nodes."`
	authority
}

func (certsRevokeCmd) Help() string {
	return `
Revokes all certificates that the nodes have ever received. Either all names are added to the list or
none. Copy the list to any member, next to its ca.pem: the member notices that it has changed, and sends
it to all others. On the machine of the CA, a member that uses the same directory needs no copy.

If a node of this CA runs on this machine, its revocations are added to the list, and a name may also be
that of a member whose certificate was issued elsewhere. Revocations made at different machines merge.

Then back up the directory: with an older ca.crl or issued.pem not every certificate can be revoked.

Example:

    kith certs revoke c --dir pki
`
}

func (c *certsRevokeCmd) Run(a *app) error {
	dir, err := c.open(a)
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
		t.Notes = []string{"Next: copy " + doc.File + " next to the ca.pem of one member, unless one uses this directory; the others receive it"}
		return t
	})
}
