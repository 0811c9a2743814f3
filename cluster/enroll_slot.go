package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"kith/cluster/internal/enroll"
	"kith/cluster/internal/filelock"
)

// ErrIdentityInUse means that a running node has the key, and that the invitation does not name that member.
// [Joiner.Prepare] has the rules.
var ErrIdentityInUse = errors.New("a running node uses this identity, and the invitation does not name that member")

// A slot says which of the identities in a directory Prepare has chosen; see package enroll. A node without an
// invitation has the zero slot, and uses the configured files.
type slot struct {
	number     int
	configured enroll.Files // at the time of Prepare, because a program may set StateFile afterwards
	exclusive  bool         // the node must not replace a running one
	// reservation keeps other processes away between Prepare and Start. It may be nil.
	reservation *filelock.Reservation
	// seeds are for the state file, in case the file of the invitation is deleted.
	seeds []string
}

func (s *slot) isAdditional() bool { return s.number > enroll.FirstSlot }

func (s *slot) files() enroll.Files { return s.configured.Slot(s.number) }

// ownPath returns the path of a file that processes cannot share. It begins with the configured path, so that exposed
// directories withhold it, and keeps the extension, which determines the kind of a local socket.
func (s *slot) ownPath(path string) string {
	if path == "" || !s.isAdditional() {
		return path
	}
	return fmt.Sprintf("%s.%d%s", path, s.number, filepath.Ext(path))
}

func inUseError(operation string, files enroll.Files) error {
	return fmt.Errorf("cluster: %s: %s: %w", operation, files.Key, ErrIdentityInUse)
}

// lockIdentity marks the identity of a starting node as in use.
func (n *Node) lockIdentity(c *core) (enroll.Lock, error) {
	defer n.slot.reservation.Cancel()
	files := n.identityFiles()
	files.Files = cmp.Or(c.files, files.Files) // Credentials or Transport may name other files than the fields
	if !n.slot.exclusive {
		return files.ShareLock(), nil
	}
	lock, ok := files.TryLock()
	if !ok {
		return nil, inUseError("start", files)
	}
	return lock, nil
}

// prepareSlot is Prepare with an invitation.
func (j *Joiner) prepareSlot(ctx context.Context, n *Node) (*Admission, error) {
	lock, isFree, err := j.chooseSlot(n)
	if err != nil {
		return nil, err
	}
	a, err := j.prepareChosenSlot(ctx, n, isFree)
	if err != nil {
		lock.Close()
		return nil, err
	}
	n.slot.reservation = filelock.Reserve(lock)
	return a, nil
}

// chooseSlot sets n.slot, and locks it if it is free. An explicit join is about the files that the person has
// named, so it never adds an identity.
func (j *Joiner) chooseSlot(n *Node) (lock enroll.Lock, isFree bool, err error) {
	token, err := j.check(n)
	if err != nil {
		return nil, false, err
	}
	s := &n.slot
	*s = slot{number: enroll.FirstSlot, configured: n.configuredFiles(), exclusive: true}
	if number, ok := s.configured.NamedSlot(token, j.Name); ok {
		s.number = number
		s.exclusive = false
	} else if token.Reusable && !j.Explicit {
		s.number, lock = s.configured.LockFreeSlot(token, j.Name)
		return lock, true, nil
	}
	lock, isFree = s.files().TryLock()
	return lock, isFree, nil
}

// prepareChosenSlot gets a valid certificate for n.slot. isFree is false if a running node has that identity.
func (j *Joiner) prepareChosenSlot(ctx context.Context, n *Node, isFree bool) (*Admission, error) {
	job, err := j.examine(n)
	if err != nil {
		return nil, err
	}
	onlyRepairs := j.Explicit && !job.renamed
	if !isFree && n.slot.exclusive && !onlyRepairs {
		return nil, inUseError("join", job.files)
	}
	if err := job.checkOtherSlots(ctx, false); err != nil {
		return nil, err
	}
	a, err := job.run(ctx)
	if err != nil {
		return nil, err
	}
	if a.Issued && (!a.Reusable || a.Name == j.Name) { // now the invitation names the member
		n.slot.exclusive = false
	}
	if n.slot.isAdditional() {
		job.log().Info("this process has an additional identity in its directory", "name", a.Name, "key", job.files.Key)
	}
	if j.Explicit {
		return a, job.clearRevokedSlots(ctx)
	}
	return a, nil
}

// otherSlot examines another identity in the directory. It returns nil if there is none, or if its files are
// damaged, which the process that chooses it reports.
func (j *joinJob) otherSlot(number int) *joinJob {
	if number == j.node.slot.number {
		return nil
	}
	other, err := j.examineFiles(j.node, j.node.slot.configured.Slot(number))
	if err != nil || other.own.Stored == enroll.None {
		return nil
	}
	return other
}

// checkOtherSlots fails if another identity in the directory is revoked, because a revoked machine would otherwise
// return as a second process. Unless askAll is set, it considers only the revocations that the machine knows of.
func (j *joinJob) checkOtherSlots(ctx context.Context, askAll bool) error {
	if j.Explicit {
		return nil
	}
	for _, number := range j.node.slot.configured.Slots() {
		other := j.otherSlot(number)
		if other == nil || (!askAll && other.own.Stored != enroll.Revoked) {
			continue
		}
		if err := other.learn(ctx, askAll && other.own.Token != enroll.Foreign); err != nil {
			return err
		}
		if other.own.Stored == enroll.Revoked {
			refusal := refuseRevoked(other.own.Name)
			refusal.Text += ", and is in the same directory: " + other.files.Cert
			return invitationError(refusal, j.token, nil)
		}
	}
	return nil
}

// learn asks the cluster about the identity, and changes no file.
func (j *joinJob) learn(ctx context.Context, needsAnswer bool) error {
	_, answer := j.ask(ctx, needsAnswer)
	switch {
	case answer != nil && !answer.Temporary:
		j.own.Learn(answer.Reason)
	case answer != nil && needsAnswer:
		return j.failure(ctx, answer)
	}
	return nil
}

// clearRevokedSlots sets the revoked additional identities aside, so that automatic joins work again.
func (j *joinJob) clearRevokedSlots(ctx context.Context) error {
	for _, number := range j.node.slot.configured.Slots()[1:] {
		other := j.otherSlot(number)
		if other == nil {
			continue
		}
		if err := other.learn(ctx, false); err != nil {
			return err
		}
		if other.own.Stored != enroll.Revoked {
			continue
		}
		if err := other.files.Discard(); err != nil {
			return fmt.Errorf("cluster: join: set the revoked identity of %s aside: %w", other.own.Name, err)
		}
	}
	return nil
}
