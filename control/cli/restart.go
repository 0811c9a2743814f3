package cli

import (
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/deadline"
)

// restartFlag belongs to kith sub and kith pub, which continue when their node has restarted.
type restartFlag struct {
	ResumeTimeout resumeTimeout `default:"10m" help:"How long to wait for a node that has stopped; 0 does not wait." placeholder:"DURATION"`
}

// resumes reports whether the command waits for its node after an error.
func (f restartFlag) resumes(err error) bool {
	return f.ResumeTimeout > 0 && exit.CodeOf(err) == exit.NoNode
}

// awaitRestart waits until the node has another start time, and returns that. A node that is stopping still answers.
func (f restartFlag) awaitRestart(a *app, client *admin.Client, started time.Time) (time.Time, error) {
	a.Note("kith: warning: the node has stopped; this command continues when it is back")
	limit := time.Duration(f.ResumeTimeout)
	for began := time.Now(); time.Since(began) < limit; {
		if s, err := client.Status(a.ctx); err == nil && !s.Started.Equal(started) {
			return s.Started, nil
		}
		if !deadline.Sleep(a.ctx, nodeRetry) {
			return started, a.ctx.Err()
		}
	}
	return started, exit.Errorf(exit.NoNode, "kith up -c FILE starts it again; --resume-timeout waits longer",
		"the node has stopped, and has not returned within %v", limit)
}
