package config

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"kith/cert"
	"kith/internal/secret"
)

// CAKeyErr implements cluster.Config.CAKeyErr.
func (c *Config) CAKeyErr() error {
	if !c.hasKeyOfInit() {
		return nil
	}
	key, err := os.ReadFile(c.CAKey)
	switch {
	case err != nil:
		return fmt.Errorf("ca_key_file: %w", err)
	case c.CAPassphrase == "" && bytes.Contains(key, []byte("ENCRYPTED")):
		return fmt.Errorf("ca_key_file: %s has a passphrase, and ca_passphrase_file is not set", c.CAKey)
	case c.CAPassphrase == "":
		return c.checkCAKey(key)
	}
	if _, err := os.Stat(c.CAPassphrase); err != nil {
		return fmt.Errorf("ca_passphrase_file: %s: %w", secret.Path(c.CAPassphrase), err.(*fs.PathError).Err)
	}
	return nil
}

// checkCAKey reports a key that was overwritten, or left behind when the other files were replaced by those of
// another CA. The certificate file counts, because it has the intermediates.
func (c *Config) checkCAKey(key []byte) error {
	cas, errCA := os.ReadFile(c.CA)
	own, errOwn := os.ReadFile(c.Cert)
	if errCA != nil || errOwn != nil { // Start reports that
		return nil
	}
	if _, err := cert.ParseCA(slices.Concat(cas, []byte("\n"), own), key); err != nil {
		return fmt.Errorf("ca_key_file: %s: %s", c.CAKey, cert.Describe(err))
	}
	return nil
}

// hasKeyOfInit reports whether the keys of a signer are as kith init writes them: in one layer, with
// renew_expired_days, and for the file ca.key beside the CA, unless another layer has moved that. A user who sets them
// expects an error if they do not work.
func (c *Config) hasKeyOfInit() bool {
	key, hasKey := c.find("ca_key_file")
	days, hasDays := c.find("renew_expired_days")
	passphrase, hasPassphrase := c.find("ca_passphrase_file")
	ca, _ := c.find("ca_cert_file")
	return hasKey && hasDays && key.origin == days.origin && (!hasPassphrase || passphrase.origin == key.origin) &&
		filepath.Base(c.CAKey) == "ca.key" && (ca.origin != key.origin || filepath.Dir(c.CAKey) == filepath.Dir(c.CA))
}
