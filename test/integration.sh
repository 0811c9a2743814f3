#!/bin/sh
# integration.sh [FLAG…] runs the tests that are marked with tier.Integration, and passes the flags to go test.
# integration.sh -stage STAGE [FLAG…] runs only those of one stage of CI: integration or simulations.
# integration.sh -list prints the package, the name and the stage of every test in the main module instead.
set -eu
cd "$(dirname "$0")/.."

# The files are read as text, so that the list also has the tests that a build constraint excludes.
# shellcheck disable=SC2016 # the program of awk
list() {
	find . -type d ! -name . \( -name '.*' -o -name node_modules -o -name testdata -o -exec test -f '{}/go.mod' ';' \) -prune \
		-o -name '*_test.go' -exec awk '
			function flush() { if (name != "") print dir, name, stage; name = "" }
			FNR == 1 { needsTag = 0 }
			/^\/\/go:build nosecp256k1/ { needsTag = 1 }
			/^func / { flush() }
			/^func (Test|Fuzz)[A-Za-z0-9_]*\([a-z_]+ \*testing\.[TF]\)/ {
				dir = FILENAME; sub(/\/[^\/]*$/, "", dir)
				name = $2; sub(/\(.*/, "", name)
				stage = needsTag ? "nosecp256k1" : "test"
			}
			/^\ttier\.Integration\(/ {
				simulates = dir ~ /^\.\/(cluster|gossip\/sim|internal\/loadsim|test\/whole)$/ && name != "TestWhole"
				stage = simulates ? "simulations" : "integration"
			}
			END { flush() }' '{}' + | sort
}

if [ "${1:-}" = -list ]; then
	list
	exit
fi

stages='integration|simulations'
if [ "${1:-}" = -stage ]; then
	stages=$2
	shift 2
fi

marked=$(list | grep -E " ($stages)\$")
packages=$(echo "$marked" | cut -d ' ' -f 1 | uniq)
names=$(echo "$marked" | cut -d ' ' -f 2 | sort -u | paste -s -d '|' -)

# The test cache does not notice a change in another program, hence -count=1. These tests mostly wait, hence -p 4.
# The test of port mapping runs alone, because a real router must answer within 3 s.
export KITH_INTEGRATION=1
alone='^TestNAT_NodeIsReachable$' status=0
# shellcheck disable=SC2086 # one argument for each package
go test -count=1 -p 4 -timeout 30m -run "^($names)\$" -skip "$alone" "$@" $packages || status=$?
[ "$stages" = simulations ] || go test -count=1 -timeout 30m -run "$alone" "$@" ./test/e2e
exit $status
