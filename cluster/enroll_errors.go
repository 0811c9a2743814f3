package cluster

import (
	"errors"

	"kith/cluster/internal/enroll"
	"kith/cluster/internal/invite"
	"kith/internal/operr"
)

// An InvitationError reports why a machine has received no certificate for its invitation, or for its expired
// certificate. It never contains the token.
type InvitationError struct {
	Reason InvitationReason
	// Temporary means that the same attempt may succeed later.
	Temporary bool
	// Name is the invited name, such as "laptop" or "worker-*", and Signer the member that has made the
	// invitation. Each is empty if it is not known.
	Name, Signer string
	// Err says what has happened. It wraps the error of the context if that has stopped the attempts, and the
	// *cert.LoadError of an expired certificate.
	Err error
}

func (e *InvitationError) Error() string { return "cluster: join: " + e.Err.Error() }
func (e *InvitationError) Unwrap() error { return e.Err }

// An InvitationReason is a stable name for the cause of an InvitationError. Members of later versions may send
// others than those below.
type InvitationReason string

// The final reasons.
const (
	RefusedMalformed     = InvitationReason(enroll.Malformed)     // the token is not set, incomplete or mistyped
	RefusedAmbiguous     = InvitationReason(enroll.Ambiguous)     // the text has different tokens outside comments
	RefusedExpired       = InvitationReason(invite.Expired)       // the invitation has expired
	RefusedCancelled     = InvitationReason(invite.Cancelled)     // the invitation was cancelled
	RefusedUsed          = InvitationReason(invite.Used)          // another key has used the invitation
	RefusedUnknown       = InvitationReason(invite.Unknown)       // no signer knows the invitation, not even its creator
	RefusedNameTaken     = InvitationReason(invite.NameTaken)     // another key has the name
	RefusedBadName       = InvitationReason(invite.BadName)       // the requested name is invalid, or the invitation does not allow it
	RefusedRevoked       = InvitationReason(invite.Revoked)       // the certificate of this machine is revoked
	RefusedNotRenewed    = InvitationReason(invite.NotRenewed)    // no signer extends the expired certificate
	RefusedOtherCA       = InvitationReason(enroll.OtherCA)       // the files of this machine belong to another cluster
	RefusedOtherIdentity = InvitationReason(enroll.OtherIdentity) // this machine has an identity that the token has not admitted and does not replace
	RefusedOtherCluster  = InvitationReason(enroll.OtherCluster)  // the node at the address belongs to another cluster
	RefusedNotAccepted   = InvitationReason(enroll.NotAccepted)   // the member at the address does not accept joins
	RefusedTooOld        = InvitationReason(enroll.TooOld)        // its version has no invitations
	RefusedInvalid       = InvitationReason(invite.Invalid)       // the request or the reply was changed on the way
	RefusedClock         = InvitationReason(invite.Clock)         // the clocks of this machine and the cluster differ
)

// The temporary reasons.
const (
	RefusedUnreachable = InvitationReason(enroll.Unreachable) // no member answers
	RefusedNoSigner    = InvitationReason(invite.NoSigner)    // no signer that could decide is running
	RefusedBusy        = InvitationReason(invite.Busy)        // the member or the signer has reached a limit
	RefusedFailed      = InvitationReason(invite.Failed)      // the signer has failed, for example to write a file
)

// invitationError converts a rejection. The token and the cause may be nil.
func invitationError(r *invite.Refusal, token *invite.Token, cause error) *InvitationError {
	if r.IsNoReplacement() && cause == nil {
		cause = invite.ErrNoReplacement
	}
	if r.Cause != nil {
		cause = errors.Join(cause, r.Cause)
	}
	e := &InvitationError{Reason: InvitationReason(r.Reason), Temporary: r.Temporary, Name: r.Name, Err: operr.New(r.Text, cause)}
	if token != nil {
		e.Signer = token.Signer
	}
	return e
}
