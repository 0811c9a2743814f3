#!/usr/bin/env bash
# fuzz.sh DURATION searches with every fuzz target for that long, for example 10s, one on each processor.
# fuzz.sh DURATION DIR [TARGET] searches with the targets of one package, or with one of them.
# fuzz.sh --save DURATION … also adds inputs to the corpus in testdata/fuzz, which go test replays.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
save='' cache=$(go env GOCACHE)/fuzz/$(go list -m)
if [ "${1:-}" = --save ]; then
	save=yes cache=$work/cache # empty, so that the inputs in it are new compared with the committed ones
	shift
fi
duration=${1:?usage: fuzz.sh [--save] DURATION [DIR [TARGET]]}
export duration work cache save

# build DIR links the tests of a package once. go test -fuzz would link them again for each target.
build() { go test -c -fuzz Fuzz -o "$work/$1/fuzz.test" "./$1"; }

# fuzz DIR TARGET runs a target. When its time is up, the fuzzer sometimes fails with "context deadline exceeded"
# and without an input. That is not a finding, so the target is run again, three times at most.
# By default, it spends up to a minute on minimizing each new input, which left FuzzExtension 365 inputs in ten minutes.
fuzz() {
	local log
	cd "$1" || return
	for _ in 1 2 3; do
		if log=$("$work/$1/fuzz.test" -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "$duration" -test.parallel 1 \
			-test.fuzzminimizetime 100x -test.fuzzcachedir "$cache/$1" -test.paniconexit0 2>&1) && [[ $log != *'no fuzz tests to fuzz'* ]]; then
			[ -z "$save" ] || save_inputs "$cache/$1/$2" "testdata/fuzz/$2" || return
			echo "ok $1 $2 $(grep -o 'execs: [0-9]*' <<<"$log" | tail -n 1)"
			return
		fi
		if grep -q 'Failing input' <<<"$log" || ! grep -q '^ *context deadline exceeded' <<<"$log"; then
			break
		fi
	done
	printf 'FAIL %s %s\n%s\n%s\n' "$1" "$2" "$log" "$(how_to_repeat "$1" "$2" "$log")"
	return 1
}

# save_inputs FROM TO fills a corpus up to four inputs of at most 1 KiB. The fuzzer keeps an input only if it
# reaches code that no earlier one has reached, so the latest are taken first.
save_inputs() {
	local name
	[ -d "$1" ] || return 0
	# shellcheck disable=SC2045 # the names are hashes
	for name in $(ls -t "$1"); do
		[ "$(wc -c <"$1/$name")" -le 1024 ] || continue
		mkdir -p "$2" || return
		[ "$(find "$2" -type f | wc -l)" -lt 4 ] || break
		cp "$1/$name" "$2/" || return
	done
}

# how_to_repeat DIR TARGET LOG prints commands that contain the failing input, because CI discards its checkout.
how_to_repeat() {
	local file
	file=$(sed -n 's/^ *Failing input written to //p' <<<"$3")
	echo 'To repeat it:'
	if [ -n "$file" ]; then
		printf '%s\n' "mkdir -p $1/${file%/*}" "cat >$1/$file <<'INPUT'" "$(cat "$file")" INPUT
		echo "go test ./$1 -run '^$2\$/^${file##*/}\$'"
	else
		echo "bash .ci/fuzz.sh $duration $1 $2"
	fi
}
export -f fuzz save_inputs how_to_repeat

targets=$(git grep --untracked -o '^func Fuzz[A-Za-z0-9_]*' -- '*_test.go' ':!bench' ':!test/interop' | sed 's|/[^/]*:func | |' | sort -u |
	awk -v dir="${2:-}" -v name="${3:-}" '(dir == "" || dir == $1 || dir == "./" $1) && (name == "" || name == $2)')
if [ -z "$targets" ]; then
	echo "fuzz.sh: no fuzz target matches ${*:2}" >&2
	exit 2
fi
cut -d ' ' -f 1 <<<"$targets" | uniq | while read -r dir; do build "$dir"; done
xargs -n 2 -P "$(getconf _NPROCESSORS_ONLN)" bash -c 'fuzz "$@"' fuzz <<<"$targets"
