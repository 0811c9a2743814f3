// Package config reads the configuration of a node: JSON objects from layers such as a file, the
// environment and flags.
//
// [FromLayers] does everything, in the order of the files: parse.go splits the text into keys and
// values and continues after a syntax error; read.go merges the layers, fills in the defaults and
// checks the rules between keys; keys.go is the table of all keys. The documentation, the schema
// and the suggestions for misspelt keys are made from that table. CONTRIBUTING.md says how to add a key.
//
// value.go converts JSON values, problem.go has the errors and warnings, schema.go writes the JSON
// schema, and secrets.go keeps secrets out of problems. Keys with rules of their own have a file each:
// access.go, addresses.go, cakey.go, forward.go, invitation.go, proxy.go, resume.go and topics.go.
package config

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kith/crypto"
	"kith/internal/secret"
	"kith/node"
	"kith/port"
	"kith/topic"
)

// A Profile can be converted to a cluster.Profile, which describes the fields.
type Profile struct {
	Heartbeat, Initial, MaxInterval time.Duration
	Window                          int
	Phi                             float64
	Grace, Collect, Sync            time.Duration
	Seeds, Others                   int
}

// Open is the section about an open network, which any node may join over RLPx. The command runs it
// with a p2p.Server; a cluster.Node ignores it.
type Open struct {
	// KeyFile is the path of the node's key. A missing file is to be created. Empty means a new key at
	// each start.
	KeyFile string
	// ListenAddr is empty if the node only dials.
	ListenAddr string
	// Name is sent to peers.
	Name     string
	MaxPeers int
	// StaticNodes are always kept connected. BootNodes are asked for other nodes, and dialled while
	// there are few peers. TrustedNodes may connect even when there are MaxPeers.
	StaticNodes, BootNodes, TrustedNodes []*node.Node
	// Discover lists ways to find nodes: "v4", "v5", "lan" or enrtree://KEY@DOMAIN.
	Discover []string
	// NodesFile keeps good nodes for the next start, unless it is empty.
	NodesFile string
	// NAT is in the form of nat.Parse.
	NAT string
	// NetRestrict are the only networks to dial and to accept connections from. Empty means all.
	NetRestrict []netip.Prefix
	// Protocols names sub-protocols of the command.
	Protocols []string
	Serve     []Serve
	// AllowTopics is in the form of topic.Hub.Allow.
	AllowTopics map[string]topic.Access
}

// A Serve is a port served by a program that reads each message from its standard input and writes
// the reply, or one of mode stream that is connected with a TCP service or a directory. Only the command
// kith serves them.
type Serve struct {
	Port    uint16
	Name    string
	Mode    port.Mode
	Command []string
	// Address is that of a TCP service, or unix:PATH. Files is a directory, whose files members may also change
	// if Write is set. Only one of Command, Address and Files is set.
	Address, Files string
	Write          bool
}

// find returns what was set for a key. A null does not count.
func (c *Config) find(key string) (field, bool) {
	for _, f := range c.fields {
		if f.key == key && !value(f.raw).null() {
			return f, true
		}
	}
	return field{}, false
}

// Text implements cluster.Config.Text.
func (c *Config) Text(key string) string {
	if key == "invitation" && c.has(key) {
		return `"` + secret.Hidden + `"`
	}
	if at := strings.LastIndex(c.HTTPProxy, "@"); key == "http_proxy" && at >= 0 {
		return fmt.Sprintf("%q", "http://"+secret.Hidden+c.HTTPProxy[at:])
	}
	if f, ok := c.find(key); ok {
		return string(f.raw)
	}
	k := lookup(key)
	switch {
	case k == nil || k.Open && c.Open == nil:
		return ""
	case key == "profile":
		return fmt.Sprintf("%q", c.profile)
	}
	return k.defaultIn(c.profile)
}

// Origin implements cluster.Config.Origin.
func (c *Config) Origin(key string) string {
	f, ok := c.find(key)
	switch k := lookup(key); {
	case ok && f.origin == InvitedOrigin:
		return f.origin
	case ok && f.origin == "":
		return fmt.Sprintf("line %d", f.line)
	case ok:
		return fmt.Sprintf("%s line %d", f.origin, f.line)
	case k != nil && k.Fast != "" && c.profile == "fast":
		return "profile fast"
	}
	return "default"
}

// InCluster reports whether the node is in a cluster. Only a configuration with the section "open"
// may have no certificates.
func (c *Config) InCluster() bool { return c.CA != "" }

// CheckFiles implements cluster.Config.CheckFiles.
func (c *Config) CheckFiles() error {
	failed := new(ConfigError)
	reject := func(key, rule string, err error) {
		if pe, ok := errors.AsType[*fs.PathError](err); ok {
			err = pe.Err // the path is in the problem already
		}
		f, _ := c.find(key)
		if rule += err.Error(); key == "ca_passphrase_file" && f.isSecret() {
			rule += "; " + secret.NotPassphrase
		}
		failed.Problems = append(failed.Problems, Problem{f.origin, f.line, key, f.shown(), rule})
	}
	read := []keyPath{{"ca_cert_file", c.CA}, {"cert_file", c.Cert}, {"key_file", c.Key}, {"ca_key_file", c.CAKey}, {"ca_passphrase_file", c.CAPassphrase}, {"crl_file", c.CRL}}
	// A node moves a state file with other content aside, so a shared file would be lost.
	written := []keyPath{{"state_file", c.StateFile}, {"admin", c.Admin}, {"access_log", c.AccessLog}}
	if c.Open != nil {
		written = append(written, keyPath{"open.key_file", c.Open.KeyFile}, keyPath{"open.nodes_file", c.Open.NodesFile})
	}
	taken := append(slices.Clone(read), keyPath{"dash_token_file", c.DashTokenFile})
	for _, f := range written {
		if i := slices.IndexFunc(taken, f.sameFile); i >= 0 {
			reject(f.key, "must not be the file of ", errors.New(taken[i].key))
		}
		taken = append(taken, f)
	}
	noSigner := c.CAKeyErr() != nil
	for _, f := range read {
		if f.path == "" || noSigner && (f.key == "ca_key_file" || f.key == "ca_passphrase_file") {
			continue
		}
		if file, err := os.Open(f.path); err != nil {
			if strings.HasPrefix(f.path, "~") {
				err = errors.New("write the whole path, because only a shell replaces ~")
			}
			reject(f.key, "cannot be opened: ", err)
		} else {
			file.Close()
		}
	}
	if c.Open != nil && c.Open.KeyFile != "" {
		if _, err := crypto.LoadKey(c.Open.KeyFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
			reject("open.key_file", "cannot be read: ", err)
		}
	}
	if len(failed.Problems) > 0 {
		return failed
	}
	return nil
}

// A keyPath is a key and the file that it names, if any.
type keyPath struct{ key, path string }

func (a keyPath) sameFile(b keyPath) bool {
	x, errX := os.Stat(a.path)
	y, errY := os.Stat(b.path)
	if errX == nil && errY == nil {
		return os.SameFile(x, y) && x.Mode().IsRegular()
	}
	return a.path != "" && filepath.Clean(a.path) == filepath.Clean(b.path)
}
