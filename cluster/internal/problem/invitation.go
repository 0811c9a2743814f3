package problem

import (
	"fmt"
	"time"

	"kith/cluster/internal/pki"
	"kith/internal/safetext"
	"kith/internal/timetext"
)

// endingInvitations returns a problem for each reusable invitation that expires soon, has expired or is lost.
func endingInvitations(ending []pki.Terms, now time.Time) (all []*Problem) {
	for i := range ending {
		t := &ending[i]
		if t.Lost {
			all = append(all, lostInvitation(t))
			continue
		}
		id, expires, why := t.ID().String()[:8], "expires", "After that, no machine can join with it, not even a member that restarts with an empty disk."
		if now.After(t.Expires) {
			expires, why = "expired", "Its members keep running, but cannot join again after a restart with an empty disk."
		}
		all = append(all, &Problem{
			Kind: Invitation, Subject: id, Title: fmt.Sprintf("the invitation %s for %s %s at %s", id, t.Name, expires, timetext.Date(t.Expires)),
			Why: why + " Extend it, or cancel it if it is no longer needed.",
			Do:  []Action{{Command: "kith invitations extend " + id + " --expires 90d"}, {Command: "kith invitations cancel " + id}},
		})
	}
	return all
}

func lostInvitation(t *pki.Terms) *Problem {
	id := t.ID().String()[:8]
	return &Problem{
		Kind: Invitation, Subject: id, Title: fmt.Sprintf("this signer does not know the invitation %s of the members %s", id, t.Name),
		Why: "They keep running, but no machine can join with their token, for example because the signer was restored from an older backup. " +
			"Start the signer that has made it, give the fleet a new token, or cancel it if it is no longer needed.",
		Do: []Action{{Command: "kith invite " + safetext.Quote(t.Name) + " --replace"}, {Command: "kith invitations cancel " + id}},
	}
}
