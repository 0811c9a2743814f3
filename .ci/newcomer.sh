#!/usr/bin/env bash
# newcomer.sh COMMAND… runs the README's test command with only what a new user is sure to have: Go, its modules,
# and 127.0.0.1 and ::1, but neither root, a network nor another program. UDP buffers are small, the umask is 077,
# and $TMPDIR is long, has a space and is behind a link.
# The script also fails if the command leaves a file in the home directory or in the checkout.
set -euo pipefail

changes() { git status --porcelain --ignored | sort; }

if [ "$1" != --inside ]; then
	work=$(mktemp -d /tmp/kith.XXXXXX)
	trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
	mkdir "$work/home"
	go build -o "$work/smallbuffers" "$(dirname "$0")/smallbuffers.go"
	before=$(changes)
	unshare --map-root-user --net bash "$0" --inside "$work" "$@"
	left=$(
		find "$work/home" -type f ! -path '*/.config/go/*' # the go command keeps counters there
		comm -3 <(echo "$before") <(changes)
	)
	if [ -n "$left" ]; then
		printf 'FAIL: the tests have written outside their temporary directories:\n%s\n' "$left"
		exit 1
	fi
	exit
fi
work=$2
shift 2

ip link set lo up
ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo

umask 077

# The path of a socket has at most 107 bytes, so none fits into this directory.
tmp="folders/with space/$(printf '%080d' 0)"
mkdir -p "$work/private/$tmp" "$work/bin"
ln -s private/folders "$work/folders"
ln -s "$(command -v go)" "$work/bin/"

exec "$work/smallbuffers" unshare --map-user=1000 --map-group=1000 \
	env -i PATH="$work/bin" HOME="$work/home" TMPDIR="$work/$tmp/" \
	GOCACHE="$(go env GOCACHE)" GOMODCACHE="$(go env GOMODCACHE)" GOFLAGS="$(go env GOFLAGS)" GOPROXY=off "$@"
