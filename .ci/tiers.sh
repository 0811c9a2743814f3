#!/usr/bin/env bash
# tiers.sh STAGE LOG fails unless every test that test/integration.sh -list assigns to the stage has passed in the log
# of go test -v. A test that skips, or that a build constraint or TestMain leaves out, would otherwise run nowhere.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
stage=$1
shift

# These tests of the main module need a build of their own.
elsewhere=(
	'./cert TestOtherCAs_StepCA'                                  # make long
	'./internal/atomicfile TestAdmitsOthers'                      # the stage platforms
	'./internal/atomicfile TestPrivateDescriptor_InheritsNothing' # the same
)

expected() {
	test/integration.sh -list | awk -v stage="$stage" '$3 == stage { print $1, $2 }' |
		grep -v -x -F -f <(printf '%s\n' "${elsewhere[@]}") | sort -u
}

# go test prints the results of a package together, and then its name.
passed() {
	cat "$@" | grep -a -e '^--- PASS: ' -e $'^ok  \t' -e $'^FAIL\t' | awk '
		$1 == "---" { names[n++] = $3; next }
		{ sub(/^kith/, ".", $2); while (n > 0) print $2, names[--n] }' | sort -u
}

# The other modules are tested by a stage that names them.
modules_without_stage() {
	local module
	for module in $(git ls-files '*/go.mod' | xargs dirname); do
		if git ls-files "$module/*_test.go" | grep . >/dev/null && ! grep -q "^	module $module\$" .ci/run; then
			echo "./$module (the whole module)"
		fi
	done
}

expected=$(expected)
missing=$(comm -23 <(echo "$expected") <(passed "$@") && modules_without_stage)
if [ -n "$missing" ]; then
	printf 'these tests have not passed in the stage %s, and belong to no other:\n%s\n' "$stage" "$missing"
	echo "a test that needs more than Go and loopback begins with tier.Integration(t); see docs/TESTING.md"
	exit 1
fi
echo "all $(wc -l <<<"$expected") tests of the stage $stage have passed"
