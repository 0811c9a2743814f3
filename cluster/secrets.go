package cluster

import (
	"fmt"
	"io/fs"

	"kith/cert"
	"kith/internal/secret"
)

// checkSecrets rejects the contents of files in the fields for their paths, before an error or a log can
// quote them. cert.Files does the same for CA, Cert, Key and CRL.
func (n *Node) checkSecrets() error {
	var problem *cert.FileError
	switch {
	case secret.IsKey(n.CAKey):
		problem = &cert.FileError{File: "CAKey", Err: secret.ErrKey}
	case secret.HasKey(n.StateFile):
		problem = &cert.FileError{File: "StateFile", Err: secret.ErrKey}
	case secret.HasKey(n.AccessLog):
		problem = &cert.FileError{File: "AccessLog", Err: secret.ErrKey}
	case n.CAPassphrase != "" && secret.Path(n.CAPassphrase) == secret.Hidden:
		problem = &cert.FileError{File: "CAPassphrase", Err: fmt.Errorf("%w; %s", fs.ErrNotExist, secret.NotPassphrase)}
	default:
		return nil
	}
	return fmt.Errorf("cluster: start: %w", &cert.LoadError{Problems: []*cert.FileError{problem}})
}
