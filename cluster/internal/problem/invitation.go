package problem

import (
	"fmt"
	"time"

	"kith/cluster/internal/pki"
	"kith/internal/timetext"
)

// endingInvitations returns a problem for each reusable invitation that expires soon or has expired.
func endingInvitations(ending []pki.Terms, now time.Time) (all []*Problem) {
	for i := range ending {
		t := &ending[i]
		id, expires, why := t.ID().String()[:8], "expires", "After that, no machine can join with it, not even a member that restarts with an empty disk."
		if now.After(t.Expires) {
			expires, why = "expired", "Its members keep running, but cannot join again after a restart with an empty disk."
		}
		all = append(all, &Problem{
			Kind: Invitation, Title: fmt.Sprintf("the invitation %s for %s %s at %s", id, t.Name, expires, timetext.Date(t.Expires)),
			Why: why + " Extend it, or cancel it if it is no longer needed.",
			Do:  []Action{{Command: "kith invitations extend " + id + " --expires 90d"}, {Command: "kith invitations cancel " + id}},
		})
	}
	return all
}
