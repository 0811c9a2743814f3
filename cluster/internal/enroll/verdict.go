package enroll

import (
	"bytes"
	"fmt"
	"os"

	"kith/cluster/internal/invite"
	"kith/node"
)

// A Verdict is what a signer has said about a token and an identity that another token has admitted.
type Verdict string

// The last verdict is kept beside the state file, in one line with the id of the invitation, one of these words and the id
// of the node. It is no part of the state file, which a running node with the same identity may be writing.
const (
	Confirmed Verdict = "replaces"
	Denied    Verdict = "does-not-replace"
)

func (f Files) verdictPath() string { return f.State + ".invitation" }

func (v Verdict) line(token *invite.Token, self node.ID) []byte {
	return fmt.Appendf(nil, "%s %s %s\n", token.Key().ID(), v, self)
}

// Verdict returns the stored verdict, or "" if there is none about this token and identity.
func (f Files) Verdict(token *invite.Token, self node.ID) Verdict {
	const maxSize = 256
	if info, err := os.Stat(f.verdictPath()); err != nil || !info.Mode().IsRegular() || info.Size() > maxSize {
		return ""
	}
	stored, _ := os.ReadFile(f.verdictPath()) // without it, a signer is asked again
	for _, v := range []Verdict{Confirmed, Denied} {
		if bytes.Equal(stored, v.line(token, self)) {
			return v
		}
	}
	return ""
}

// RememberVerdict stores a verdict for the next start.
func (f Files) RememberVerdict(token *invite.Token, self node.ID, v Verdict) error {
	return write(f.verdictPath(), v.line(token, self))
}
