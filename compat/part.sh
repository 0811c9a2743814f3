#!/usr/bin/env bash
# part.sh FILE runs a part for check.sh, in a directory, a process group and a network of its own, and without the
# settings of the user. It prints the report, and fails unless the part has reached its last line without a failure.
set -euo pipefail
compat=$(cd "$(dirname "$0")" && pwd)
: "${shared:?check.sh sets it}" "${isolation:?}"
source "$compat/harness.sh"

if [ "$1" = --inside ]; then
	[ "$isolation" = env ] || ip link set lo up
	cd "$work"
	trap report_failure ERR
	source "$compat/nodes.sh"
	# shellcheck source=/dev/null
	source "$2"
	all_running
	times >"$work/done"
	exit
fi

# cpu_time prints the sum of what times has written. That lacks the processes for which the part has not waited.
cpu_time() {
	[ ! -e "$work/done" ] || awk -F '[ms ]+' '{ sum += 60 * ($1 + $3) + $2 + $4 } END { printf ", %.0f s of CPU time", sum }' "$work/done"
}

name=$(basename "$(dirname "$1")")/$(basename "$1" .sh)
unset "${!KITH_@}"
export work=$shared/${name/\//-} LC_ALL=C TZ=UTC NO_COLOR=1 PATH=$shared/bin:$PATH
export HOME=$work/home XDG_RUNTIME_DIR=$work/home XDG_CACHE_HOME=$work/home/cache
mkdir -p "$HOME" "$work/running"

# These parts download their modules, and choose free ports.
[[ $name != modules/* ]] || isolation='env'

set -m
$isolation bash "$0" --inside "$1" >>"$work/report" 2>&1 </dev/null &
group=$!
set +m
disown
trap 'kill -KILL -- -$group 2>/dev/null || true' EXIT
while all_running && kill -0 $group 2>/dev/null && [ $SECONDS -lt 1200 ]; do sleep .3; done

[ -e "$work/done" ] || [ -e "$work/failed" ] || fail "$name has not reached its end after $SECONDS s"
grep -q -e ^ok -e ^FAIL "$work/report" || fail "$name has checked nothing"
echo "== $name, $SECONDS s$(cpu_time)" | cat - "$work/report" >"$work/printed"
flock "$shared" cat "$work/printed"
[ ! -e "$work/failed" ]
