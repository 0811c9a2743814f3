package cluster

import (
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"kith/cert"
	"kith/cluster/internal/config"
	"kith/cluster/internal/pki"
	"kith/gossip"
	"kith/topic"
)

// A Config is a valid configuration with its defaults filled in. [Config.Node] returns a Node with most of it, and
// [kith/control/daemon.Run] applies all of it. A zero field stands for a default only where its comment says so.
type Config struct {
	// CA, Cert and Key are paths, as written. All are empty if the node is in an open network only.
	CA, Cert, Key string
	// CAKey and CAPassphrase are paths. Without CAKey this node renews no certificates of other members.
	CAKey, CAPassphrase string
	// RenewExpired is the key renew_expired_days.
	RenewExpired time.Duration
	// Invitation is a token, and InvitationFile the path of a file with one; at most one of them is set.
	// InvitationName is the name to request. [Config.Join] uses them.
	Invitation, InvitationFile, InvitationName string
	// NoJoins is the opposite of the key accept_joins.
	NoJoins bool
	// CRL and StateFile are paths. Empty means no revocation list, and the default state file.
	CRL, StateFile string
	ListenAddr     string
	// Seeds are in the form of Node.Seeds. The first is seed_host, with its id if seed_host_name is
	// one.
	Seeds []string
	// LAN reports whether to find members on the same networks by multicast.
	LAN bool
	// SeedName is seed_host_name if that is a name in a certificate.
	SeedName  string
	Advertise []string
	// NAT is in the form of nat.Parse, whose result can be assigned to Node.NAT.
	NAT string
	// NoRelay is the opposite of the key relay.
	NoRelay     bool
	Version     [3]uint16
	Profile     Profile
	DialTimeout time.Duration
	// ResumeTimeout and MaxResumeTimeout are in the form of the fields of Node, so the latter is negative if the
	// key max_resume_timeout is 0.
	ResumeTimeout, MaxResumeTimeout time.Duration
	// Allow is in the form of Node.Allow.
	Allow map[uint16][]string
	// AllowTopics is in the form of Node.AllowTopics.
	AllowTopics map[string]topic.Access
	// Admin is the path of the local socket through which the command reaches the node. Empty means the
	// default.
	Admin string
	// Dash, DashTokenFile and DashHosts are for a dash.Server. Dash is empty if there is to be none.
	Dash, DashTokenFile string
	DashHosts           []string
	// Proxy is the address of the command's proxy, or empty, and ProxyUsers are the local users who may use it.
	Proxy      string
	ProxyUsers []string
	Serve      []Serve
	Forward    []Forward
	// Open is the section about an open network, or nil.
	Open *Open
	// Warnings are about settings that are probably not meant.
	Warnings []Problem

	parsed config.Config // also knows where each value came from
}

type (
	// Open is the section about an open network, which any node may join over RLPx. Its fields
	// correspond to the "open" keys in docs/CONFIG.md.
	Open = config.Open
	// A Serve is a port served by another program: its Port, Name, Mode and Command.
	Serve = config.Serve
	// A Forward is a local address that leads to a port of a member: its Listen, To and ResumeTimeout.
	Forward = config.Forward
	// A Layer is one source of a configuration: a file, the environment, flags. Data is a JSON object
	// with optional comments; Name appears in problems and may be empty.
	Layer = config.Layer
	// A Key describes one key of a configuration: its Name, Type, Unit, Default, bounds and purpose.
	Key = config.Key
	// A Problem is an error or a warning about a configuration: its Origin, Line, Key and Value, and
	// the violated Rule.
	Problem = config.Problem
	// A ConfigError has all Problems of a configuration, sorted by line, with missing keys last.
	ConfigError = config.ConfigError
)

// FromJSON reads a configuration, a JSON object with the keys that [Keys] lists. It opens none of
// the files named there. The error is a *ConfigError with all problems.
func FromJSON(data []byte) (*Config, error) { return FromLayers(Layer{Data: data}) }

// FromLayers reads a configuration from several layers. Later layers replace keys of earlier ones.
// The error is a *ConfigError with all problems.
func FromLayers(layers ...Layer) (*Config, error) {
	c, err := config.FromLayers(layers...)
	if err != nil {
		return nil, err
	}
	return copyFields(&Config{parsed: *c}, c), nil
}

// internal returns c as package config needs it, with the changes that the caller has made.
func (c *Config) internal() *config.Config { return copyFields(new(c.parsed), c) }

// copyFields converts between Config and config.Config, which have the same exported fields. With an alias, go doc
// would show none of them.
func copyFields[T any](to *T, from any) *T {
	for field, value := range reflect.ValueOf(from).Elem().Fields() {
		if field.IsExported() {
			same := reflect.ValueOf(to).Elem().FieldByName(field.Name)
			same.Set(value.Convert(same.Type()))
		}
	}
	return to
}

// Keys returns all keys: the 18 of P2PNat in its order, then others, last those of the section
// "open". The caller may modify the slice.
func Keys() []Key { return config.Keys() }

// Schema returns a JSON schema (draft 2020-12) of configurations.
func Schema() []byte { return config.Schema() }

// Text returns the JSON text of a key's value or default. It is empty for a missing required key
// and for an unknown key, and "(hidden)" for an invitation.
func (c *Config) Text(key string) string { return c.internal().Text(key) }

// Origin returns the source of a key's value: "line 4", the name of the layer and the line,
// "profile fast" or "default".
func (c *Config) Origin(key string) string { return c.internal().Origin(key) }

// InCluster reports whether the node is in a cluster. Otherwise it is in an open network only.
func (c *Config) InCluster() bool { return c.internal().InCluster() }

// CheckFiles opens the certificate files and reads the key of the open network. Unreadable files,
// and a file that one key reads and another overwrites, are reported as a *ConfigError. Only Start and
// CheckStart verify the certificates.
func (c *Config) CheckFiles() error { return c.internal().CheckFiles() }

// CAKeyErr returns why [Config.Node] leaves out CAKey, or nil. A configuration that kith init has written still
// starts, with a warning, after ca.key or its passphrase file has been moved away, the key has got a passphrase, or
// it is no longer that of the CA. In any other configuration these are errors of Start.
func (c *Config) CAKeyErr() error { return c.internal().CAKeyErr() }

// CheckStart returns the certificates with which a node of the cluster would start, or why it would not. It
// writes no file and opens no socket.
func (c *Config) CheckStart() (*cert.Snapshot, error) {
	n := c.Node()
	n.Logger = slog.New(slog.DiscardHandler)
	now, err := n.CertFiles().Load()
	if err == nil {
		_, err = pki.NewSigner(now, n.CAKey, n.CAPassphrase, n.Logger)
	}
	if err != nil {
		return nil, err
	}
	if size := len(now.Chain()); size > gossip.MaxChain {
		return nil, fmt.Errorf("config: cert_file: the certificates have %d bytes, at most %d are allowed", size, gossip.MaxChain)
	}
	self := gossip.Member{Addresses: c.Advertise}
	for _, s := range c.Serve {
		self.Ports = append(self.Ports, gossip.Port{Name: s.Name})
	}
	if err := self.CheckRoom(); err != nil {
		return nil, fmt.Errorf("config: serve: %w; shorten the names of the ports", err)
	}
	return now, nil
}
