package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"kith/control/cli/internal/enr"
	"kith/control/cli/internal/output"
	"kith/control/internal/exit"
	"kith/crypto"
	"kith/internal/safetext"
	"kith/node"
)

type devp2pEnrCmd struct {
	Show   enrShowCmd   `cmd:"" default:"withargs" help:"Show the contents of records."`
	Verify enrVerifyCmd `cmd:"" help:"Check whether records are valid."`
	Edit   enrEditCmd   `cmd:"" help:"Create or change a record and sign it."`
}

type enrShowCmd struct{ recordArgs }

func (enrShowCmd) Help() string {
	return `
A record contains the address and other data of a node, and its signature. The command shows all entries,
and with -o json also their encoded form. The word "show" can be omitted.

Example:

    kith devp2p enr show enr:…
    kith devp2p enr -o json nodes.txt
`
}

type recordDoc struct {
	Record    string      `json:"enr"`
	ID        string      `json:"id"`
	Seq       uint64      `json:"seq"`
	Size      int         `json:"size"`
	PublicKey string      `json:"public_key"`
	Enode     string      `json:"enode"`
	Entries   []enr.Entry `json:"entries"`
}

func newRecordDoc(r *node.Record) recordDoc {
	n, _ := node.FromRecord(r) // cannot fail, because r is signed
	raw, _ := r.AppendRLP(nil)
	return recordDoc{r.String(), n.IDText(), r.Seq(), len(raw), r.Key().String(), n.String(), enr.Entries(r)}
}

func (c *enrShowCmd) Run(a *app) error {
	texts, err := c.read(a)
	if err != nil {
		return err
	}
	doc := struct {
		Schema  int         `json:"schema"`
		Records []recordDoc `json:"records"`
	}{schema, []recordDoc{}}
	invalid, firstErr := 0, error(nil)
	for _, text := range texts {
		r, err := node.ParseRecord(text)
		if err != nil {
			invalid, firstErr = invalid+1, cmp.Or(firstErr, err)
			continue
		}
		doc.Records = append(doc.Records, newRecordDoc(r))
	}
	if len(doc.Records) == 0 {
		return exit.With(firstErr, exit.Failed, "kith devp2p enr verify checks each record")
	}
	if err := a.Print(doc, func() *output.Table { return recordsTable(doc.Records) }); err != nil {
		return err
	}
	if invalid > 0 {
		return exit.Errorf(exit.Partly, "kith devp2p enr verify checks each record",
			"%d of %s invalid: %w", invalid, plural(len(texts), "record"), firstErr)
	}
	return nil
}

func recordsTable(records []recordDoc) *output.Table {
	t := new(output.Table)
	for i, r := range records {
		if i > 0 {
			t.Row("")
		}
		t.Row("node", r.ID)
		t.Row("enode", r.Enode)
		t.Row("seq", fmt.Sprint(r.Seq))
		t.Row("size", fmt.Sprintf("%d of %d bytes", r.Size, node.MaxRecord))
		for _, e := range r.Entries {
			t.Row("  "+safetext.Line(e.Key, 60), safetext.Line(e.Text, 600))
		}
	}
	return t
}

type enrVerifyCmd struct{ recordArgs }

func (enrVerifyCmd) Help() string {
	return `
Checks the signature, the encoding and the size of each record. The exit code is 1 if one is invalid.

Example:

    kith devp2p enr verify nodes.txt
    kith devp2p enr verify nodes.json
`
}

type enrVerdict struct {
	Record  string `json:"enr"`
	OK      bool   `json:"ok"`
	ID      string `json:"id,omitempty"`
	Seq     uint64 `json:"seq,omitempty"`
	Problem string `json:"problem,omitempty"`
}

func (c *enrVerifyCmd) Run(a *app) error {
	texts, err := c.read(a)
	if err != nil {
		return err
	}
	doc := struct {
		Schema  int          `json:"schema"`
		Records []enrVerdict `json:"records"`
	}{Schema: schema}
	invalid := 0
	t := &output.Table{Columns: output.Columns("RECORD", "NODE", "SEQ", "VERDICT")}
	for _, text := range texts {
		v := enrVerdict{Record: text}
		id, seq, verdict := "", "", output.Cell{Text: "ok", Tone: output.Good}
		if r, err := node.ParseRecord(text); err == nil {
			v.OK, v.ID, v.Seq = true, node.V4ID(r.Key()).Hex(), r.Seq()
			id, seq = v.ID[:8], fmt.Sprint(v.Seq)
		} else {
			invalid++
			v.Problem = err.Error()
			verdict = output.Cell{Text: v.Problem, Tone: output.Bad}
		}
		t.Cells(output.Cell{Text: safetext.Line(text, 20)}, output.Cell{Text: id}, output.Cell{Text: seq}, verdict)
		doc.Records = append(doc.Records, v)
	}
	err = a.Print(doc, func() *output.Table { return t })
	if err == nil && invalid > 0 {
		err = exit.Errorf(exit.Failed, "copy the whole record, without changes, or get a new one from the node",
			"%d of %s invalid", invalid, plural(len(texts), "record"))
	}
	return err
}

type enrEditCmd struct {
	Record string   `arg:"" optional:"" help:"The record to change, or - for standard input (default: a new record)."`
	Key    string   `required:"" help:"The key file of the node." placeholder:"FILE"`
	Set    []string `sep:"none" help:"Set an entry; can be repeated." placeholder:"KEY=VALUE"`
	Delete []string `help:"Remove an entry; can be repeated." placeholder:"KEY"`
	Seq    uint64   `help:"The sequence number (default: the old one plus 1)." placeholder:"N"`
}

func (enrEditCmd) Help() string {
	return `
Prints the signed record. The value of an entry can be an IP address, an integer, a text, or its RLP encoding in
hexadecimal after 0x. Nodes use the record with the highest sequence number.

Nodes that kith runs create their records themselves. This command is for other nodes, and for lists.

Example:

    kith devp2p enr edit --key node.key --set ip=203.0.113.7 --set tcp=30303 --set udp=30303
    kith devp2p enr edit --key node.key --delete eth --seq 7 enr:…
`
}

func (c *enrEditCmd) Validate() error {
	for _, set := range c.Set {
		if key, _, ok := strings.Cut(set, "="); !ok || key == "" {
			return fmt.Errorf("--set %s: must be KEY=VALUE", set)
		}
	}
	return nil
}

func (c *enrEditCmd) Run(a *app) error {
	key, err := loadKey(c.Key)
	if err != nil {
		return err
	}
	r, err := c.record(a, key)
	if err != nil {
		return err
	}
	r.SetSeq(cmp.Or(c.Seq, r.Seq()+1))
	for _, name := range c.Delete {
		if !r.Has(name) {
			return exit.Errorf(exit.NotFound, "kith devp2p enr show RECORD lists the entries",
				"--delete %s: no such entry", name)
		}
		r.Delete(name)
	}
	for _, set := range c.Set {
		name, value, _ := strings.Cut(set, "=")
		if name == "id" || name == "secp256k1" {
			a.Note("kith: warning: --set %s has no effect because signing sets this entry", name)
		}
		if err := enr.Set(r, name, value); err != nil {
			return exit.Errorf(exit.Usage, "kith devp2p enr edit --help describes the values", "--set %w", err)
		}
	}
	if err := r.Sign(key); err != nil {
		return exit.With(err, exit.Failed, "remove an entry with --delete KEY")
	}
	doc := struct {
		Schema int `json:"schema"`
		recordDoc
	}{schema, newRecordDoc(r)}
	if !a.IsTable() {
		return a.Print(doc, nil)
	}
	return a.Line(doc, r.String)
}

// record returns a copy of the record to change, or a new one.
func (c *enrEditCmd) record(a *app, key *crypto.PrivateKey) (*node.Record, error) {
	if c.Record == "" {
		return new(node.Record), nil
	}
	f, err := readRecordFile(a, c.Record)
	if err != nil {
		return nil, err
	}
	texts := f.uncommented
	if len(texts) == 0 {
		texts = f.records
	}
	if len(texts) > 1 {
		return nil, exit.Errorf(exit.Usage, "", "%s: contains %d records, must be one", c.Record, len(texts))
	}
	r, err := node.ParseRecord(texts[0])
	if err != nil {
		return nil, exit.With(err, exit.Failed, "without a record, kith devp2p enr edit creates a new one")
	}
	if !r.Key().Equal(key.Public()) {
		return nil, exit.With(errors.New("the record belongs to a node with another key"), exit.Refused,
			"kith devp2p key "+safetext.Quote(c.Key)+" shows the node of this key; without a record, a new one is created")
	}
	return r.Clone(), nil
}
