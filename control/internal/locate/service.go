package locate

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"kith/internal/safetext"
)

// serviceConfig is the configuration of the node that systemd runs: see deploy/systemd.
const serviceConfig = "/etc/kith/kith.json"

// serviceUnits are the places where the package, the archive and an administrator install the unit.
var serviceUnits = []string{
	"/usr/lib/systemd/system/kith.service", "/usr/local/lib/systemd/system/kith.service", "/etc/systemd/system/kith.service",
}

// isServiceConfig reports whether the file exists and is the configuration of an installed service. The path alone
// does not prove that, because the container image uses it too.
func isServiceConfig(path string) bool {
	return sameFile(path, serviceConfig) && slices.ContainsFunc(serviceUnits, func(unit string) bool {
		_, err := os.Stat(unit)
		return err == nil
	})
}

// StartCommand returns the command that starts the node of a configuration file. The node of the service must not be
// started by hand, because it would use another state file and occupy the service's port.
func StartCommand(config string) string {
	if isServiceConfig(config) {
		return "sudo systemctl enable --now kith"
	}
	return "kith up -c " + safetext.Quote(config)
}

// seesService reports whether commands use the service if the user has no node.
func seesService() bool { return !isSeparate() || hasOtherLogin() }

// hasOtherLogin reports whether XDG_RUNTIME_DIR is left over from the login of another user, as after su or sudo -E.
func hasOtherLogin() bool {
	dir := filepath.Clean(os.Getenv("XDG_RUNTIME_DIR"))
	return runtime.GOOS == "linux" && dir != loginDir() && filepath.Dir(dir) == filepath.Dir(loginDir())
}
