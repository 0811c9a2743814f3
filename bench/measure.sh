#!/usr/bin/env bash
# measure.sh runs all benchmarks of docs/BENCHMARKS.md, and rewrites that page, its charts and README.md. It
# takes about two hours and needs an idle Linux machine, root, and the programs that README.md lists. If a
# benchmark fails, the script still publishes the other results, and exits with 1.
set -euo pipefail
cd "$(dirname "$0")"
if [ $# -gt 0 ] || [ "$EUID" != 0 ]; then
	echo "measure.sh: no arguments are allowed, and the emulated links need root" >&2
	exit 2
fi
for program in go gcc node npm ip nft ssh sshd nebula rsync wrk redis-server redis-benchmark curl taskset unshare; do
	if ! command -v "$program" >/dev/null; then
		echo "measure.sh: $program is not in the PATH; bench/README.md lists what to install" >&2
		exit 1
	fi
done
if [ "$(node -p 'parseInt(process.versions.node)')" -lt 26 ]; then
	echo "measure.sh: the benchmark of Node.js needs version 26 or later, and the PATH has $(node --version)" >&2
	exit 1
fi

dir=$(mktemp -d) runs=() status=0
echo "The results of each benchmark are kept in $dir." >&2
trap 'exit 130' INT
measure() {
	go run "./cmd/$1" -json "${@:2}" >"$dir/$1.json" || status=1
	if [ -s "$dir/$1.json" ]; then runs+=("$dir/$1.json"); fi
}
measure bench
measure services
measure wan -rounds 3
measure deliveries
measure headers
measure idle
measure start
measure mesh
measure fleet
measure cp
go run ./cmd/page "${runs[@]}"
exit "$status"
