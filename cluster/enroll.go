package cluster

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"kith/cert"
	"kith/cluster/internal/enroll"
	"kith/cluster/internal/invite"
	"kith/cluster/internal/statefile"
	"kith/internal/joinrules"
	"kith/mtls"
	"kith/node"
)

// Join returns a node of the cluster that has made an invitation, with its seeds set and a free port on all
// addresses as ListenAddr. Change its fields as needed, and call Start.
//
// The first call creates node.key in dir, and writes the certificates that it receives to node.crt and ca.pem.
// Later calls find them there, so a program can call Join at each start. [Joiner.Prepare] has the rules.
// Join tries again after temporary failures until ctx is cancelled. Rejections are an [*InvitationError].
func Join(ctx context.Context, token, dir string) (*Node, error) {
	if _, err := parseInvitation(token); err != nil { // for a Joiner, an empty one means none
		return nil, err
	}
	n := &Node{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "node.crt"), Key: filepath.Join(dir, "node.key"), ListenAddr: ":0"}
	admission, err := (&Joiner{Invitation: token}).Prepare(ctx, n)
	if err != nil {
		return nil, err
	}
	n.Seeds = admission.Seeds
	n.Invitations()
	return n, nil
}

// A Joiner obtains a certificate for a node that has none, or only an expired one. Use it instead of [Join] for
// other paths, a requested name, or reports of progress.
type Joiner struct {
	// Invitation is a text with the token. Letter case, spaces, line breaks and quotes do not matter. If it is
	// empty, the Joiner only asks to extend an expired certificate.
	Invitation string
	// Name is the name to request, which the invitation must allow. Empty means that the invitation decides.
	Name string
	// Retrying is called with each temporary failure that lasts for a second and differs from the last one.
	// If it is nil, they are logged to the Logger of the node.
	Retrying func(*InvitationError)
	// Network makes the connections. Nil means the network of the operating system.
	Network mtls.Network
}

// An Admission is the identity with which a node can start.
type Admission struct {
	Name string
	ID   node.ID
	// Issued reports whether the certificate is new. Otherwise the node had a valid one.
	Issued bool
	// Reusable reports whether the invitation admits more than one machine.
	Reusable bool
	// Seeds are the addresses in the invitation, followed by any that the signer has sent. Add them to Node.Seeds.
	Seeds []string
}

// Prepare makes sure that the files CA, Cert and Key of a node that has not started have a valid certificate. It
// does not modify n. What it does depends on the certificate that it finds:
//
//   - none: it creates a key, unless there is one, and uses the invitation
//   - a valid one of the invitation's CA: nothing
//   - one of another CA: it fails with RefusedOtherCA
//   - an expired one from the same reusable invitation: it replaces the identity by a new one
//   - any other expired one: it asks the cluster to extend it, see [Invitations]
//
// A certificate with other problems is a *cert.LoadError. After a crash, the same call completes the join
// with the same identity. Prepare tries again after temporary failures until ctx is cancelled.
//
// Without an invitation, the result is nil, nil unless the certificate has expired. If that did not come from an
// invitation, Prepare waits neither for seeds nor for signers, because the cluster may not extend certificates.
func (j *Joiner) Prepare(ctx context.Context, n *Node) (*Admission, error) {
	job := &joinJob{Joiner: j, node: n, files: enroll.Files{Files: n.CertFiles(), State: n.statePath()}}
	if j.Invitation == "" {
		if own, _ := job.files.Identity(); own != nil && own.Expired != nil { // Start reports other problems
			return job.extend(ctx, own)
		}
		return nil, nil
	}
	if err := job.check(); err != nil {
		return nil, err
	}
	own, err := job.files.Identity()
	switch {
	case err != nil:
		return nil, fmt.Errorf("cluster: join: %w", err)
	case own == nil:
		return job.join(ctx, false)
	case !slices.ContainsFunc(own.Issuers(), job.token.Names):
		return nil, job.otherCA(n.Cert)
	case own.Expired == nil:
		return job.admission(own.Snapshot, nil), nil
	}
	if id, _ := joinrules.InvitationOf(own.Leaf); job.token.Reusable && id == job.token.Key().ID() {
		return job.join(ctx, true)
	}
	return job.extend(ctx, own)
}

// A joinJob is one call of Prepare.
type joinJob struct {
	*Joiner
	node  *Node
	files enroll.Files
	token *invite.Token // nil without an invitation
}

// ParseToken finds the token of an invitation in a text, such as a pasted command, and reports whether several
// machines can use it. It ignores letter case and the line breaks and quotes that mail and chat programs add, as
// [Join] does. It does not contact the cluster. The error is an [*InvitationError], and never contains the text.
func ParseToken(text string) (token string, reusable bool, err error) {
	t, err := parseInvitation(text)
	if err != nil {
		return "", false, err
	}
	return t.Encode(), t.Reusable, nil
}

func parseInvitation(text string) (*invite.Token, error) {
	token, err := invite.ParseToken(text)
	if err != nil {
		return nil, &InvitationError{Reason: RefusedMalformed, Err: err}
	}
	return token, nil
}

// check sets the token.
func (j *joinJob) check() (err error) {
	if j.token, err = parseInvitation(j.Invitation); err != nil {
		return err
	}
	if n := j.node; n.CA == "" || n.Cert == "" || n.Key == "" {
		return errors.New("cluster: join: CA, Cert and Key must be the paths of the files to write")
	}
	if j.Name != "" && !joinrules.ValidName(j.Name) {
		const rule = "the requested name must be 1 to 63 lower-case letters, digits and inner hyphens, and not self, ca or service"
		return invitationError(invite.Refuse(invite.BadName, "", rule), j.token, nil)
	}
	return j.node.checkSecrets()
}

func (j *joinJob) otherCA(file string) error {
	return invitationError(invite.Refuse(enroll.OtherCA, "", "%s belongs to another cluster than the invitation", file), j.token, nil)
}

// join uses the invitation.
func (j *joinJob) join(ctx context.Context, replace bool) (*Admission, error) {
	known, err := j.files.CAs()
	if known != nil && !slices.ContainsFunc(known, j.token.Names) {
		return nil, j.otherCA(j.node.CA)
	}
	var key ed25519.PrivateKey
	if err == nil {
		key, err = j.files.NewKey(replace)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: join: %w", err)
	}
	c := &enroll.Client{Request: j.token.Request(key, j.Name), Self: node.ID(key.Public().(ed25519.PublicKey)), Anchor: j.token.Trust, Signer: j.token.Signer}
	j.complete(c)
	grant, refusal := c.Ask(ctx)
	if refusal != nil {
		return nil, invitationError(refusal, j.token, interruption(ctx, refusal))
	}
	return j.result(grant, j.files.Install(grant, known))
}

// extend asks for a later expiry of an expired certificate.
func (j *joinJob) extend(ctx context.Context, own *enroll.Identity) (*Admission, error) {
	c, err := enroll.ReturnClient(own.Snapshot)
	if j.complete(c); err != nil || len(c.Hosts) == 0 {
		return nil, errors.Join(own.Expired, err)
	}
	if _, invited := joinrules.InvitationOf(own.Leaf); !invited && j.token == nil {
		c.Retry = func(r *invite.Refusal) bool { return r.Reason == invite.Busy || r.Reason == invite.Failed }
	}
	grant, refusal := c.Ask(ctx)
	if refusal != nil {
		refusal.Name = cmp.Or(refusal.Name, own.Name)
		e := invitationError(refusal, j.token, interruption(ctx, refusal))
		e.Err = fmt.Errorf("%w; it was not extended: %w", own.Expired, e.Err)
		return nil, e
	}
	return j.result(grant, j.files.Extend(grant))
}

func interruption(ctx context.Context, r *invite.Refusal) error {
	if r.Temporary {
		return ctx.Err()
	}
	return nil
}

// complete sets the fields of a client that do not depend on the kind of request.
func (j *joinJob) complete(c *enroll.Client) {
	if j.token != nil {
		c.Hosts = slices.Clone(j.token.Addresses)
	}
	seeds, _ := parseSeeds(j.node.Seeds) // Start reports an invalid one
	c.Network, c.Hosts = j.Network, slices.Concat(c.Hosts, seeds.hosts, knownHosts(j.files.State))
	c.Retry = func(*invite.Refusal) bool { return true }
	c.Report = func(r *invite.Refusal) {
		if j.Retrying != nil {
			j.Retrying(invitationError(r, j.token, nil))
			return
		}
		cmp.Or(j.node.Logger, slog.Default()).Warn("no certificate yet; trying again", "err", r)
	}
}

// knownHosts returns the addresses of the members in a state file. Start reports a damaged one.
func knownHosts(stateFile string) (all []string) {
	if info, err := os.Stat(stateFile); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	data, _ := os.ReadFile(stateFile)
	state, _ := statefile.Parse(data)
	for _, peer := range state.Peers {
		all = append(all, peer.Hosts...)
	}
	return all
}

// result loads the new files as Start will.
func (j *joinJob) result(grant *invite.Grant, written error) (*Admission, error) {
	now, err := j.files.Load()
	if err = cmp.Or(written, err); err != nil {
		return nil, fmt.Errorf("cluster: join: %w", err)
	}
	return j.admission(now, grant), nil
}

func (j *joinJob) admission(own *cert.Snapshot, grant *invite.Grant) *Admission {
	a := &Admission{Name: own.Name, ID: own.ID, Issued: grant != nil}
	if j.token == nil {
		return a
	}
	a.Reusable, a.Seeds = j.token.Reusable, slices.Clone(j.token.Addresses)
	if grant != nil {
		a.Seeds = append(a.Seeds, slices.DeleteFunc(grant.Seeds, func(s string) bool { return slices.Contains(a.Seeds, s) })...)
	}
	return a
}
