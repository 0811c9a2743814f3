#!/usr/bin/env bash
# python_test.sh PYTHON BARE installs the Python package of the current commit in each way of its guide, outside the
# checkout, and runs the guide's examples. PYTHON needs pip, hatchling, FastAPI, uvicorn, pytest and pytest-asyncio. BARE is
# another Python, which gets only a wheel. The script also needs Go, pyright, curl, zip and unzip.
# All of it runs in namespaces, so nothing can be downloaded, and no process outlasts it.
set -euo pipefail
source=$(cd "$(dirname "$0")/.." && pwd)
if [ $# = 2 ]; then
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	go -C "$source" build -o "$work/" ./internal/manual/example
	go -C "$source" mod download
	unshare --map-root-user --net --pid --fork --mount-proc --kill-child bash "$0" "$@" "$work"
	exit
fi
python=$1 bare=$2 work=$3
cd "$work"
ip link set lo up
GOCACHE=$(go env GOCACHE) GOMODCACHE=$(go env GOMODCACHE)
export GOCACHE GOMODCACHE HOME=$work NO_COLOR=1 PYTHONDONTWRITEBYTECODE=1
export PIP_NO_INDEX=1 PIP_QUIET=1 PIP_NO_BUILD_ISOLATION=0 # for the last, 0 means --no-build-isolation
unset KITH_BINARY KITH_NODE PYTHONPATH {HTTP,HTTPS}_PROXY {http,https}_proxy

fail() {
	echo "python_test: $*" >&2
	exit 1
}

example() (cd "$source" && "$work/example" "$1")

eventually() {
	local end=$((SECONDS + 120))
	until "$@"; do
		[ $SECONDS -lt $end ] || fail "$* does not succeed"
		sleep 0.2
	done
}

# enter NAME PYTHON [FLAG] makes a directory with a fresh virtual environment, whose nodes are separate from all others.
enter() {
	mkdir -m 700 "$work/$1"
	cd "$work/$1"
	"$2" -m venv "${@:3}" venv
	export PATH=$PWD/venv/bin:$PATH XDG_RUNTIME_DIR=$PWD
}

node='' worker='' gateway='' # the processes that follow has started

# follow EXAMPLE runs its commands in this shell. Those that need a process in the background are repeated until that is ready.
follow() {
	eval "$(example "$1" | sed -E -e 's/^kith up .*&$/& node=$!; eventually kith health/' -e 's/^(kith call|curl) /eventually &/' \
		-e 's/^python3 upper.py &$/& worker=$!/' -e 's/^uvicorn .*&$/python3 -m & gateway=$!/')" >out 2>>log
}

first_steps() {
	[ "$(command -v kith)" = "$PWD/venv/bin/kith" ] || fail "the virtual environment lacks the command"
	example docs/PYTHON.md#first-steps:2 >upper.py
	follow docs/PYTHON.md#first-steps:3
	grep -q HELLO out || fail "the service has not answered: $(cat out log)"
}

stop() {
	kill "$1"
	wait "$1"
}

check_directory() (
	enter directory "$python" --system-site-packages --without-pip
	example docs/PYTHON.md#first-steps | env -C ../repository sh -e
	[ "$(python3 -c 'import importlib.metadata as m; print(m.version("kith-p2p"))')" = "$version" ] || fail "the version is not $version"
	example docs/PYTHON.md#test >test_upper.py
	example docs/PYTHON.md#test:2 | sh -e
	check_types
	first_steps
	check_gateway
)

# In strict mode, pyright also rejects an installed package without py.typed.
check_types() {
	cp "$source/examples/python/example.py" .
	echo '{"typeCheckingMode": "strict"}' >pyrightconfig.json
	pyright example.py
	cat >wrong.py <<-'END'
		import kith
		async def wrong(node: kith.Node, handler: kith.Handler, error: kith.KithError) -> bool:
		    await node.serve(1, "one", handler, mode="sent")
		    return error.code == "ETIMEOUT"
	END
	[ "$(pyright wrong.py | grep -c 'wrong.py:[34]:.* error')" = 2 ] || fail "pyright accepts a misspelt mode or code"
}

check_gateway() {
	example docs/PYTHON.md#a-web-application >gateway.py
	follow docs/PYTHON.md#a-web-application:2
	[[ $(<out) == *HELLO*WORLD* ]] || fail "the gateway has not answered: $(cat out log)"
	eventually has_started 2
	python3 "$source/python/tests/restart_under_load.py" "$node"
	has_started 2 || fail "uvicorn has restarted a worker"
	stop "$gateway"
	stop "$worker"

	# A gateway whose node does not return stops. This one does not wait for a minute.
	python3 -c 'import kith._successor as s, uvicorn; s.RETURN_TIMEOUT = 0; uvicorn.run("gateway:app")' 2>>log &
	eventually has_started 3
	kith leave
	eventually grep -q "Finished server process \[$!\]" log
	grep -q 'the node is lost' log
}

has_started() { [ "$(grep -c 'Application startup complete' log)" = "$1" ]; }

check_git() (
	enter git "$python" --system-site-packages --without-pip
	example docs/PYTHON.md#install | URL=file://$work/repository sh -e
	first_steps
	stop "$worker"
	stop "$node"
)

check_local_wheel() (
	enter local "$python" --system-site-packages --without-pip
	example docs/PYTHON.md#install:2 | env -C ../repository sh -e
	venv/bin/kith version
)

# The archives have the layout of tools/package. All have the command of this system, because the others take long to build.
build_release() {
	mkdir -p dist tree/bin tree/share/doc/kith
	cp local/venv/bin/kith tree/bin/
	echo licenses >tree/share/doc/kith/copyright
	tar -c -C tree bin share | gzip -1 >"dist/kith_${version}_linux_$(go env GOARCH).tar.gz"
	rm tree/bin/kith
	echo program | tee tree/bin/kith >tree/bin/kith.exe
	for target in {linux,darwin}_{amd64,arm64}; do
		[ -e "dist/kith_${version}_$target.tar.gz" ] || tar -czf "dist/kith_${version}_$target.tar.gz" -C tree bin share
	done
	for target in windows_{amd64,arm64}; do env -C tree zip -qr "../dist/kith_${version}_$target.zip" bin share; done
	PATH=$(dirname "$python"):$PATH repository/tools/wheels dist
	for platform in manylinux_2_17_{x86_64,aarch64} macosx_13_0_{x86_64,arm64} win_{amd64,arm64}; do
		unzip -l dist/wheels/kith_p2p-"$version"-py3-none-"$platform"*.whl >listing
		[[ $platform = win* ]] && command=kith.exe || command=kith
		[ "$(grep -c -e "\.data/scripts/$command$" -e licenses/LICENSE listing)" = 2 ] || fail "the wheel for $platform has: $(cat listing)"
	done
}

check_released_wheel() (
	mkdir no-go
	for program in sed grep cat sleep mkdir; do ln -s "$(command -v $program)" no-go/; done
	export PATH=$work/no-go
	enter released "$bare"
	python3 -m pip install --find-links ../dist/wheels kith-p2p
	first_steps
	stop "$worker"
	stop "$node"

	# The package finds its command although the virtual environment is not active.
	PATH=$work/no-go venv/bin/python3 - <<-'END'
		import asyncio, kith.testing
		async def main():
		    async with kith.testing.Cluster() as cluster:
		        await cluster.start("a")
		asyncio.run(main())
	END
)

# The source may be a shallow clone. From such a repository, pip's git clone --filter starts processes without end.
git init --quiet repository
git -C "$source" archive HEAD | tar -x -C repository
git -C repository add --all --force
git -C repository -c user.name=test -c user.email=test@example.com commit --quiet --message test
version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' repository/npm/package.json)
check_directory
check_git
check_local_wheel
build_release
check_released_wheel
echo ok
