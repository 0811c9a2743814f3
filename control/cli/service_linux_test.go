package cli

import (
	"os/exec"
	"testing"

	"kith/internal/safetext"
	"kith/internal/tier"
)

// runOnEmptyMachine runs a script as root, with an empty /etc and /run and no network but loopback. In the script,
// "says TEXT COMMAND…" fails unless the output of the command has the text.
func runOnEmptyMachine(t *testing.T, script string) {
	t.Helper()
	if exec.Command("unshare", "-nm", "ip", "link").Run() != nil {
		t.Skip("SKIP namespaces: no tool")
	}
	const prepare = `ip link set lo up
		mount -t tmpfs empty /run
		mount -t tmpfs empty /etc
		unset HTTPS_PROXY https_proxy HTTP_PROXY http_proxy
		says() { local out; out=$("${@:2}" 2>&1) || true; echo "$out"; [[ $out == *"$1"* ]]; }
		trap 'echo "failed: $BASH_COMMAND"' ERR
		`
	out, err := runShell(t, "exec unshare -nm bash -ec "+safetext.Quote(watchJobs+prepare+script), func([]byte) bool { return false })
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}

func TestService_CommandsLeadToIt(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	runOnEmptyMachine(t, `
		export XDG_RUNTIME_DIR=/run/user/1501 # as after su or sudo -E
		mkdir -p /etc/kith /etc/systemd/system $XDG_RUNTIME_DIR
		touch /etc/systemd/system/kith.service
		says 'kith up -c FILE' kith status
		says 'with sudo' kith certs revoke b
		kith init --name a
		XDG_RUNTIME_DIR=/run/service kith up --admin /run/kith/node.sock &
		until kith --node /run/kith/node.sock health; do sleep 0.1; done
		kith health
		install -d -o 1501 -m 700 $XDG_RUNTIME_DIR/kith # that user has run a node too
		kith health
		XDG_RUNTIME_DIR=/run/separate says 'no running node' kith health
		says 'Next: kith up -c kith.json' kith join --no-up "$(kith invite b)"
		cd /etc/kith
		says 'Next: sudo systemctl enable --now kith' kith join --no-up "$(kith invite c)"
		kith leave
		wait $!
		says 'belongs to another user' kith status
		rmdir $XDG_RUNTIME_DIR/kith
		says 'systemctl status kith' kith status
		rm -r kith.json pki
		says 'Next: sudo systemctl enable --now kith' kith init --name d --out kith.json
	`)
}

// Neither sudo nor systemd passes the variable with the proxy on.
func TestService_NamesMissingProxyVariable(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	runOnEmptyMachine(t, `
		kith init --name a
		kith up &
		until kith health; do sleep 0.1; done
		kith invite b | kith join --no-up --http-proxy env
		token=$(kith invite c)
		kith leave
		wait $!
		kith up -c kith.json &
		until says 'cannot join' kith status; do sleep 0.1; done
		says 'HTTPS_PROXY is not set' kith status
		says 'HTTPS_PROXY is not set' kith doctor
		kith join --no-up --dir c --out c.json --http-proxy env "$token" 2>log &
		until grep 'HTTPS_PROXY is not set' log; do sleep 0.1; done
		! grep 'kith: error' log # the hint comes before the command gives up
	`)
}
