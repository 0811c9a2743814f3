package daemon

import (
	"os"

	"kith/control/internal/exit"
	"kith/internal/fallback"
	"kith/internal/safetext"
)

// statePath returns the path of the state file, or "" if there is none.
func (d *Daemon) statePath() string {
	if d.Cluster == nil {
		return d.Config.StateFile
	}
	return d.Cluster.StatePath()
}

// dashTokenPath returns dash_token_file, unless that is missing and may not be created. The node only reads a token
// that exists, so it need not be writable in either place.
func (d *Daemon) dashTokenPath() string {
	const suffix = ".dash.token"
	path, state := d.Config.DashTokenFile, d.statePath()
	if path == "" || state == "" || !isMissing(path) {
		return path
	}
	if _, err := os.Stat(state + suffix); err == nil && fallback.IsDenied(fallback.Probe(path)) {
		return state + suffix
	}
	return fallback.Choose(path, state, suffix)
}

// reloadDashToken reads the token of a running dashboard again, and prints the result. Like the certificates, the
// token does not depend on the configuration file: a mistake in one must not keep the other from being withdrawn.
func (d *Daemon) reloadDashToken() (changed bool, err error) {
	path := d.dashTokenPath()
	if path == "" || d.dash == nil || d.dash.URL() == "" {
		return false, nil
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return false, nil // a pipe or a terminal supplies the token once, and a second read would block
	}
	token, err := readToken(path)
	if err == nil {
		changed, err = d.dash.ReplaceToken(token)
	}
	if err != nil {
		err = exit.Errorf(exit.Partly, "write a valid token into the file, and run kith reload again",
			"the dashboard keeps its previous token: %v", tokenError(path, err))
		d.warn("%s", safetext.Line(err.Error(), 4000))
	}
	if changed {
		d.note("the dashboard has a new token; kith dash shows the address with it")
	}
	return changed, err
}
