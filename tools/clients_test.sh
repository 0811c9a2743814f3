#!/usr/bin/env bash
# Runs the npm package in Bun and Deno and on a slow link.
# It needs Go, Node.js, bun, deno, tc, and the tools in npm/node_modules.
# All of it runs in a network namespace, so nothing can be downloaded.
set -euo pipefail
source=$(cd "$(dirname "$0")/.." && pwd)
if [ $# = 0 ]; then
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	go -C "$source" build -o "$work/bin/" ./cmd/kith ./internal/manual/example
	unshare --map-root-user --net bash "$0" "$work"
	exit
fi
work=$1
cd "$work"
ip link set lo up
mkdir -m 700 run
export HOME=$work XDG_RUNTIME_DIR=$work/run PATH=$work/bin:$PATH NO_COLOR=1
unset KITH_BINARY

example() (cd "$source" && command example "$1")

# The stage npm tests the archives. This has the same files, with a command that is faster to build.
install_npm() {
	local command
	command=node_modules/@kith-p2p/$(node -p 'process.platform + "-" + process.arch')
	mkdir -p "$command/bin"
	cp bin/kith "$command/bin/"
	"$source/npm/node_modules/.bin/tsc" -p "$source/npm" --outDir node_modules/kith-p2p/lib
	command=$(node "$source/npm/manifest.js" command "$version" "$(go env GOOS)_$(go env GOARCH)" "$command")
	node "$source/npm/manifest.js" main "$version" node_modules/kith-p2p "$command"
	echo "{\"dependencies\": {\"kith-p2p\": \"$version\"}}" >package.json
	cp "$source"/npm/test/{runtimes,slowlink}.mjs .
	kith certs ca --dir pki >/dev/null
	kith certs node a b --dir pki >/dev/null
}

# check_runtime COMMAND…
check_runtime() {
	local code=0
	"$1" --version
	timeout 300 "$@" runtimes.mjs | tee log
	grep -qx 'ok close' log
	timeout 300 "$@" runtimes.mjs lose 2>&1 | tee log || code=$?
	grep -q 'the node has ended with SIGKILL' log
	[ $code = 1 ]
}

version=$(node -p 'require(process.argv[1]).version' "$source/npm/package.json")
install_npm
example npm/README.md#kith-p2p:2 >readme.mjs
example npm/README.md#bun-and-deno | timeout 300 sh -e | diff - <(printf 'HELLO\nHELLO\n')
check_runtime bun
check_runtime deno run --allow-all

ip link set lo mtu 1500
tc qdisc add dev lo root tbf rate 1mbit burst 16k latency 100ms
timeout 300 node slowlink.mjs
echo ok
