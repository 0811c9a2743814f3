# The npm package and the Python client of each version attach to nodes of the other, and pass their tests.
copy_release release

# These classes imitate a node, so they would test neither version of it.
sed -Ei 's/^(class (FullQueue|ScriptedNode))\(.*/\1:/' release/examples/python/test_kith.py

# unittest turns on the debug mode of asyncio, which records a stack for each task and each future.
sed -i '/^    async def asyncSetUp/a\        asyncio.get_running_loop().set_debug(False)' release/examples/python/test_kith.py

list_tests() {
	python3 -B - "$@" <<'END'
import sys, unittest
for module in unittest.defaultTestLoader.loadTestsFromNames(sys.argv[1:]):
    print(*(test.id() for case in module for test in case))
END
}

# test_python CLIENT NODES runs the tests of the client's own version, because they change its private constants.
# They mostly wait for their nodes, so several run at the same time.
test_python() (
	if [ "$1" = old ]; then
		cd release/examples/python
		modules=(test_kith)
	else
		cd "$new/python/tests"
		export PYTHONPATH=$new/python/src
		modules=(test_kith test_headers test_credit test_attach)
	fi
	KITH_BINARY=$(binary "$2")
	export KITH_BINARY PATH=${KITH_BINARY%/*}:$PATH
	list_tests "${modules[@]}" | timeout $((4 * patience)) xargs -n 6 -P 6 python3 -B -m unittest
)

for client in old new; do
	nodes=$(other $client)
	install_npm $client release
	error_lines=60 KITH_BINARY=$(binary "$nodes") check "the $client npm package with $nodes nodes" \
		node_tests release/npm/test/{certificates,parity}.test.js
	check "the $client Python client with $nodes nodes" test_python $client "$nodes"
done
