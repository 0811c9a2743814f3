//go:build nosecp256k1

package p2p

import (
	"errors"
	"fmt"
)

// identify rejects a PrivateKey: RLPx needs the curve that the build tag leaves out.
func (c *config) identify() error {
	if c.PrivateKey != nil {
		return fmt.Errorf("p2p: start: PrivateKey: built without RLPx (tag nosecp256k1): %w", errors.ErrUnsupported)
	}
	return nil
}

// setAttributes has nothing to do, because only a node with a PrivateKey has a record.
func (c *core) setAttributes() error { return nil }

// warnAboutHello has nothing to do without RLPx.
func (c *config) warnAboutHello() {}
