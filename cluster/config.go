package cluster

import (
	"fmt"
	"log/slog"

	"kith/cert"
	"kith/cluster/internal/config"
	"kith/cluster/internal/pki"
)

// A Config is a valid configuration with its defaults filled in. [Config.Node] returns a Node with
// the fields CA, Cert, Key, CAKey, CAPassphrase, CRL, StateFile, ListenAddr, Advertise, NoRelay,
// Seeds, SeedName, Profile, Version, DialTimeout and Allow. The others are for programs such as the command
// kith: Admin, Dash, DashTokenFile, DashHosts, LAN, NAT, Serve, Open and Warnings. [config.Config]
// describes each field: go doc kith/cluster/internal/config.Config.
type Config config.Config

type (
	// Open is the section about an open network, which any node may join over RLPx. Its fields
	// correspond to the "open" keys in docs/CONFIG.md.
	Open = config.Open
	// A Serve is a port served by another program: its Port, Name, Mode and Command.
	Serve = config.Serve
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
	return (*Config)(c), err
}

// Keys returns all keys: the 18 of P2PNat in its order, then others, last those of the section
// "open". The caller may modify the slice.
func Keys() []Key { return config.Keys() }

// Schema returns a JSON schema (draft 2020-12) of configurations.
func Schema() []byte { return config.Schema() }

// Text returns the JSON text of a key's value or default. It is empty for a missing required key
// and for an unknown key.
func (c *Config) Text(key string) string { return (*config.Config)(c).Text(key) }

// Origin returns the source of a key's value: "line 4", the name of the layer and the line,
// "profile fast" or "default".
func (c *Config) Origin(key string) string { return (*config.Config)(c).Origin(key) }

// InCluster reports whether the node is in a cluster. Otherwise it is in an open network only.
func (c *Config) InCluster() bool { return (*config.Config)(c).InCluster() }

// CheckFiles opens the certificate files and reads the key of the open network. Unreadable files,
// and a file that one key reads and another overwrites, are reported as a *ConfigError. Only Start and
// CheckStart verify the certificates.
func (c *Config) CheckFiles() error { return (*config.Config)(c).CheckFiles() }

// The gossip limits a member's certificates to maxChain bytes. maxAnnounced is the room in its record for ports
// and addresses, after 1 KiB for the key, the signature and the addresses that the node finds itself.
const maxChain, maxAnnounced = 8 << 10, 15 << 10

// CheckStart returns the certificates with which a node of the cluster would start, or why it would not. It
// writes no file and opens no socket.
func (c *Config) CheckStart() (*cert.Snapshot, error) {
	n := c.Node()
	n.Logger = slog.New(slog.DiscardHandler)
	now, err := n.CertFiles().Load()
	if err == nil {
		_, err = pki.NewSigner(now, c.CAKey, c.CAPassphrase, n.Logger)
	}
	if err != nil {
		return nil, err
	}
	if size := len(now.Chain()); size > maxChain {
		return nil, fmt.Errorf("config: cert_file: the certificates have %d bytes, at most %d are allowed", size, maxChain)
	}
	size := 0
	for _, s := range c.Serve {
		size += 5 + len(s.Name)
	}
	for _, a := range c.Advertise {
		size += 3 + len(a)
	}
	if size > maxAnnounced {
		return nil, fmt.Errorf("config: serve: the ports need %d bytes, but a member can announce %d; shorten their names", size, maxAnnounced)
	}
	return now, nil
}
