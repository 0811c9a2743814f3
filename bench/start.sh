#!/usr/bin/env bash
# start.sh KITH [GAP] starts 100 members on one core, GAP seconds apart or at once, in a network namespace of
# their own. It reports what they have used 10 s after each knows all others, and fails after a false death.
# NODES changes the number of members, CORE the cores, and LOGS names a directory that keeps their logs.
set -eu
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --map-root-user --net bash "$0" "$@"
kith=$(realpath "$1") gap=${2:-} nodes=${NODES:-100} pids=()
dir=$(mktemp -d)
finish() {
	kill -KILL "${pids[@]}" || true
	wait 2>/dev/null
	[ -z "${LOGS:-}" ] || cp "$dir"/*.log "$LOGS"
	rm -rf "$dir"
}
trap finish EXIT
cd "$dir"
export XDG_RUNTIME_DIR=$dir
ip link set lo up
mapfile -t names < <(seq -f n%g "$nodes")
"$kith" certs ca --dir pki >certs.out 2>&1
"$kith" certs node "${names[@]}" --dir pki >certs.out 2>&1
for i in $(seq "$nodes"); do
	dash=
	[ "$i" != 2 ] || dash=127.0.0.1:23000
	printf '{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/n%d.crt", "key_file": "pki/n%d.key", "local_host": "127.0.0.1:%d", "seed_host": "127.0.0.1:24001", "dash": "%s"}' \
		"$i" "$i" $((24000 + i)) "$dash" >"n$i.json"
done

SECONDS=0
for name in "${names[@]}"; do
	taskset -c "${CORE:-0}" "$kith" up -c "$name.json" >"$name.log" 2>&1 &
	pids+=($!)
	[ -z "$gap" ] || sleep "$gap"
done
count() { cat ./*.log | grep -c "$1" || true; }
lag() { curl -s -m 2 127.0.0.1:23000/metrics | awk '$1 == "kith_lag_seconds" {printf "%d", $2 * 1000}'; }
lags=
# A member that has joined before it prints its status counts the others there.
known() { cat ./*.log | awk '/member joined/ {n++} $1 == "members" {n += $2 - 1} END {print n + 0}'; }
until [ "$(known)" -ge $((nodes * (nodes - 1))) ]; do
	if [ "$SECONDS" -gt $((nodes > 100 ? nodes * 2 : 140)) ]; then
		echo "no complete cluster after $SECONDS s" >&2
		incomplete=1
		break
	fi
	sleep 2
	lags+=" $(lag)"
done
took=$SECONDS
sleep 10

ticks=$(for pid in "${pids[@]}"; do cat "/proc/$pid/stat"; done | awk '{sum += $14 + $15} END {print sum}')
dials=$(awk '$1 == "Tcp:" && $6 ~ /^[0-9]/ {print $6}' /proc/net/snmp)
deaths=$(count ' DEAD: \| dead here only')
memory=$(for pid in "${pids[@]}"; do cat "/proc/$pid/status"; done | awk '$1 == "RssAnon:" {sum += $2} END {print sum}')
echo "private memory of each member: $((memory / 1024 / nodes)) MiB"
echo "lag of one member in ms:$lags"
echo "complete after $took s; each member has used $((ticks * 1000 / $(getconf CLK_TCK) / nodes)) ms of CPU time and dialled $((dials / nodes)) times; $deaths false deaths"
[ "$deaths" = 0 ] && [ -z "${incomplete:-}" ]
