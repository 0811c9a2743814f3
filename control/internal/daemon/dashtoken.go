package daemon

import (
	"kith/control/internal/exit"
	"kith/internal/safetext"
)

// reloadDashToken reads the token of a running dashboard again, and prints the result. Like the certificates, the
// token does not depend on the configuration file: a mistake in one must not keep the other from being withdrawn.
func (d *Daemon) reloadDashToken() (changed bool, err error) {
	path := d.Config.DashTokenFile
	if path == "" || d.dash == nil || d.dash.URL() == "" {
		return false, nil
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
