package problem

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kith/cert"
	"kith/cluster/internal/pki"
	"kith/gossip"
	"kith/internal/safetext"
	"kith/node"
)

// Revocations says why revocations may not be in effect everywhere. It is zero if all is well.
type Revocations struct {
	pki.Report
	// Living returns a member of the Report, or nil if it has failed or left.
	Living func(node.Ref) *gossip.Member
	// FileErr is the result of cert.Files.ListErr, and SignerErr that of pki.Issued.Err.
	FileErr, SignerErr error
}

// mergeTime is how long members may differ before that is a problem: a signer merges lists within two
// seconds, and they reach all members in about one more.
const mergeTime = 5 * time.Second

// revocations reports the lists that are not in effect, and the members that cannot enforce them.
func (t *Tracker) revocations(v *View) (all []*Problem) {
	r := &v.Revocations
	if e, ok := errors.AsType[*cert.FileError](r.FileErr); ok {
		verify := fmt.Sprintf("kith certs verify --ca %s --crl %s %s", safetext.Quote(v.CA), safetext.Quote(e.File), safetext.Quote(v.Cert))
		all = t.warn(all, v, Revocation, "the revocation list "+safetext.Line(e.File, maxText)+" is not in effect", sentence(e.Err.Error())+
			" Replace the file. If an intermediate of other members has signed the list, append its certificate.", Action{Command: verify})
	}
	for _, ca := range r.TooLong {
		all = t.warn(all, v, Revocation, "a revocation list of "+safetext.Line(ca, maxName)+" is too long to be sent",
			"It has more than 16 MiB, so it is in effect only on the members that have it as a file. Copy it to all of them.")
	}
	for _, ca := range r.Forgotten {
		all = t.warn(all, v, Revocation, "old revocations of "+safetext.Line(ca, maxName)+" were forgotten",
			"The CA has dropped them from its lists, and a node keeps only 16 MiB of earlier lists. A certificate that members have renewed may be accepted again.")
	}
	if r.Unsaved != nil {
		all = t.warn(all, v, Revocation, "revocations are not kept for the next start", sentence(r.Unsaved.Error())+
			" After a restart the node accepts revoked members until it has received the lists again. Set state_file to a path that can be written.")
	}
	if r.Unread != nil {
		all = t.warn(all, v, Revocation, "revocations of the last run may be missing", sentence(r.Unread.Error())+
			" Other members send the lists that they have. If there are none, copy the CA's list to this node. Then delete the file.")
	}
	if r.SignerErr != nil {
		all = t.warn(all, v, Revocation, "this signer may be unable to revoke some members", sentence(r.SignerErr.Error()))
	}
	return append(all, t.gaps(v)...)
}

// gapTexts has the title and the explanation for each reason of a pki.Gap. Any other reason is that of an
// invalid message.
var gapTexts = map[error][2]string{
	pki.ErrNoExchange: {"%s may accept revoked members", "Such a member receives no revocation lists, because it runs an earlier version " +
		"or has a custom protocol called kith-crl. Upgrade it; until then copy each list to its crl_file."},
	pki.ErrOneList: {"%s cannot enforce all revocations", "Such a member runs an earlier version, which uses only one list of each CA " +
		"and rejects many lists of other programs. Upgrade it."},
	pki.ErrUnknownCA: {"a revocation list of %s is not in effect here", "It is signed by a CA that this node does not trust. " +
		"Give all members the same CA certificates."},
}

func gapText(err error) [2]string {
	for reason, text := range gapTexts {
		if errors.Is(err, reason) {
			return text
		}
	}
	return [2]string{"the revocation lists of %s are ignored", "Such a member has sent an invalid one: " + sentence(err.Error())}
}

// gaps reports the members with the same reason together. Guests are left out.
func (t *Tracker) gaps(v *View) (all []*Problem) {
	r, groups := &v.Revocations, make(map[[2]string][]*gossip.Member)
	since := func(text [2]string, ref node.Ref) time.Time { return t.since(fmt.Sprint(text[0], ref), v.Now) }
	for _, gap := range append(slices.Clip(r.Unenforced), r.Rejected...) {
		m, text := r.Living(gap.Member), gapText(gap.Err)
		listed := func(other *gossip.Member) bool { return other.ID == m.ID }
		if m != nil && !m.Guest && v.Now.Sub(since(text, gap.Member)) >= mergeTime && !slices.ContainsFunc(groups[text], listed) {
			groups[text] = append(groups[text], m)
		}
	}
	for text, members := range groups {
		slices.SortStableFunc(members, func(a, b *gossip.Member) int { return strings.Compare(nameOf(a), nameOf(b)) })
		p := &Problem{Kind: Revocation, Since: v.Now, Title: fmt.Sprintf(text[0], names(members)), Why: text[1], Members: refs(members)}
		for _, ref := range p.Members {
			if at := since(text, ref); at.Before(p.Since) {
				p.Since = at
			}
		}
		all = append(all, p)
	}
	return all
}
