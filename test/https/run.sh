# shellcheck shell=bash
# Runs the functions scenario_NAME of a script, each in a lab of its own. The script also defines prepare, which fills
# $work/guide, and run_all.
script=$(realpath "$0")

# run SCENARIO… runs them at the same time, because they mostly wait.
run() {
	local name
	local -A running
	for name; do
		mkdir "$work/$name"
		env -i -C "$work/$name" PATH="$PATH" timeout -s KILL 1800 unshare --net --pid --mount-proc --kill-child \
			bash "$script" --inside "$name" >"$work/$name.out" 2>&1 &
		running[$name]=$!
	done
	for name; do
		if wait "${running[$name]}"; then echo "ok $name"; else failed+=("$name"); fi
		sed "s/^/  $name: /" "$work/$name.out"
	done
}

build() {
	go build -o "$work/bin/" ./test/https ./internal/manual/example
	if [ -n "${KITH:-}" ]; then cp "$KITH" "$work/bin/kith"; else go build -o "$work/bin/" ./cmd/kith; fi
}

# main [SCENARIO…]
main() {
	if [ "${1:-}" = --inside ] && [ $$ = 1 ]; then
		enter_lab
		"scenario_$2"
		return
	fi
	cd "$(dirname "$script")/.." || exit
	work=$(mktemp -d) failed=()
	trap 'rm -rf "$work"' EXIT
	chmod 755 "$work" # Squid drops its privileges
	mkdir "$work"/{bin,guide}
	PATH=$work/bin:$PATH:/usr/sbin
	build
	prepare
	if [ $# -gt 0 ]; then run "$@"; else run_all; fi
	if [ ${#failed[@]} -gt 0 ]; then
		echo "FAILED: ${failed[*]}"
		exit 1
	fi
}
