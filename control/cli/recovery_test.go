//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"kith/internal/tier"
)

// recoveryShell has the functions of the transcripts below. runExample replaces the ports by free ones.
const recoveryShell = `
address_pub=127.0.0.1:1 address_pub2=127.0.0.1:2
scp() { cp -p "$(sed -E "s,^([a-z0-9]+):,$top/\1/," <<<"$1")" "$(sed -E "s,^([a-z0-9]+):,$top/\1/," <<<"$2")"; }
ssh() { mkdir -p "$top/$1" && (cd "$top/$1" && sh -c "${*:2}"); }
await() { until "${@:2}" 2>&1 | grep -E "$1"; do sleep 0.3; done; }
reaches() { until kith ping "$1" -n 1; do sleep 0.3; done; }
stop() { local pid; pid=$(cat .pid); kith leave; wait "$pid"; }
`

const (
	withLaptop = `
pub$ kith init --name pub && kith up -c pub.json &
pub$ kith invite laptop
laptop$ kith join kith1_… &
`
	startWorker = "worker$ KITH_INVITATION=kith1_… kith up &\n"
	withWorker  = "pub$ kith invite 'worker-*' --ephemeral\n" + startWorker
	redeploy    = "worker$ stop; rm -r pki\n" + startWorker
)

func TestDocs_Recovery(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for name, transcript := range map[string]string{
		"second signer": example(t, "docs/RECOVERY.md#add-a-second-signer-and-seed") + `
pub2$ await 'replaced by' kith invitations
pub$ stop
` + redeploy + "worker$ reaches pub2",

		"restore": example(t, "docs/RECOVERY.md#make-a-backup") + "pub$ kith invite 'worker-*' --replace\n" + redeploy + `
pub$ kith invitations cancel $(kith invitations | awk '/replaced by/ {print $1}')
laptop$ await state.crl ls pki
pub$ stop; rm -r pki pub.json
` + example(t, "docs/RECOVERY.md#restore-a-backup") + `
pub$ await cancelled kith invitations
pub$ await 'does not know the invitation' kith status
` + example(t, "docs/RECOVERY.md#restore-a-backup:2") + redeploy + `
pub$ if kith status | grep invitation; then false; fi`,

		"no backup": "pub$ stop; rm -r pki pub.json\nworker$ stop\n" + example(t, "docs/RECOVERY.md#without-a-backup") +
			"laptop$ reaches pub\n" + startWorker + "worker$ reaches laptop",

		// Without its state file the signer dials no member, as if all were behind routers.
		"move": `
laptop$ stop
worker$ stop
pub$ stop; rm pki/pub.key.state; address_pub=127.0.0.1:3
pub$ kith up -c pub.json &
` + example(t, "docs/RECOVERY.md#move-the-signer-to-a-new-address") + startWorker + "worker$ reaches laptop",

		// Nothing can be created below a link that leads nowhere.
		"read-only disk": `
worker$ stop; rm -r pki; ln -s missing pki; cp ../token .
worker$ kith up --set invitation_file=token --set state_file=var/state &
worker$ reaches laptop; stop; rm token
worker$ kith up --set invitation_file=token --set state_file=var/state &
worker$ reaches laptop`,

		// These are the steps of "Replace the CA of a fleet".
		"new CA": `
pub$ kith certs ca --dir new && cat new/ca.pem >>pki/ca.pem && scp pki/ca.pem laptop:pki/
pub$ await 2 sh -c 'kith status | grep -c ^trusts'
` + redeploy + `
pub$ kith certs renew pub laptop --dir new --from pki && cat new/issued.pem >>pki/issued.pem
pub$ cp new/pub.crt new/ca.key pki/ && scp new/laptop.crt laptop:pki/node.crt
pub$ await 'no invitations' kith invitations
worker$ reaches laptop
pub$ kith invite 'worker-*' --ephemeral
` + redeploy + `
pub$ cp new/ca.* pki/ && scp new/ca.pem laptop:pki/
pub$ await 1 sh -c 'kith status | grep -c ^trusts'
worker$ reaches laptop
pub$ kith invite 'worker-*' --replace
` + redeploy + "worker$ reaches laptop; cmp pki/ca.pem ../pub/new/ca.pem",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script := recoveryShell + onMachines(withAddresses(withLaptop+withWorker+transcript)) + "echo recovered"
			runExample(t, script, regexp.MustCompile(`(?m)^recovered$`), false)
		})
	}
}

// withAddresses lets the seeds of a transcript listen where their host names point, and notes each process for stop.
func withAddresses(transcript string) string {
	transcript = strings.NewReplacer(
		"pub.example.com:24080", "127.0.0.1:1", "pub2.example.com:24080", "127.0.0.1:2", "new.example.com:24080", "127.0.0.1:3",
	).Replace(transcript)
	return regexp.MustCompile(`(?m)^(\w+)\$ .*&$`).ReplaceAllString(transcript,
		"${1}$$ KITH_LOCAL_HOST=$${address_${1}:-127.0.0.1:0}\n${0}\n${1}$$ echo $$! >.pid")
}
