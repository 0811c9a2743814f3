#!/usr/bin/env bash
# tools/toolchain_test.sh uses the results of npm/build as a team would. It runs the example project, the tests of register,
# the guide's projects and npm/publish. It needs Go, Node.js, ip, verdaccio and the npm registry.
set -euo pipefail
source=$(cd "$(dirname "$0")/.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -m 700 run commands
ln -s "$source" kith
go -C "$source" build -o "$work/" ./internal/manual/example
export XDG_RUNTIME_DIR=$work/run NO_COLOR=1
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false npm_config_loglevel=error
export PM2_HOME=$work/pm2 PM2_DISCRETE_MODE=1 PM2_DISABLE_VERSION_CHECK=1 # pm2 would report to its vendor
unset KITH_BINARY

example() (cd "$source" && "$work/example" "$1")

# save_files writes the files of an example, each of which begins with its name in a comment.
save_files() { awk '/^\/\/ [a-z.]+$/ { file = $2 } { print >file }'; }

# run_tests FILE has a network namespace of its own, so the manual's ports are free and nothing leaves this machine.
run_tests() {
	printf '\n-- %s with Node.js %s\n' "$1" "$(node --version)"
	unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh \
		timeout 1200 node --test-reporter=spec "$source/npm/test/toolchain/$1"
}

check_example() (
	mkdir -p service/vendor
	git -C "$source/npm/examples/service" archive HEAD | tar -xC service
	cp "$source"/npm/standalone/*.tgz service/vendor
	cd service
	awk '/^```/ { inside = !inside; next } inside' README.md | sh -e >/dev/null
	run_tests example.js
	KITH_BINARY=$(node -p 'require("kith-p2p").binaryPath()') run_tests ../register.test.js
)

check_guide() (
	example docs/JAVASCRIPT.md#write-and-watch:2 >commands/watch
	example docs/JAVASCRIPT.md#deploy-with-pm2:3 >commands/release
	example docs/JAVASCRIPT.md#a-gateway-with-room-servers:2 >commands/game
	echo 'npx vitest run --testTimeout=60000' >commands/test
	example docs/JAVASCRIPT.md#test:2 >commands/vitest.config.js
	example docs/JAVASCRIPT.md#deploy-with-pm2:2 |
		sed 's/^npx kith .* call [^#]*/until &; do sleep 1; done /' >commands/deploy # a busy machine is slower than a reader
	example docs/JAVASCRIPT.md#logs-and-certificates >commands/renew
	mkdir guide
	cd guide
	example docs/JAVASCRIPT.md#install | grep -v '/npm/build$' | sh -e >/dev/null # the caller has built it
	example docs/JAVASCRIPT.md#write-and-watch | save_files
	example docs/JAVASCRIPT.md#test | save_files
	example docs/JAVASCRIPT.md#deploy-with-pm2 | save_files
	example docs/JAVASCRIPT.md#metrics >>main.ts
	run_tests guide.js
	example docs/JAVASCRIPT.md#a-gateway-with-room-servers | save_files
	run_tests game.js
)

check_publish() (
	example npm/README.md#build >commands/publish
	mkdir registry
	cd registry
	run_tests publish.js
)

check_example
check_guide
check_publish
