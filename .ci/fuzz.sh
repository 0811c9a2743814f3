#!/usr/bin/env bash
# fuzz.sh DURATION runs every fuzz target for that long, for example 10s, one on each processor.
# fuzz.sh DURATION DIR TARGET runs one.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ $# = 1 ]; then
	git grep -o '^func Fuzz[A-Za-z0-9_]*' -- '*_test.go' ':!bench' ':!test/interop' | sed 's|/[^/]*:func | |' | sort -u |
		xargs -n 2 -P "$(getconf _NPROCESSORS_ONLN)" bash .ci/fuzz.sh "$1"
	exit
fi

# When its time is up, the fuzzer sometimes fails with "context deadline exceeded" and without an
# input. That is not a finding, so the target is run again, three times at most.
for _ in 1 2 3; do
	if log=$(go test -run '^$' -fuzz "^$3\$" -fuzztime "$1" -parallel 1 "./$2" 2>&1); then
		echo "ok $2 $3 $(grep -o 'execs: [0-9]*' <<<"$log" | tail -n 1)"
		exit
	fi
	if grep -q 'Failing input' <<<"$log" || ! grep -q '^ *context deadline exceeded' <<<"$log"; then
		break
	fi
done
printf 'FAIL %s %s\n%s\n' "$2" "$3" "$log"
exit 1
