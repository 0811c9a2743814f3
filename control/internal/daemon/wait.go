package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/exit"
	"kith/control/internal/ownfiles"
	"kith/internal/deadline"
	"kith/internal/parts"
)

// lookInterval is how often the daemon checks whether what it waits for has happened. A timer for the exact time
// would not notice that the clock has been set.
const lookInterval = time.Second

// AwaitClock waits while a certificate is not valid yet, as on a machine that boots before its clock is set.
// It calls waiting once, with the reason, if it has to wait. Other problems, such as a mistyped path, are left
// to Start. The error is that of ctx.
func AwaitClock(ctx context.Context, conf *cluster.Config, waiting func(why error)) error {
	why := notYetValid(conf)
	if why != nil {
		waiting(why)
	}
	for ; why != nil; why = notYetValid(conf) {
		if !deadline.Sleep(ctx, lookInterval) {
			return ctx.Err()
		}
	}
	return nil
}

func notYetValid(conf *cluster.Config) error {
	if !conf.InCluster() || conf.CheckFiles() != nil {
		return nil
	}
	files := ownfiles.Certs(conf.Node())
	files.Logger = discard
	_, err := files.Load()
	if failed, ok := errors.AsType[*cert.LoadError](err); ok {
		for _, p := range failed.Problems {
			if cert.ReasonOf(p) == cert.NotYetValid {
				return p
			}
		}
	}
	return nil
}

// clockRetry is the pause between joins while the clock of this machine is not set. That of the member may be the wrong one.
const clockRetry = time.Minute

func blamesClock(err error) bool {
	e, refused := errors.AsType[*cluster.InvitationError](err)
	return refused && e.Reason == cluster.RefusedClock
}

// ErrNewKey means that the node must be started again, because its id cannot change while it runs.
var ErrNewKey error = exit.Errorf(exit.Failed, "start the node again, or let a service manager do that; in a cluster without a signer, process_keys avoids the restart",
	"the certificate files have a new key, and the old certificate expires soon or is no longer valid")

// Wait returns when the node should stop, because ctx was cancelled, a command has asked it to leave or it was
// closed. The only errors are ErrNewKey and cluster.ErrIdentityLost.
func (d *Daemon) Wait(ctx context.Context) error { return d.wait(ctx, false) }

// pollInterval is how often a running node compares its configuration file, and checks its local socket.
func (d *Daemon) pollInterval() time.Duration {
	if d.Cluster != nil && d.Cluster.IsLight() {
		return deadline.RestInterval
	}
	return lookInterval
}

// wait is Wait for a caller that may be able to start the node again.
func (d *Daemon) wait(ctx context.Context, restarts bool) error {
	needsNewKey := func(p cluster.NodeProblem) bool {
		return p.Kind == cluster.ProblemNewKey && (restarts || p.Subject != parts.NewCAs)
	}
	var closed <-chan struct{}
	var look <-chan time.Time
	if d.Cluster != nil {
		closed, look = d.Cluster.Done(), time.After(lookInterval)
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.Backend.Leaving():
			return nil
		case <-closed:
			return IdentityError(d.Cluster.Err())
		case <-look:
			look = time.After(deadline.UntilMultiple(d.pollInterval()))
			d.CompareConfig()
			// Live is much cheaper than Problems.
			if !d.Cluster.Live() && slices.ContainsFunc(d.Cluster.Problems(), needsNewKey) {
				return ErrNewKey
			}
		}
	}
}
