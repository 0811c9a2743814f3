# The functions with which parts run nodes. VERSION is old for the previous release, and new for this checkout. The
# command kith is the new one. Each node has its local socket NAME.sock and its log NAME.log in the current directory.
new=${compat%/*}
previous=0.9.0

# ------------------------------------------------------------------------------------------ versions

binary() { if [ "$1" = old ]; then echo "$old/kith"; else echo "$shared/bin/kith"; fi; }

checkout() { if [ "$1" = old ]; then echo "$old"; else echo "$new"; fi; }

other() { if [ "$1" = old ]; then echo new; else echo old; fi; }

# build_program NAME VERSION compiles programs/NAME with the packages of a version, into the command VERSION-NAME.
build_program() {
	local module=$work/programs/$2-$1
	mkdir -p "$module"
	cp "$compat/go.mod" "$compat/programs/$1"/*.go "$module"
	go -C "$module" work init . "$(checkout "$2")"
	flock "$shared/bin" go -C "$module" build -ldflags='-s -w' -o "$shared/bin/$2-$1" .
}

# copy_stored NAME DIRECTORY copies stored/NAME, so that the nodes can change it. git does not store modes.
copy_stored() {
	cp -r "$compat/stored/$1" "$2"
	find "$2" -type f \( -name '*.key*' -o -name '*.token' -o -name 'passphrase*' -o -name '.*.part' \) -exec chmod 600 {} +
}

# ------------------------------------------------------------------------------------------ commands

# on VERSION NODE ARGUMENT… runs a command with a node.
on() { timeout $((2 * patience)) "$(binary "$1")" --node "$2.sock" "${@:3}"; }

# shows VERSION NODE PATTERN ARGUMENT… looks for a line in the output of a command.
shows() { on "$1" "$2" "${@:4}" | has "$3"; }

# status_of NODE FIELD
status_of() { on new "$1" status -o json | jq -er ".$2"; }

# in_background NAME VERSION NODE ARGUMENT… starts a command that runs until stop_processes.
in_background() {
	"$(binary "$2")" --node "$3.sock" "${@:4}" >"$1.out" 2>"$1.log" &
	track "$1"
}

# ------------------------------------------------------------------------------------------ nodes

# start_in DIRECTORY VERSION NAME [FLAG…] runs kith up there.
start_in() {
	env -C "$1" "$(binary "$2")" up --admin "$PWD/$3.sock" "${@:4}" >>"$3.out" 2>>"$3.log" &
	track "$3"
	eventually on "$2" "$3" status
}

# start_node VERSION NAME [FLAG…] starts a node with the configuration NAME.json.
start_node() { start_in . "$1" "$2" -c "$2.json" "${@:3}"; }

# start_machine VERSION NAME [FLAG…] starts the node that has its files in the directory NAME.
start_machine() { start_in "$2" "$@"; }

# members_of NODE prints a line such as "a alive" for each member that the node knows.
members_of() { on new "$1" members -o json | jq -r '.members[] | "\(.name) \(.state)"' | sort; }

# sees NODE NAME… succeeds if the node considers these members alive.
sees() {
	local name members
	members=$(members_of "$1")
	for name in "${@:2}"; do has "^$name alive$" <<<"$members"; done
}

# await_members NAME… waits until each of the members considers all of them alive.
await_members() {
	local name
	for name; do eventually sees "$name" "$@"; done
}

# await_port NODE PEER PORT waits until the node lists a port of the peer.
await_port() { eventually shows new "$1" "\"port\": $3," ports "$2" -o json; }

# no_violations fails if a node in the current directory has logged that a peer violated a protocol.
no_violations() { exits 1 grep -hiE 'breach|violation' ./*.log >&2; }

no_rejected_files() { expect "$(find . -name '*.bad*')" ''; }

# ------------------------------------------------------------------------------------------ clusters

# host NAME prints the IP address of one of the members a to f.
host() { echo "127.75.1.$((16#$1))"; }

# enter_cluster DIRECTORY creates a directory with the CA and the certificates of the members a to d, and enters it.
enter_cluster() {
	mkdir "$work/$1"
	cd "$work/$1"
	copy_stored $previous/cluster/pki pki
}

# write_config NAME [FIELDS] writes NAME.json for a member that joins through a.
write_config() {
	local seed=''
	if [ "$1" != a ]; then seed=$(host a):24080; fi
	cat >"$1.json" <<END
{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/$1.crt", "key_file": "pki/$1.key",
 "local_host": "$(host "$1"):24080", "seed_host": "$seed"${2:+, $2}}
END
}

declare -A version # of the members that start_member has started

# start_member VERSION NAME [FIELDS]
start_member() {
	version[$2]=$1
	write_config "$2" "${3:-}"
	start_node "$1" "$2"
}

# start_four [FIELDS] starts the old members a and c and the new members b and d. The fields are for a and b.
start_four() {
	start_member old a "${1:-}"
	start_member new b "${1:-}"
	start_member old c
	start_member new d
	await_members a b c d
}

# ------------------------------------------------------------------------------------------ services

# shellcheck disable=SC2034 # the parts use it
echo_port='{"port": 1, "name": "echo", "mode": "request", "command": ["cat"]}'
service=127.75.2.1:7000

# calls NODE PEER waits for a reply from echo_port.
calls() { eventually shows old "$1" '^hello$' call "$2" 1 hello; }

# start_service echo|copy starts a TCP service of probe at the address $service.
start_service() {
	probe "$1" $service 2>service.log &
	track service
	eventually probe send $service </dev/null
}

# tunnels VERSION NODE PEER sends more than a window of data to the echo service at port 70.
tunnels() { seq 300000 | on "$1" "$2" connect --timeout "${patience}s" "$3" 70 | cmp - <(seq 300000) >&2; }

# copy VERSION NODE ARGUMENT…
copy() { on "$1" "$2" cp --timeout "${patience}s" "${@:3}"; }

# start_web starts a web server at the URL $web in front of the member a and of a relay, with the certificate that
# 0.5.0 has stored. Later processes trust it.
start_web() {
	local pki=$compat/stored/0.5.0/cluster/pki
	export SSL_CERT_FILE=$pki/ca.pem
	probe web ${web#wss://} "$pki"/web.{crt,key} "/a=$(host a):24080" /relay=127.75.4.1:30303 2>web.log &
	track web
	eventually grep listening web.log
}

web=wss://127.75.5.1:8443

# ------------------------------------------------------------------------------------------ topics

# subscribe NAME VERSION NODE PATTERN [FLAG…] starts kith sub, and waits until its subscription has begun.
subscribe() {
	in_background "$1" "$2" "$3" sub "${@:4}"
	eventually has_subscription "$3" "$4"
}

has_subscription() { on old "$1" topics -o json | grep -F "\"topic\": \"$2\""; }

# publishes NODE TOPIC [FLAG…] publishes the file lines with the command of the other version.
publishes() { on "$(other "${version[$1]}")" "$1" pub --timeout "${patience}s" "${@:2}" <lines; }

# received NAME PUBLISHER waits until kith sub has printed exactly the file lines for this publisher.
received() {
	eventually has_lines "$@"
	expect "$(cat "$1.log")" ''
}

has_lines() { awk -v publisher="$2" '$2 == publisher {print $3}' "$1.out" | cmp - lines >&2; }

# ------------------------------------------------------------------------------------------ invitations

# stored TOKEN prints a token that a release has stored.
stored() { cat "tokens/$1.token"; }

# invite VERSION NAME [FLAG…] prints a token of the signer a.
invite() { on "$1" a invite -o json "${@:2}" 2>>invite.log | jq -er .token; }

# enrol VERSION DIRECTORY TOKEN [FLAG…] lets a machine join, without starting its node.
enrol() {
	mkdir -p "$2"
	env -C "$2" "$(binary "$1")" join --no-up --listen 127.75.1.100:0 "${@:4}" <<<"$3"
}

# is_refused VERSION TOKEN WORD succeeds if a new machine is rejected with this word.
is_refused() {
	exits 7 enrol "$1" "$(mktemp -d refused.XXXXXX)" "$2"
	says "error: .*$3"
}

is_named() { status_of "$1" name | has "^$2$"; }

# is_member NODE NAME waits until the node has this name, which may be a pattern, and reaches the member a.
is_member() {
	eventually is_named "$1" "$2"
	eventually on new "$1" health
	on new "$1" ping a -n 1 --timeout "${patience}s"
}

# joins VERSION DIRECTORY TOKEN NAME [FLAG…] lets a machine join, and runs its node with the other version.
joins() {
	enrol "$1" "$2" "$3" "${@:5}"
	start_machine "$(other "$1")" "$2"
	is_member "$2" "$4"
	stop_processes "$2"
}

# joins_fleet VERSION DIRECTORY TOKEN NAME starts a node that has nothing but the token.
joins_fleet() {
	mkdir -p "$2"
	KITH_INVITATION=$3 start_machine "$1" "$2" --set local_host=127.75.1.100:0
	is_member "$2" "$4"
}

# is_confined GUEST succeeds if the guest may call port 1 of the member a, and not port 2.
is_confined() {
	calls "$1" a
	exits 7 on new "$1" call --timeout "${patience}s" a 2 hello
}

# ------------------------------------------------------------------------------------------ stored files

# open_release RELEASE copies the files of a release into the directory data, and checks its directory cluster.
open_release() {
	release=$compat/stored/$1
	copy_stored "$1" "$work/data"
	compare_in cluster
}

# compare_in DIRECTORY [eventually] enters a directory of the release, and runs the commands of its expect.txt.
compare_in() {
	cd "$work/data/$1"
	compare_commands "$release/$1/expect.txt" "${@:2}"
}

# starts_with_every_key runs a node whose configuration has the keys that were new in the release.
starts_with_every_key() {
	start_node new every_key
	check 'a node starts with all new keys' eventually on new every_key health
	stop_processes every_key
}

# ------------------------------------------------------------------------------------------ clients and the manual

# copy_release DIRECTORY copies the source of the previous release, and takes the steps of manual/broken.txt in it.
copy_release() {
	local file edit
	mkdir "$1"
	git -C "$new" archive "$(<"$compat/commit")" | tar -x -C "$1"
	while IFS=$'\t' read -r file edit _; do
		cp "$1/$file" "$work/unedited"
		sed -Ei -e "$edit" "$1/$file"
		check "broken.txt changes $file: $edit" exits 1 cmp -s "$work/unedited" "$1/$file"
	done < <(broken_examples)
}

broken_examples() { sed -e '/^#/d' -e '/^$/d' "$compat/manual/broken.txt"; }

# install_npm VERSION DIRECTORY replaces the npm package in a copy of the release, whose tests and examples import it.
install_npm() {
	rm -rf "$2"/npm/{src,lib}
	cp -r "$(checkout "$1")"/npm/{package.json,tsconfig.json,src} "$2/npm"
	ln -sfn "$shared/npm/node_modules" "$2/npm/node_modules"
	env -C "$2/npm" node_modules/.bin/tsc -p . --noCheck --declaration false >&2
}

# node_tests ARGUMENT… runs node --test, whose report is the error output.
node_tests() { timeout $((4 * patience)) node --test --test-reporter=spec "$@" >&2; }

# enter_examples enters a Go module with the pages and examples of the release, but with the packages of this checkout.
# The helpers of the release's tests move to released/support, where they cannot be mistaken for the current ones.
enter_examples() {
	local helper
	copy_release "$work/release"
	cd "$work/release"
	mkdir -p "$work/examples/support"
	find . -name '*.go' -exec sed -i -e 's,"kith/internal/,"released/support/,' -e 's,"kith/examples/,"released/examples/,' {} +
	find . -name '*.md' -exec cp --parents -t "$work/examples" {} +
	cp -r --parents cmd/kith/main.go examples deploy/prometheus "$work/examples"
	for helper in deadline manual proctest safetext seeded tier; do
		cp -r "internal/$helper" "$work/examples/support"
	done
	cd "$work/examples"
	find support -name '*_test.go' -delete
	sed 's/^module .*/module released/' "$compat/go.mod" >go.mod
	go work init . "$new"
}

# add_module DIRECTORY adds another module of the release to the examples.
add_module() {
	go -C "$1" mod edit -droprequire kith -dropreplace kith
	go work use "$1"
}

# go_tests ARGUMENT… runs both tiers of tests, none of which may be skipped, and reports each one.
go_tests() {
	attempt env KITH_INTEGRATION=1 go test -vet=off -count=1 -timeout=15m -json "$@" >"$work/go.log" 2>"$work/go.out"
	jq -r 'select(.Action == "pass" and (.Test // "/" | contains("/") | not)) | "ok \(.Package) \(.Test)"' "$work/go.log" >>"$work/report"
	error_lines=200 check 'all Go tests pass' have_passed "$status"
}

# have_passed CODE prints the errors of the compiler, and the end of the output of each test that has not passed.
have_passed() {
	cat "$work/go.out" >&2
	jq -sj 'group_by([.Package, .Test])[] | select(any(.Action | IN("fail", "build-fail")) or any(.Action == "skip" and .Test))
		| map(.Output // empty)[-20:][]' "$work/go.log" >&2
	expect "exit code $1" 'exit code 0'
	jq -se 'any(.Action == "pass" and .Test) and all(.Action != "skip" or (.Test | not))' "$work/go.log"
}
