#!/usr/bin/env bash
# https.sh prints the CPU time of a caller that reaches its relay over TCP, and over WebSocket through nginx. It fails if
# WebSocket costs more than twice as much. It needs root. KITH may name the command, which is otherwise built.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
# shellcheck source=test/https/lab.sh
. "$root/test/https/lab.sh"
# shellcheck source=test/https/run.sh
. "$root/test/https/run.sh"
url=wss://example.com/kith

scenario_cpu() {
	local load tcp web
	start_nginx
	start_seed --set advertise=10.0.0.1:24080 # so that each caller knows only the address in its token
	home_without_udp a 1
	home_without_udp b 2
	provider a --at example.com:24080
	for load in '-callers 64 -calls 1500' '-callers 4 -calls 100 -size 262144' '-calls 5000'; do
		tcp=$(caller_time example.com:24080 "$load")
		web=$(caller_time $url "$load")
		echo "CPU time of the caller with $load: $tcp ms over TCP, $web ms over WebSocket"
		[ "$web" -le $((2 * tcp)) ] || fail 'WebSocket costs more than twice as much'
	done
}

# caller_time ADDRESS FLAGS prints the median of three runs in milliseconds.
caller_time() {
	local TIMEFORMAT='%3U %3S' name=caller$BASHPID invitation flags
	read -ra flags <<<"$2"
	invitation=$(token $name --at "$1")
	mkdir $name
	for _ in 1 2 3; do
		{ time on b env -C $name KITH_INVITATION="$invitation" https "${flags[@]}" >>callers.log 2>&1; } 2>>$name/times ||
			fail 'the calls have failed' >&2
	done
	awk '{ print int(($1 + $2) * 1000) }' $name/times | sort -n | sed -n 2p
}

prepare() {
	example docs/HTTPS.md#a-seed-behind-a-web-server >"$work/guide/keys"
	example docs/HTTPS.md#nginx >"$work/guide/nginx"
}

run_all() { run cpu; }

main "$@"
