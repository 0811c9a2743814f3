package dnsdisc

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kith/crypto"
	"kith/node"
)

// A List is the content of a list: nodes, and links to other lists.
type List struct {
	// Seq is the sequence number. It must increase with every change.
	Seq uint64
	// Nodes are the signed records of the nodes. If a node has several, the one with the highest
	// sequence number is used.
	Nodes []*node.Record
	// Links are other lists that clients should read.
	Links []URL
}

// With maxChildren hashes, the text of a branch and its name fit into a DNS message of 512 bytes.
const maxChildren = 13

// Zone returns the TXT records of the list, with an unsigned root. They do not depend on the order
// of Nodes and Links.
func (l *List) Zone() (Zone, error) {
	z := make(Zone)
	var nodes, links []string
	for _, r := range newest(l.Nodes) {
		if !r.Signed() {
			return nil, fmt.Errorf("dnsdisc: make zone: %w", node.ErrUnsigned)
		}
		nodes = append(nodes, r.String())
	}
	for _, u := range l.Links {
		links = append(links, u.String())
	}
	slices.Sort(links)
	z[rootName] = root{nodes: z.addTree(nodes), links: z.addTree(slices.Compact(links)), seq: l.Seq}.String()
	return z, nil
}

// newest returns the newest record of each node, sorted by node ID, and all unsigned records.
func newest(records []*node.Record) []*node.Record {
	type owned struct {
		id node.ID
		*node.Record
	}
	all := make([]owned, 0, len(records))
	for _, r := range records {
		o := owned{Record: r}
		if r.Signed() {
			o.id = node.V4ID(r.Key())
		}
		all = append(all, o)
	}
	slices.SortStableFunc(all, func(a, b owned) int {
		return cmp.Or(slices.Compare(a.id[:], b.id[:]), cmp.Compare(b.Seq(), a.Seq()), strings.Compare(a.String(), b.String()))
	})
	var kept []*node.Record
	for i, o := range all {
		if i == 0 || o.id != all[i-1].id || o.id.IsZero() {
			kept = append(kept, o.Record)
		}
	}
	return kept
}

// A Zone contains the TXT records of a list by name, relative to the list's domain; "@" is the
// domain itself, which has the root.
type Zone map[string]string

const rootName = "@"

// addTree adds the texts and the branches above them, and returns the topmost hash.
func (z Zone) addTree(texts []string) hash {
	if len(texts) == 0 {
		texts = []string{branchPrefix}
	}
	for len(texts) > 1 {
		var branches []string
		for chunk := range slices.Chunk(texts, maxChildren) {
			labels := make([]string, len(chunk))
			for i, text := range chunk {
				labels[i] = z.add(text)
			}
			branches = append(branches, branchPrefix+strings.Join(labels, ","))
		}
		texts = branches
	}
	z.add(texts[0])
	return hashOf(texts[0])
}

func (z Zone) add(text string) (label string) {
	label = hashOf(text).label()
	z[label] = text
	return label
}

var (
	// ErrNoRoot means that the domain has no root of a list.
	ErrNoRoot = errors.New("no root of a node list")
	// ErrSignature means that the root is not signed by the key in the list's URL.
	ErrSignature = errors.New("not signed by the key of the list")
	// ErrMissing means that entries are missing.
	ErrMissing = errors.New("missing")
)

func (z Zone) root() (root, error) {
	text, ok := z[rootName]
	if !ok {
		return root{}, ErrNoRoot
	}
	return parseRoot(text)
}

// Sign signs the root. If seq is not zero, it becomes the list's sequence number.
func (z Zone) Sign(key *crypto.PrivateKey, seq uint64) error {
	r, err := z.root()
	if err != nil {
		return fmt.Errorf("dnsdisc: sign: %w", err)
	}
	r.seq = cmp.Or(seq, r.seq)
	sig := key.Sign(r.digest())
	r.sig = sig[:]
	z[rootName] = r.String()
	return nil
}

// Signer returns the key that has signed the root. Only the list's URL shows whether it is the
// right one.
func (z Zone) Signer() (*crypto.PublicKey, error) {
	r, err := z.root()
	if err == nil && r.sig == nil {
		err = ErrSignature
	}
	var key *crypto.PublicKey
	if err == nil {
		key, err = crypto.Recover(r.digest(), [65]byte(r.sig))
	}
	if err != nil {
		return nil, fmt.Errorf("dnsdisc: signer: %w", err)
	}
	return key, nil
}

// List returns the content of the zone. It verifies all hashes, and that key has signed the root;
// if key is nil, the root may have any signature or none. Records to which no other refers are
// ignored. Errors wrap ErrNoRoot, ErrSignature, ErrBadEntry or ErrMissing. With ErrMissing, List
// also returns the existing entries.
func (z Zone) List(key *crypto.PublicKey) (*List, error) {
	r, err := z.root()
	if err == nil && key != nil && !r.signedBy(key) {
		err = ErrSignature
	}
	if err != nil {
		return nil, fmt.Errorf("dnsdisc: read zone: %w", err)
	}
	type place struct {
		hash  hash
		links bool // in the subtree of links
	}
	l, missing := &List{Seq: r.seq}, 0
	pending := []place{{r.links, true}, {r.nodes, false}}
	seen := map[place]bool{pending[0]: true, pending[1]: true}
	for len(pending) > 0 {
		p := pending[0]
		pending = pending[1:]
		text, ok := z[p.hash.label()]
		if !ok {
			missing++
			continue
		}
		e, err := p.hash.parse(text)
		if err == nil {
			err = e.checkPlace(p.links)
		}
		if err != nil {
			return nil, fmt.Errorf("dnsdisc: read zone: %w", err)
		}
		switch {
		case e.node != nil:
			l.Nodes = append(l.Nodes, e.node.Record)
		case e.link != URL{}:
			l.Links = append(l.Links, e.link)
		}
		for _, h := range e.children {
			if child := (place{h, p.links}); !seen[child] {
				seen[child] = true
				pending = append(pending, child)
			}
		}
	}
	if missing > 0 {
		return l, fmt.Errorf("dnsdisc: read zone: %d entries: %w", missing, ErrMissing)
	}
	return l, nil
}

// How many seconds DNS servers may cache the records. Only the root ever changes.
const (
	rootTTL  = 60
	entryTTL = 86400
)

// maxString limits the strings of a TXT record. Longer texts are split.
const maxString = 255

// File returns a zone file for DNS servers (RFC 1035, section 5). It names the domain unless domain
// is empty.
func (z Zone) File(domain string) string {
	var b strings.Builder
	if domain != "" {
		fmt.Fprintf(&b, "$ORIGIN %s.\n", domain)
	}
	line := func(name string, ttl int) {
		fmt.Fprintf(&b, "%s %d IN TXT", name, ttl)
		for part := range slices.Chunk([]byte(z[name]), maxString) {
			fmt.Fprintf(&b, ` "%s"`, part)
		}
		b.WriteByte('\n')
	}
	line(rootName, rootTTL)
	for _, name := range slices.Sorted(maps.Keys(z)) {
		if name != rootName {
			line(name, entryTTL)
		}
	}
	return b.String()
}

// Names returns the texts by full DNS name, as used by the APIs of DNS providers.
func (z Zone) Names(domain string) map[string]string {
	all := make(map[string]string, len(z))
	for name, text := range z {
		if name == rootName {
			all[domain] = text
		} else {
			all[name+"."+domain] = text
		}
	}
	return all
}

// ParseZone returns the records of the only list in a zone file, or in the result of Names as JSON,
// and ignores all others. If the data does not name the domain, domain is empty. Zone.List verifies
// the records. Errors wrap ErrNoRoot, come from encoding/json, or name a line with unbalanced
// parentheses or at which the file is truncated.
func ParseZone(data []byte) (z Zone, domain string, err error) {
	names := make(map[string]string)
	if text := string(data); strings.HasPrefix(strings.TrimSpace(text), "{") {
		err = json.Unmarshal(data, &names)
	} else {
		names, err = parseFile(text)
	}
	if err == nil {
		z, domain, err = findList(names)
	}
	if err != nil {
		return nil, "", fmt.Errorf("dnsdisc: parse zone: %w", err)
	}
	return z, domain, nil
}

// findList returns the records of the only list and its domain.
func findList(names map[string]string) (z Zone, domain string, err error) {
	for name, text := range names {
		if !strings.HasPrefix(text, rootPrefix) || !isListText(text) {
			continue
		}
		if z != nil {
			return nil, "", fmt.Errorf("two roots, at %q and %q", domain, name)
		}
		z, domain = Zone{rootName: text}, strings.ToLower(strings.TrimSuffix(name, "."))
	}
	if z == nil {
		return nil, "", ErrNoRoot
	}
	if domain == rootName {
		domain = ""
	} else if err := CheckDomain(domain); err != nil {
		return nil, "", fmt.Errorf("root: %w", err)
	}
	for name, text := range names {
		label, below := strings.ToLower(strings.TrimSuffix(name, ".")), true
		if domain != "" {
			label, below = strings.CutSuffix(label, "."+domain)
		}
		if _, err := parseHash(strings.ToUpper(label)); err == nil && below && isListText(text) {
			z[strings.ToUpper(label)] = text
		}
	}
	return z, domain, nil
}

// isListText reports whether text may be a record of a list and needs no escapes in a zone file.
func isListText(text string) bool {
	needsEscape := func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }
	return strings.HasPrefix(text, "enr") && len(text) <= maxText && !strings.ContainsFunc(text, needsEscape)
}
