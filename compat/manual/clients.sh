# The programs of the release's examples/js, examples/python, npm/examples and npm/README.md, with this version's clients.
enter_examples
go build -o "$work/" ./support/manual/example
cd "$work/release"
install_npm new .
export KITH_BINARY
KITH_BINARY=$(binary new)
check 'examples/js' node_tests npm/test/examples.test.js
check 'npm/examples' node_tests npm/test/programs.test.js
check 'the program of an open network' node_tests --test-name-pattern='^the example of' npm/test/open.test.js

example() { env -C "$work/release" "$work/example" "npm/README.md#$1"; }

# installed.mjs expects the directory of a user who has installed the package and followed its README.
mkdir -p "$work/user/node_modules/.bin"
cd "$work/user"
ln -s "$work/release/npm" node_modules/kith-p2p
ln -s "$KITH_BINARY" node_modules/.bin/kith
example kith-p2p | sed -n 's/npx kith/kith/gp' | sh -e >user.log 2>&1
example kith-p2p:2 >readme.mjs
example several-processes >workers.mjs
cp "$work/release/npm/test/installed.mjs" .
check 'the programs of npm/README.md' timeout $((2 * patience)) node installed.mjs "$work/release/examples/js" "$(example p2pnat)"

publishes_to_subscriber() {
	attempt on new a pub orders.new pizza # the subscriber may exit before it confirms
	grep -x 'orders.new a pizza' subscriber.out
}

enter_cluster cluster
start_member new a '"ca_key_file": "pki/ca.key"'
ln -s ../user/node_modules .
mkdir reader
example topics >reader/subscriber.mjs
KITH_INVITATION=$(invite new reader) KITH_LOCAL_HOST=127.75.1.100:0 env -C reader node subscriber.mjs >subscriber.out 2>subscriber.log &
check 'its subscriber' eventually publishes_to_subscriber

env PYTHONPATH="$new/python/src" python3 -Bu - a.sock <"$work/release/examples/python/example.py" >python.out 2>python.log &
track python
check 'examples/python/example.py' eventually grep -x "b'HELLO'" python.out
kill_processes TERM python
stop_processes a
