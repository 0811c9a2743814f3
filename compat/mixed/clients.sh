# The npm package and the Python client of each version attach to nodes of the other, and pass their tests.
copy_release release

# These classes imitate a node, so they would test neither version of it.
sed -Ei 's/^(class (FullQueue|ScriptedNode))\(.*/\1:/' release/examples/python/test_kith.py

# unittest turns on the debug mode of asyncio, which records a stack for each task and each future.
sed -i '/^    async def asyncSetUp/a\        asyncio.get_running_loop().set_debug(False)' release/examples/python/test_kith.py

# test_python CLIENT NODES runs the tests of the client's own version, because they change its private constants.
test_python() {
	local run=(env -C release/examples/python python3 -B -m unittest test_kith)
	if [ "$1" = new ]; then
		run=(env -C "$new/python/tests" PYTHONPATH=../src python3 -B -m unittest test_kith test_headers test_credit test_attach)
	fi
	KITH_BINARY=$(binary "$2") PATH=$(dirname "$(binary "$2")"):$PATH timeout $((4 * patience)) "${run[@]}"
}

for client in old new; do
	nodes=$(other $client)
	install_npm $client release
	error_lines=60 KITH_BINARY=$(binary "$nodes") check "the $client npm package with $nodes nodes" \
		node_tests release/npm/test/{certificates,parity}.test.js
	check "the $client Python client with $nodes nodes" test_python $client "$nodes"
done
