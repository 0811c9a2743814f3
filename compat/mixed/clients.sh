# The npm package and the Python client of each version attach to nodes of the other, and pass the release's tests.
copy_release release

# test_python CLIENT NODES
test_python() {
	cp "$(checkout "$1")/examples/python/kith.py" release/examples/python
	PATH=$(dirname "$(binary "$2")"):$PATH timeout $((4 * patience)) env -C release/examples/python python3 -B -m unittest test_kith
}

for client in old new; do
	nodes=$(other $client)
	install_npm $client release
	if [ $client = new ]; then
		# A node of 0.8.0 names only the sender of a one-way message. The new package then keeps the order of all messages
		# of that sender, so a handler cannot wait for those of the sender's other clients.
		sed -i 's/(++begun === 1000 ? open() : all)/void (++begun === 1000 ? open() : all)/' release/npm/test/parity.test.js
		# These tests expect what the new Python client has changed on purpose, with any node: handlers that overlap, messages
		# that are dropped with their port, and a close that hides a loss.
		sed -Ei 's/def test_(done_follows_|no_handler_starts_after_cancel|end_of_the_node)/def former_\1/' release/examples/python/test_kith.py
		# A node of 0.8.0 does not say at its stop what has arrived, so the client reports all that it has not flushed.
		sed -i '/def test_topics/,/def test_members/s/await self.a.do("leave")/await self.a.flush(); &/' release/examples/python/test_kith.py
		# Calls to groups need a node of the client's version.
		sed -Ei 's/def test_(groups|request_all_|cancelled_reads_of_|reply_follows_the_messages_)/def former_\1/; /users.request_all/d' \
			release/examples/python/test_kith.py
	fi
	error_lines=60 KITH_BINARY=$(binary "$nodes") check "the $client npm package with $nodes nodes" \
		node_tests release/npm/test/{certificates,parity}.test.js
	check "the $client Python client with $nodes nodes" test_python $client "$nodes"
done
