package dnsdisc

import (
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"kith/crypto"
	"kith/node"
)

// The records of a list (EIP-1459, "DNS Record Structure"):
//
//	enrtree-root:v1 e=HASH l=HASH seq=NUMBER sig=SIGNATURE    the root, at the domain itself
//	enrtree-branch:HASH,HASH,…                                a branch; this and the following are at HASH.domain
//	enrtree://KEY@DOMAIN                                      a link to another list; only in the subtree l
//	enr:…                                                     a node; only in the subtree e
//
// HASH is the beginning of the Keccak-256 hash of the text to which it refers.
const (
	urlPrefix    = "enrtree://"
	rootPrefix   = "enrtree-root:"
	rootVersion  = "v1"
	branchPrefix = "enrtree-branch:"
	recordPrefix = "enr:"

	// maxText limits the length of received texts. According to the specification, each should fit
	// into a DNS message of 512 bytes together with its name.
	maxText = 2048
	// maxDomain leaves space for the longest hash in a DNS name of at most 253 characters.
	maxDomain = 200
	// Received hashes may have minHash to maxHash bytes. Ours have hashSize.
	minHash, maxHash = 12, 32
	hashSize         = 16
)

// ErrBadURL is wrapped by all errors about invalid URLs.
var ErrBadURL = errors.New("not the URL of a node list")

// A URL identifies a list by its domain and the key that signs it. Its text is
// enrtree://KEY@DOMAIN, with the compressed key in base32. URLs can be compared with ==.
type URL struct {
	// Key is the public key of the list.
	Key crypto.PublicKey
	// Domain is the DNS name of the root in lower case, without a final dot.
	Domain string
}

// ParseURL parses the text of String. The domain may contain upper-case letters.
func ParseURL(text string) (URL, error) {
	fail := func(reason string) (URL, error) {
		return URL{}, fmt.Errorf("dnsdisc: parse %.80q: %s: %w", text, reason, ErrBadURL)
	}
	rest, ok := strings.CutPrefix(text, urlPrefix)
	if !ok {
		return fail("it must start with " + urlPrefix)
	}
	keyText, domain, ok := strings.Cut(rest, "@")
	if !ok {
		return fail("it must be " + urlPrefix + "KEY@DOMAIN")
	}
	compressed, err := decode32(keyText)
	if err != nil || len(compressed) != 33 {
		return fail("the key must have 53 letters and digits of base32")
	}
	key, err := crypto.ParsePublicKey(compressed)
	if err != nil {
		return fail(err.Error())
	}
	if err := CheckDomain(domain); err != nil {
		return fail(err.Error())
	}
	return URL{*key, strings.ToLower(domain)}, nil
}

// CheckDomain returns an error if domain cannot be the domain of a list.
func CheckDomain(domain string) error {
	if len(domain) > maxDomain {
		return fmt.Errorf("the domain has %d characters, at most %d are allowed", len(domain), maxDomain)
	}
	for label := range strings.SplitSeq(domain, ".") {
		if label == "" || len(label) > 63 || strings.Trim(strings.ToLower(label), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return fmt.Errorf("%q is not a domain name", domain)
		}
	}
	return nil
}

// String returns the text for ParseURL.
func (u URL) String() string {
	key := u.Key.Compressed()
	return urlPrefix + encode32(key[:]) + "@" + u.Domain
}

// MarshalText returns the text of String.
func (u URL) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// UnmarshalText parses text like ParseURL.
func (u *URL) UnmarshalText(text []byte) (err error) {
	*u, err = ParseURL(string(text))
	return err
}

// ErrBadEntry is wrapped by all errors about invalid records of a list.
var ErrBadEntry = errors.New("invalid entry of a node list")

// A hash is the beginning of the Keccak-256 hash of a text, in binary form.
type hash string

func hashOf(text string) hash {
	sum := crypto.Keccak256([]byte(text))
	return hash(sum[:hashSize])
}

func parseHash(label string) (hash, error) {
	b, err := decode32(label)
	if err != nil || len(b) < minHash || len(b) > maxHash {
		return "", fmt.Errorf("%.60q is not a hash", label)
	}
	return hash(b), nil
}

// label returns the first part of the DNS name of the text with this hash.
func (h hash) label() string { return encode32([]byte(h)) }

// prefix is for uses where a collision does no harm.
func (h hash) prefix() uint64 { return binary.BigEndian.Uint64([]byte(h[:8])) }

// parse parses the text to which h refers, and checks that it has this hash.
func (h hash) parse(text string) (entry, error) {
	sum := crypto.Keccak256([]byte(text))
	if string(h) != string(sum[:len(h)]) {
		return entry{}, fmt.Errorf("entry %s: %.80q has another hash: %w", h.label(), text, ErrBadEntry)
	}
	return parseEntry(text)
}

// A root is the signed record of a list.
type root struct {
	nodes, links hash // the roots of the two subtrees
	seq          uint64
	sig          []byte // 65 bytes; nil if the root is not signed
}

// parseRoot does not verify the signature, which may be missing.
func parseRoot(text string) (root, error) {
	fail := func(reason string) (root, error) {
		return root{}, fmt.Errorf("root %.200q: %s: %w", text, reason, ErrBadEntry)
	}
	words := strings.Split(text, " ")
	if words[0] != rootPrefix+rootVersion {
		return fail("it must start with " + rootPrefix + rootVersion)
	}
	if len(words) != 4 && len(words) != 5 {
		return fail("it must have e, l, seq and sig")
	}
	var r root
	var err error
	if r.nodes, err = parseHash(value(words[1], "e=")); err != nil {
		return fail("e: " + err.Error())
	}
	if r.links, err = parseHash(value(words[2], "l=")); err != nil {
		return fail("l: " + err.Error())
	}
	if r.seq, err = strconv.ParseUint(value(words[3], "seq="), 10, 64); err != nil || words[3] != "seq="+strconv.FormatUint(r.seq, 10) {
		return fail("seq must be a number")
	}
	if len(words) == 4 {
		return r, nil
	}
	r.sig, err = base64.RawURLEncoding.Strict().DecodeString(value(words[4], "sig="))
	if err != nil || len(r.sig) != 65 || r.String() != text {
		return fail("sig must be 65 bytes in base64")
	}
	return r, nil
}

func value(word, key string) string {
	rest, ok := strings.CutPrefix(word, key)
	if !ok {
		return ""
	}
	return rest
}

func (r root) String() string {
	if r.sig == nil {
		return r.unsigned()
	}
	return r.unsigned() + " sig=" + base64.RawURLEncoding.EncodeToString(r.sig)
}

// unsigned returns the signed part of the text.
func (r root) unsigned() string {
	return fmt.Sprintf("%s%s e=%s l=%s seq=%d", rootPrefix, rootVersion, r.nodes.label(), r.links.label(), r.seq)
}

func (r root) digest() [32]byte { return crypto.Keccak256([]byte(r.unsigned())) }

func (r root) signedBy(key *crypto.PublicKey) bool {
	return len(r.sig) == 65 && key.Verify(r.digest(), r.sig[:64])
}

// An entry is a record below the root: a node, a link, or otherwise a branch.
type entry struct {
	node     *node.Node
	link     URL
	children []hash
}

func parseEntry(text string) (e entry, err error) {
	switch {
	case strings.HasPrefix(text, branchPrefix):
		e.children, err = parseChildren(text[len(branchPrefix):])
	case strings.HasPrefix(text, urlPrefix):
		e.link, err = ParseURL(text)
	case strings.HasPrefix(text, recordPrefix):
		e.node, err = parseNode(text)
	default:
		err = errors.New("neither a branch, a link nor a node")
	}
	if err != nil {
		return entry{}, fmt.Errorf("entry %.80q: %v: %w", text, err, ErrBadEntry)
	}
	return e, nil
}

// parseNode accepts only the canonical text of a record, as EIP-1459 demands. node.Parse also accepts
// quotes, padding and line breaks, but other clients could not read such a list.
func parseNode(text string) (*node.Node, error) {
	n, err := node.Parse(text)
	if err == nil && n.Record.String() != text {
		return nil, errors.New("the record must be URL-safe base64, without padding or other characters")
	}
	return n, err
}

// parseChildren parses hashes separated by commas. An empty text has none.
func parseChildren(text string) ([]hash, error) {
	if text == "" {
		return nil, nil
	}
	var all []hash
	for label := range strings.SplitSeq(text, ",") {
		h, err := parseHash(label)
		if err != nil {
			return nil, err
		}
		all = append(all, h)
	}
	return all, nil
}

// checkPlace returns an error for a node in the subtree of links, or a link in the subtree of
// nodes; links is true for the former subtree.
func (e entry) checkPlace(links bool) error {
	switch {
	case links && e.node != nil:
		return fmt.Errorf("a node among the links: %w", ErrBadEntry)
	case !links && e.link != URL{}:
		return fmt.Errorf("a link among the nodes: %w", ErrBadEntry)
	}
	return nil
}

var base32Text = base32.StdEncoding.WithPadding(base32.NoPadding)

func encode32(b []byte) string { return base32Text.EncodeToString(b) }

// decode32 rejects texts that encode32 would not write, so that each value has only one text.
func decode32(text string) ([]byte, error) {
	b, err := base32Text.DecodeString(text)
	if err == nil && encode32(b) != text {
		err = errors.New("not canonical")
	}
	return b, err
}
