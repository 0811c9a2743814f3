//go:build unix

package cli

import (
	"regexp"
	"testing"

	"kith/internal/tier"
)

func TestProcessKeys_Restarts(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	tier.WithProcessKeys(t, TestTopics_PipesContinueAfterARestart, testRestartScripts)
}

const processKeyShell = `
export KITH_PROCESS_KEYS=use KITH_LOCAL_HOST=127.0.0.1:0
has() { until grep -qs "$2" $1; do sleep 0.1; done; }
# up LOG CONFIG starts a node, and sets pid and socket.
up() {
	kith up -c $2 -o json >$1.log 2>&1 & pid=$!
	has $1.log '"admin"'
	socket=$(grep -o '"admin": *"[^"]*' $1.log | sed 's/.*"//')
}
field() { kith --node $1 status -o json | sed -n "s/^  \"$2\": \"\(.*\)\",/\1/p"; }
`

func TestProcessKeys_CommandsFollowOnlyTheSuccessor(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for name, runtimeDir := range map[string]string{"socket": "$XDG_RUNTIME_DIR", "token file": "$XDG_RUNTIME_DIR/$(printf %090d 0)"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runExample(t, processKeyShell+`export XDG_RUNTIME_DIR=`+runtimeDir+`; mkdir -p shared other $XDG_RUNTIME_DIR
				{ kith init --name web; kith init --name db; (cd other; kith init --name web); } >/dev/null 2>&1
				up older web.json; others=$socket
				up first web.json; first=$pid
				kith --node $socket expose --files shared >expose.log 2>&1 &
				until kith --node $socket ports self | grep -q files; do sleep 0.1; done
				up newer web.json; others="$others $socket"
				kill -9 $first; wait $first 2>/dev/null || true
				has expose.log 'has stopped'
				up name db.json; others="$others $socket"
				cd other; up cluster web.json; cd ..; others="$others $socket"
				for turn in second third; do
					up $turn web.json
					until kith --node $socket ports self | grep -q files; do sleep 0.1; done
					for other in $others; do kith --node $other ports self | grep files && exit 1; done
					kill $pid; wait $pid
				done
				echo followed`, regexp.MustCompile(`followed\n$`), false)
		})
	}
}

func TestProcessKeys_SPIFFEMemberIsShown(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const id = `spiffe://example\.org/billing`
	runExample(t, processKeyShell+`kith init --name db >/dev/null 2>&1
		printf 'extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=URI:spiffe://example.org/billing\n' >extensions
		openssl req -newkey rsa:2048 -nodes -keyout svid.key -subj /O=SPIRE 2>/dev/null |
			openssl x509 -req -CA pki/ca.pem -CAkey pki/ca.key -set_serial 0xabc123 -extfile extensions -out svid.crt 2>/dev/null
		KITH_SERVE='[{"port": 80, "mode": "request", "command": ["cat"]}]' up db db.json; db=$socket
		echo '{"ca_cert_file": "pki/ca.pem", "cert_file": "svid.crt", "key_file": "svid.key"}' >svid.json
		KITH_SEED_HOST=$(field $db listening) up svid svid.json
		until kith --node $socket call db 80 hi >/dev/null 2>&1; do sleep 0.1; done
		grep 'certificate in use' svid.log
		kith --node $socket status | grep -E '^(serial|spiffe)'
		for list in members peers ports; do echo $list $(kith --node $db $list -o wide 2>/dev/null | grep -o 'spiffe[^ ]*'); done
		kith --node $db members -o json | grep spiffe
		kith --node $db log --member 'spiffe://example.org/*'
		kith --node $db log -o json
		listed() { kith --node $db $1 -o wide 2>/dev/null | awk "/spiffe/ { print \$$2 }"; }
		for member in $(listed members 1) $(listed peers 2); do kith --node $db ping -n 1 $member >/dev/null 2>&1 && echo answers; done`,
		regexp.MustCompile(`name=`+id+` serial=abc123 .*\nserial +abc123\nspiffe +`+id+`\nmembers `+id+`\npeers `+id+`\nports `+id+`\n`+
			` *"spiffe_id": "`+id+`",\n.*  `+id+`  80.*\n.*"event":"requests","spiffe_id":"`+id+`"(?s:.*)\nanswers\nanswers\n`), false)
}

func TestProcessKeys_RefusalNamesTheSPIFFEID(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const id = `"spiffe://example\.org/billing"`
	runExample(t, processKeyShell+`kith init --name db >/dev/null 2>&1
		printf 'extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=URI:spiffe://example.org/billing\n' >extensions
		openssl req -newkey ed25519 -nodes -keyout svid.key -subj /CN=web 2>/dev/null |
			openssl x509 -req -CA pki/ca.pem -CAkey pki/ca.key -set_serial 1 -extfile extensions -out svid.crt 2>/dev/null
		KITH_ALLOW='{"80": ["spiffe://example.org/admin"]}' KITH_SERVE='[{"port": 80, "mode": "request", "command": ["cat"]}]' up db db.json
		echo '{"ca_cert_file": "pki/ca.pem", "cert_file": "svid.crt", "key_file": "svid.key"}' >svid.json
		KITH_SEED_HOST=$(field $socket listening) up svid svid.json
		until kith --node $socket call db 80 hi 2>&1 | grep -A1 'not admit'; do sleep 0.1; done`,
		regexp.MustCompile(`does not admit "web" with the SPIFFE ID `+id+`\n.*must list `+id+`, the SPIFFE ID`), false)
}
