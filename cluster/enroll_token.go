package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"kith/cluster/internal/enroll"
	"kith/cluster/internal/invite"
	"kith/gossip"
	"kith/internal/deadline"
	"kith/internal/joinrules"
	"kith/internal/retry"
)

// A node runs only with an identity that its token has admitted or replaces. Otherwise it would have another name and
// other rights than the token grants. A token shows neither its name nor what it replaces, so a signer has to say.

// checkToken returns an error if the join has kept an identity that its token does not replace. An automatic start goes
// ahead without an answer, so that it does not depend on a signer; watchToken then asks again.
func (j *joinJob) checkToken(ctx context.Context, a *Admission) error {
	if j.own.Snapshot == nil || a.ID != j.own.ID {
		return nil // the identity is new
	}
	denial, unanswered := j.judgeToken(ctx)
	switch {
	case denial != nil:
		return denial
	case unanswered == nil:
		return nil
	case j.Explicit || ctx.Err() != nil:
		return invitationError(unanswered, j.token, interruption(ctx, unanswered))
	case j.files.Verdict(j.token, j.own.ID) == enroll.Denied:
		return j.otherIdentity("a signer has said at an earlier start that the invitation does not replace it")
	}
	j.log().Warn("no signer has confirmed that the invitation replaces this identity; the node asks again, and stops if it does not",
		"name", j.own.Name, "err", unanswered)
	return nil
}

// judgeToken returns why the token does not replace the identity, or why that is unknown, or neither.
func (j *joinJob) judgeToken(ctx context.Context) (denial *InvitationError, unanswered *invite.Refusal) {
	earlier, _ := joinrules.InvitationOf(j.own.Leaf)
	switch {
	case earlier == j.token.Key().ID():
		return nil, nil
	case j.token.Reusable && !joinrules.InFleet(j.own.Leaf):
		return j.otherIdentity(""), nil // a fleet token replaces only other fleet tokens
	case j.Explicit && (!j.token.Reusable || j.own.Token != enroll.Usable):
		return j.otherIdentity(""), nil // run has offered the token as a replacement already, if it can be one
	case !j.Explicit && j.files.Verdict(j.token, j.own.ID) == enroll.Confirmed:
		return nil, nil // a denial is not final, because it is not signed
	case j.own.Token != enroll.Usable:
		return nil, invite.Refuse(invite.Unknown, "", "the invitation is of a CA that the cluster no longer has")
	}
	answer := j.askAboutToken(ctx, earlier)
	if answer.Reason != invite.BadName {
		return nil, answer // also if no signer knows the token, as after the loss of its files
	}
	verdict := enroll.Confirmed
	if why := j.objection(answer); why != "" {
		verdict = enroll.Denied
		denial = j.otherIdentity(why)
	}
	if err := j.files.RememberVerdict(j.token, j.own.ID, verdict); err != nil {
		j.log().Warn("cannot note whether the invitation replaces this identity; the next start asks again", "err", err)
	}
	return denial, nil
}

// askAboutToken sends a request that no signer grants, and returns the answer.
func (j *joinJob) askAboutToken(ctx context.Context, earlier invite.ID) *invite.Refusal {
	c := &enroll.Client{Request: j.token.SuccessorRequest(earlier, !j.Explicit), Anchor: j.files.Anchor(j.token), Signer: j.token.Signer}
	j.onlySeeds = !j.Explicit // any other member, even a guest, could stop the node by inventing a denial
	j.complete(c)
	c.Doubts = func(r *invite.Refusal) bool {
		return !j.Explicit && (r.Reason != invite.BadName || j.objection(r) != "")
	}
	c.Retry = retryBriefly()
	if !j.Explicit {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		c.Retry = isBusy
		c.Report = func(*invite.Refusal) {}
	}
	if _, answer := c.Ask(ctx); answer != nil {
		return answer
	}
	return invite.Refuse(invite.Invalid, "", "the signer has answered a question with a certificate")
}

// objection returns why an answer of askAboutToken is a denial, or "".
func (j *joinJob) objection(answer *invite.Refusal) string {
	prefix, isFleet := strings.CutSuffix(answer.Name, "*")
	switch {
	case !isFleet && strings.EqualFold(answer.Name, j.own.Name):
		return "" // a replacement, or the token that one has replaced
	case !isFleet, !strings.HasPrefix(j.own.Name, prefix):
		return "the invitation is for " + answer.Name
	case !j.Explicit && j.own.NextCA != nil:
		return "" // invitations end with their CA, so a token of the next one cannot be their successor
	case answer.IsNoReplacement():
		return fmt.Sprintf("the invitation is for %s, but does not replace the one that has admitted this machine, "+
			"as one from kith invite '%[1]s' --replace does", answer.Name)
	}
	return ""
}

// otherIdentity returns the error for an identity that the token does not replace. why may be empty.
func (j *joinJob) otherIdentity(why string) *InvitationError {
	text := fmt.Sprintf("the invitation was not used, because %s has the identity of %s already", j.files.Cert, j.own.Name)
	if why != "" {
		text += "; " + why
	}
	return invitationError(invite.Refuse(enroll.OtherIdentity, "", "%s", text), j.token, nil)
}

// watchToken asks until a signer has said whether the token replaces the identity, and stops the node if it does not.
func (w *identityWatch) watchToken() {
	backoff := retry.Backoff{First: lookInterval, Max: time.Hour} // a device may pay for each question
	for deadline.Sleep(w.ctx, backoff.Next()) {
		job := w.inquiry()
		if job == nil {
			return
		}
		denial, unanswered := job.judgeToken(w.ctx)
		switch {
		case denial != nil:
			w.stopFor("the invitation does not replace this identity, so the node stops", lostBy(denial))
			return
		case unanswered == nil:
			return
		}
		for !w.seesSigner() && w.pace.Sleep(w.ctx) {
			backoff.Reset()
		}
	}
}

func (c *core) seesSigner() bool {
	return slices.ContainsFunc(c.gossip.Members(), func(m gossip.Member) bool { return m.Renewer && m.State == gossip.Alive })
}
