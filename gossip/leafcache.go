package gossip

import (
	"bytes"
	"crypto/x509"
	"sync/atomic"

	"kith/cert"
	"kith/node"
)

// A leafCache has the certificates that were parsed last. Each connection to a member by name needs one, and
// parsing it would be 3 % of the CPU time of a short forwarded connection.
type leafCache [16]atomic.Pointer[x509.Certificate]

// parse returns the first certificate of a member's verified chain, or nil if there is none.
func (c *leafCache) parse(id node.ID, der []byte) *x509.Certificate {
	slot := &c[int(id[0])%len(c)]
	leaf := slot.Load()
	if leaf == nil || !bytes.HasPrefix(der, leaf.Raw) {
		chain, _, err := cert.ParseChain(der)
		if err != nil {
			return nil
		}
		leaf = chain[0]
		slot.Store(leaf)
	}
	own := *leaf // the caller may set its fields
	return &own
}
