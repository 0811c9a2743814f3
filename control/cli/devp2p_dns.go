package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/backend"
	"kith/control/internal/exit"
	"kith/crypto"
	"kith/dnsdisc"
	"kith/internal/hosttext"
	"kith/node"
)

type devp2pDNSCmd struct {
	Tree   dnsTreeCmd   `cmd:"" help:"Create a list of nodes for DNS."`
	Sign   dnsSignCmd   `cmd:"" help:"Sign a list."`
	Verify dnsVerifyCmd `cmd:"" help:"Check whether a list is complete and who signed it."`
	Sync   dnsSyncCmd   `cmd:"" help:"Read a list from DNS and print its nodes."`
}

type listDoc struct {
	Schema int           `json:"schema"`
	URL    string        `json:"url,omitempty"` // if the list is signed and its domain is known
	Domain string        `json:"domain,omitempty"`
	Seq    uint64        `json:"seq"`
	Signed bool          `json:"signed"`
	Nodes  []string      `json:"nodes"`
	Links  []dnsdisc.URL `json:"links"`
	// TXT are the records by name, which is relative if the domain is not known.
	TXT map[string]string `json:"txt"`
}

func newListDoc(z dnsdisc.Zone, l *dnsdisc.List, domain string) listDoc {
	doc := listDoc{
		Schema: schema, Domain: domain, Seq: l.Seq, TXT: z,
		Nodes: backend.Texts(l.Nodes), Links: append([]dnsdisc.URL{}, l.Links...), // never null in JSON
	}
	key, err := z.Signer()
	doc.Signed = err == nil
	if domain != "" {
		doc.TXT = z.Names(domain)
		if doc.Signed {
			doc.URL = dnsdisc.URL{Key: *key, Domain: domain}.String()
		}
	}
	return doc
}

func printZone(a *app, z dnsdisc.Zone, domain string) error {
	l, err := z.List(nil)
	if err != nil {
		return exit.With(err, exit.Failed, "kith devp2p dns tree creates a list")
	}
	doc := newListDoc(z, l, domain)
	if !a.IsTable() {
		return a.Print(doc, nil)
	}
	if _, err := io.WriteString(a.stdout, z.File(domain)); err != nil {
		return err
	}
	a.Note("%s, %s, seq %d, %s",
		plural(len(l.Nodes), "node"), plural(len(l.Links), "link"), l.Seq, plural(len(z), "TXT record"))
	switch {
	case !doc.Signed:
		a.Note("The list is not signed yet. Next: kith devp2p dns sign --key FILE")
	case doc.URL != "":
		a.Note("When the records are in DNS, other nodes find the list at %s", doc.URL)
	}
	return nil
}

type domainFlag struct {
	Domain string `help:"Domain name of the list (default: that in the file, if any)." placeholder:"DOMAIN"`
}

func (d domainFlag) Validate() error {
	if d.Domain == "" {
		return nil
	}
	return dnsdisc.CheckDomain(d.Domain)
}

type dnsTreeCmd struct {
	recordArgs
	domainFlag
	Key  string        `help:"Sign the list with this key (default: sign it later)." placeholder:"FILE"`
	Seq  uint64        `help:"Sequence number, higher after each change (default: the Unix time)." placeholder:"N"`
	Link []dnsdisc.URL `sep:"none" help:"Another list to include; can be repeated." placeholder:"ENRTREE"`
}

func (dnsTreeCmd) Help() string {
	return `
Creates a list of nodes (EIP-1459) and prints its TXT records as a zone file. It also prints the URL under which
other nodes find the list. If there are several records of a node, the newest is used. A record in a comment is
included too, with a warning. Lines without a record, such as enode URLs, are skipped with a warning.

Example:

    kith devp2p dns tree --domain nodes.example.org --key list.key nodes.txt > nodes.zone
    kith devp2p dns tree --domain nodes.example.org --link enrtree://…@more.example.org nodes.txt
`
}

func (c *dnsTreeCmd) Run(a *app) error {
	files, texts, err := c.readFiles(a)
	if err != nil {
		return err
	}
	l := &dnsdisc.List{Seq: cmp.Or(c.Seq, uint64(time.Now().Unix())), Links: c.Link}
	for _, text := range texts {
		r, err := node.ParseRecord(text)
		if err != nil {
			return exit.With(err, exit.Failed, "kith devp2p enr verify checks each record")
		}
		l.Nodes = append(l.Nodes, r)
	}
	z, err := l.Zone()
	if err != nil {
		return err
	}
	if c.Key != "" {
		if err := signZone(z, c.Key, 0); err != nil {
			return err
		}
	}
	warnOfDroppedLines(a, l, files)
	warnIfOversized(a, l, z)
	return printZone(a, z, c.Domain)
}

func warnOfDroppedLines(a *app, l *dnsdisc.List, files []*recordFile) {
	listed := make(map[string]bool)
	for _, r := range l.Nodes {
		listed[r.Key().String()] = true
	}
	for _, f := range files {
		f.warn(a, f.droppedLines(listed), "left out, because a list can contain only records (enr:…)")
	}
}

// warnIfOversized warns about a list that Kith does not read completely. It is valid, and other programs may.
func warnIfOversized(a *app, l *dnsdisc.List, z dnsdisc.Zone) {
	if len(l.Links) > dnsdisc.MaxLinks {
		a.Note("kith: warning: the list has %d links, and nodes of Kith follow only %d", len(l.Links), dnsdisc.MaxLinks)
	}
	if len(z) > dnsdisc.MaxFetch {
		a.Note("kith: warning: the list has %d entries, and kith devp2p dns sync reads only %d", len(z), dnsdisc.MaxFetch)
	}
}

func signZone(z dnsdisc.Zone, keyFile string, seq uint64) error {
	key, err := loadKey(keyFile)
	if err != nil {
		return err
	}
	return z.Sign(key, seq)
}

// readZone reads a zone file, or the JSON output of kith devp2p dns tree.
func readZone(a *app, file string) (dnsdisc.Zone, string, error) {
	data, err := readInput(a, file, maxRecords)
	if err != nil {
		return nil, "", err
	}
	var doc struct{ TXT json.RawMessage }
	if json.Unmarshal(data, &doc) == nil && doc.TXT != nil {
		data = doc.TXT
	}
	z, domain, err := dnsdisc.ParseZone(data)
	if err != nil {
		return nil, "", exit.Errorf(exit.Failed, "kith devp2p dns tree creates a list", "%s: %w", file, err)
	}
	return z, domain, nil
}

type dnsSignCmd struct {
	File string `arg:"" help:"The list: a zone file or JSON from kith devp2p dns tree, or - for standard input."`
	domainFlag
	Key string `required:"" help:"The key file of the list." placeholder:"FILE"`
	Seq uint64 `help:"Set another sequence number." placeholder:"N"`
}

func (dnsSignCmd) Help() string {
	return `
Signs a list on the machine that has the key, which need not be the one that creates the list.

Example:

    kith devp2p dns tree --domain nodes.example.org nodes.txt | kith devp2p dns sign --key list.key -
`
}

func (c *dnsSignCmd) Run(a *app) error {
	z, domain, err := readZone(a, c.File)
	if err != nil {
		return err
	}
	if err := signZone(z, c.Key, c.Seq); err != nil {
		return err
	}
	return printZone(a, z, cmp.Or(c.Domain, domain))
}

type resolverFlags struct {
	DNS  string `name:"dns" help:"DNS server (default: that of the system)." placeholder:"HOST:PORT"`
	Rate int    `default:"50" help:"Queries per second." placeholder:"N"`
}

func (f resolverFlags) Validate() error {
	if f.Rate < 1 {
		return errors.New("--rate must be positive")
	}
	if f.DNS != "" {
		_, err := hosttext.Clean(f.DNS)
		return err
	}
	return nil
}

// fetch reads the list at a URL. If entries are missing, it returns the others and an error.
func (f resolverFlags) fetch(a *app, u dnsdisc.URL) (dnsdisc.Zone, *dnsdisc.List, error) {
	d := &dnsdisc.Discovery{Rate: f.Rate}
	if f.DNS != "" {
		server, _ := hosttext.Clean(f.DNS) // Validate has checked it
		d.Resolver = dnsServer(server)
	}
	p := output.Progress{Out: a.stderr, Terminal: isTerminal(os.Stderr)}
	z, err := d.Fetch(a.ctx, u.String(), func(done, known int) { p.Update("%d of %d entries so far", done, known) })
	p.Done()
	if err := a.ctx.Err(); err != nil {
		return nil, nil, err
	}
	l, invalid := z.List(&u.Key)
	return z, l, dnsError(cmp.Or(err, invalid))
}

// A dnsServer is the address of a DNS server.
type dnsServer string

func (s dnsServer) LookupTXT(ctx context.Context, name string) ([]string, error) {
	r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, string(s))
	}}
	texts, err := r.LookupTXT(ctx, name)
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		e.Server = string(s) // net.Resolver names the server of the system
	}
	return texts, err
}

func dnsError(err error) error {
	dns, isDNS := errors.AsType[*net.DNSError](err)
	switch {
	case errors.Is(err, dnsdisc.ErrMissing), errors.Is(err, dnsdisc.ErrTooLarge):
		return exit.With(err, exit.Partly, "try again: the list may have changed, or the DNS server may be slow")
	case errors.Is(err, dnsdisc.ErrSignature):
		return exit.With(err, exit.Refused, "the list has another key than the URL: ask its owner for the URL")
	case errors.Is(err, dnsdisc.ErrNoRoot), isDNS && dns.IsNotFound:
		return exit.With(err, exit.NotFound, "there is no list at this name: check the part of the URL after @")
	case isDNS && dns.IsTimeout, errors.Is(err, context.DeadlineExceeded):
		return exit.With(err, exit.Timeout, "--dns HOST:PORT selects another server")
	}
	return exit.With(err, exit.Failed, "--dns HOST:PORT selects another server")
}

type dnsVerifyCmd struct {
	List string `arg:"" help:"The list: enrtree://… in DNS, a file, or - for standard input."`
	resolverFlags
	URL *dnsdisc.URL `name:"url" help:"Check that the list was signed with the key of this URL." placeholder:"ENRTREE"`
}

func (dnsVerifyCmd) Help() string {
	return `
Reads a whole list, and checks its signature, its hashes and all its records.

Example:

    kith devp2p dns verify nodes.zone
    kith devp2p dns verify enrtree://…@nodes.example.org
`
}

func (c *dnsVerifyCmd) Run(a *app) error {
	z, l, domain, err := c.read(a)
	if l == nil {
		return err
	}
	doc := struct {
		Schema  int    `json:"schema"`
		OK      bool   `json:"ok"`
		URL     string `json:"url,omitempty"`
		Seq     uint64 `json:"seq"`
		Nodes   int    `json:"nodes"`
		Links   int    `json:"links"`
		Problem string `json:"problem,omitempty"`
	}{Schema: schema, OK: err == nil, Seq: l.Seq, Nodes: len(l.Nodes), Links: len(l.Links)}
	if key, err := z.Signer(); err == nil {
		doc.URL = dnsdisc.URL{Key: *key, Domain: cmp.Or(domain, "DOMAIN")}.String()
	}
	verdict := output.Cell{Text: "ok", Tone: output.Good}
	if err != nil {
		doc.Problem = err.Error()
		verdict = output.Cell{Text: doc.Problem, Tone: output.Bad}
	}
	printErr := a.Print(doc, func() *output.Table {
		t := new(output.Table)
		t.Row("signed by", cmp.Or(doc.URL, "not signed"))
		t.Row("seq", fmt.Sprint(doc.Seq))
		t.Row("nodes", fmt.Sprint(doc.Nodes))
		t.Row("links", fmt.Sprint(doc.Links))
		t.Cells(output.Cell{Text: "verdict"}, verdict)
		return t
	})
	return cmp.Or(err, printErr)
}

// read returns the list, if there is one, and an error if it is not valid.
func (c *dnsVerifyCmd) read(a *app) (dnsdisc.Zone, *dnsdisc.List, string, error) {
	if u, err := dnsdisc.ParseURL(c.List); err == nil {
		if c.URL != nil && !c.URL.Key.Equal(&u.Key) {
			return nil, nil, "", dnsError(fmt.Errorf("%s has another key than --url: %w", u.Domain, dnsdisc.ErrSignature))
		}
		z, l, err := c.fetch(a, u)
		return z, l, u.Domain, err
	}
	a.warnUnused("on a file", "dns", "rate")
	z, domain, err := readZone(a, c.List)
	if err != nil {
		return nil, nil, "", err
	}
	var key *crypto.PublicKey
	if c.URL != nil {
		key = &c.URL.Key
	}
	l, err := z.List(key)
	return z, l, domain, zoneFileError(c.List, err)
}

// zoneFileError is dnsError for a file, for which no DNS server is to blame.
func zoneFileError(file string, err error) error {
	const hint = "copy the whole file again, or create it with kith devp2p dns tree"
	switch {
	case errors.Is(err, dnsdisc.ErrMissing):
		return exit.Errorf(exit.Partly, hint, "%s is truncated, or records were removed: %w", file, err)
	case errors.Is(err, dnsdisc.ErrBadEntry):
		return exit.Errorf(exit.Failed, hint, "%s is truncated, or a record was changed: %w", file, err)
	}
	return dnsError(err)
}

type dnsSyncCmd struct {
	URL dnsdisc.URL `arg:"" help:"The list: enrtree://KEY@DOMAIN."`
	resolverFlags
}

func (dnsSyncCmd) Help() string {
	return `
Prints the record of each node on a line, or the whole list with -o json. The exit code is 8 if some
entries of the list are missing.

Example:

    kith devp2p dns sync enrtree://…@nodes.example.org > nodes.txt
    kith devp2p dns sync --dns 127.0.0.1:5353 -o json enrtree://…@nodes.example.org
`
}

func (c *dnsSyncCmd) Run(a *app) error {
	z, l, err := c.fetch(a, c.URL)
	if l == nil {
		return err
	}
	if !a.IsTable() {
		printErr := a.Print(newListDoc(z, l, c.URL.Domain), nil)
		return cmp.Or(err, printErr)
	}
	for _, r := range l.Nodes {
		if _, err := fmt.Fprintln(a.stdout, r); err != nil {
			return err
		}
	}
	a.Note("%s, seq %d", plural(len(l.Nodes), "node"), l.Seq)
	for _, u := range l.Links {
		a.Note("The list links to %s", u)
	}
	return err
}
