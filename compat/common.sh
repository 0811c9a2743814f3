# shellcheck shell=bash
# The functions that the checks of all releases share. RELEASE/check.sh loads this file, defines build and one
# function check_PART for each of its parts, and calls main.
set -u
here=$(cd "$(dirname "$0")" && pwd)
release=$(basename "$here")
new=$(cd "$here/../.." && pwd)
export LC_ALL=C TZ=UTC NO_COLOR=1

ok() { echo "ok $*"; }

fail() {
	echo "FAIL $*"
	touch "$work/failed"
}

# first_errors [N] prints the first N lines of the last command's error output in one line.
first_errors() { grep -v '^#' "$work/err" | first_lines "${1:-4}" 600; }

# first_lines LINES CHARACTERS shortens its input and joins the lines with semicolons.
first_lines() { head -"$1" | tr '\n' ';' | cut -c1-"$2"; }

# check DESCRIPTION COMMAND… reports whether the command succeeds. Its error output is the cause of a failure.
check() {
	local description=$1
	shift
	if "$@" >"$work/out" 2>"$work/err" </dev/null; then
		ok "$description"
	else
		fail "$description: $(first_errors)"
		return 1
	fi
}

# expect GOT WANT fails with a message if the two differ.
expect() {
	[ "$1" = "$2" ] && return
	echo "got '$1', want '$2'" >&2
	return 1
}

# selected PART… succeeds if one of the parts is to be checked.
selected() {
	local part
	for part; do [[ " $parts " != *" $part "* ]] || return 0; done
	return 1
}

# ------------------------------------------------------------------------------------------ building

# build_release extracts the release from the history of the repository into $old, and builds its command.
build_release() {
	[ ! -x "$old_kith" ] || return 0
	if ! git -C "$new" cat-file -e "$release^{commit}" 2>/dev/null; then
		fail "$release is not in the history of this clone, which may be shallow: run git fetch --unshallow"
		return 1
	fi
	mkdir -p "$old" && git -C "$new" archive "$release" | tar -x -C "$old" &&
		check "build: the command of $release" go -C "$old" build -buildvcs=false -o "$old_kith" ./cmd/kith
}

# build_program SOURCE CHECKOUT OUTPUT [FLAG…] compiles a program of one file with the packages of a checkout, as
# programs/OUTPUT. The program is a module of its own, which finds the checkout through a go.work file.
build_program() {
	local source=$1 checkout=$2 output=$3 module=$work/modules/$3
	shift 3
	mkdir -p "$module"
	cp "$source" "$module/main.go"
	printf 'module released\n\ngo %s\n' "$(sed -n 's/^go //p' "$checkout/go.mod")" >"$module/go.mod"
	(cd "$module" && go work init . "$checkout" && go build -buildvcs=false -o "$work/programs/$output" -gcflags=-e "$@" .) 2>"$work/err" ||
		fail "programs/$output does not compile: $(first_errors)"
}

# build_member compiles programs/member of the first release as old-member and new-member.
build_member() {
	build_program "$here/../6f7f62f/programs/member/main.go" "$old" old-member
	build_program "$here/../6f7f62f/programs/member/main.go" "$new" new-member
}

# ------------------------------------------------------------------------------------------ comparing

# missing_lines EXPECTED GOT prints the lines of EXPECTED that GOT does not contain in the same order. GOT may
# contain more, and a comma at the end of a line does not matter, because JSON objects may get new fields.
missing_lines() { diff -d <(sed 's/,$//' "$1") <(sed 's/,$//' "$2") | sed -n 's/^< //p'; }

# compare_commands EXPECT.TXT [SECONDS LABEL] runs the commands in the file, which are the lines that start with
# "$ ", in the current directory. Below each command are its expected output and exit code. For SECONDS, a command
# with another result is repeated.
compare_commands() {
	local file=$1 name=${1#"$here/"}${3:+, $3} end=$((SECONDS + ${2:-0})) line command='' count=0 failed=''
	: >"$work/record"
	while IFS= read -r line || [ -n "$line" ]; do
		if [[ $line != '$ '* ]]; then
			printf '%s\n' "$line" >>"$work/expected"
			continue
		fi
		[ -z "$command" ] || compare_command "$name" "$command" $end || failed=yes
		command=${line#??}
		count=$((count + 1))
		: >"$work/expected"
	done <"$file"
	compare_command "$name" "$command" $end || failed=yes
	if [ -n "$record" ]; then
		cp "$work/record" "$file"
	elif [ -z "$failed" ]; then
		ok "$name: $count commands"
	fi
}

# compare_command NAME COMMAND END compares the result of the command with the file "expected".
compare_command() {
	local name=$1 command=$2 missing
	bash -c "set -o pipefail; $command" >"$work/got" 2>"$work/err" </dev/null
	local rc=$?
	[ -z "$(tail -c1 "$work/got")" ] || echo >>"$work/got"
	echo "exit $rc" >>"$work/got"
	{ printf '$ %s\n' "$command"; cat "$work/got"; } >>"$work/record"
	[ -z "$record" ] || return 0
	missing=$(missing_lines "$work/expected" "$work/got")
	[ -n "$missing" ] || return 0
	if [ $SECONDS -lt "$3" ]; then
		sleep .5
		compare_command "$@"
		return
	fi
	fail "$name: $command: missing: $(echo "$missing" | first_lines 3 300) $(first_errors 2)"
	return 1
}

# compare_exit_codes CLI.TXT runs the command lines in the file, each of which follows its exit code and a tab.
compare_exit_codes() {
	local want line rc count=0 failed=''
	: >"$work/record"
	while IFS=$'\t' read -r want line; do
		timeout 60 bash -c "$line" >/dev/null 2>"$work/err" </dev/null
		rc=$?
		count=$((count + 1))
		printf '%s\t%s\n' $rc "$line" >>"$work/record"
		if [ -z "$record" ] && [ $rc != "$want" ]; then
			failed=yes
			fail "cli: $line: exit code $rc, want $want: $(first_errors 1)"
		fi
	done <"$1"
	if [ -n "$record" ]; then
		cp "$work/record" "$1"
	elif [ -z "$failed" ]; then
		ok "cli: $count command lines"
	fi
}

# compare_messages NAME FILE checks that the tests of the new version still contain the encoded messages in the file.
compare_messages() {
	local missing
	[ -e "$work/encoded" ] || find "$new" -path '*testdata*' -type f -size -1000 -exec awk 1 {} + | sort -u >"$work/encoded"
	missing=$(sort -u "$2" | comm -23 - "$work/encoded")
	if [ -s "$2" ] && [ -z "$missing" ]; then
		ok "wire: encoded messages of $1"
	else
		fail "wire: encoded messages of $1 have changed: $(echo "$missing" | cut -c1-80 | first_lines 3 300)"
	fi
}

# run_program NAME [ARGUMENT…] runs a program that checks itself, unless it has failed to compile.
run_program() {
	local name=$1
	shift
	[ -x "$work/programs/$name" ] || return
	if timeout 300 "$work/programs/$name" "$@" >"$work/out" 2>"$work/err" && grep -q '^ok' "$work/out"; then
		ok "programs/$name"
	else
		fail "programs/$name: $(grep -v '^ok' "$work/out" | tail -3 | tr '\n' ';') $(first_errors)"
	fi
}

# ------------------------------------------------------------------------------------------ nodes

declare -A pid # of the running nodes, by name

# start_node KITH NAME [FLAG…] starts a node with the configuration NAME.json in the current directory. Its
# local socket is NAME.sock.
start_node() {
	local kith=$1 name=$2
	shift 2
	"$kith" up -c "$name.json" --admin "$name.sock" "$@" >>"$name.out" 2>>"$name.log" &
	pid[$name]=$!
	wait_until 60 answers_or_exited "$kith" "$name" && kill -0 "${pid[$name]}" 2>/dev/null && return
	fail "node $name does not start: $(tail -2 "$name.log" | tr '\n' ';')"
	return 1
}

answers_or_exited() { "$1" --node "$2.sock" status || ! kill -0 "${pid[$2]}"; }

# stop_nodes KITH NAME… makes the nodes leave their network and waits until they have stopped.
stop_nodes() {
	local kith=$1 name rc
	shift
	for name; do "$kith" --node "$name.sock" leave >/dev/null 2>&1; done
	for name; do
		wait "${pid[$name]}"
		rc=$?
		[ $rc = 0 ] || fail "node $name exited with $rc"
	done
}

# wait_until SECONDS COMMAND… repeats the command until it succeeds.
wait_until() {
	local end=$((SECONDS + $1))
	shift
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || return 1
		sleep .1
	done
}

# json_value KEY prints the first value of the key in indented JSON.
json_value() { sed -n "s/^ *\"$1\": \"\{0,1\}\([^\",]*\)\"\{0,1\},\{0,1\}\$/\1/p" | head -1; }

generation() { "$1" --node "$2.sock" status -o json | json_value generation; }

# member_states KITH NAME prints a line such as "a alive" for each member that the node knows.
member_states() {
	"$1" --node "$2.sock" members -o json | awk -F'"' '
		/^    \{/ {name = state = ""}
		/^      "name"/ {name = $4}
		/^      "state"/ {state = $4}
		/^    \}/ {print name, state}'
}

# node_sees KITH NAME STATE… succeeds if the node reports all these states.
node_sees() {
	local kith=$1 name=$2 state
	shift 2
	member_states "$kith" "$name" >"$work/states.$name"
	for state; do grep -qx "$state" "$work/states.$name" || return 1; done
}

seen_states() { tr '\n' ' ' <"$work/states.$1"; }

# enter_member_directory NAME creates a directory with the certificates of a cluster, but without state files.
enter_member_directory() {
	mkdir "$work/$1" && cp -r "$work/pki" "$work/$1/" && cd "$work/$1" && rm -f pki/*.state
}

# write_member_config NAME ADDRESS FIELDS writes NAME.json, with additional JSON fields.
write_member_config() {
	cat >"$1.json" <<END
{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/$1.crt", "key_file": "pki/$1.key", "local_host": "$2", $3}
END
}

# start_member VERSION NAME [ARGUMENT…] starts programs/member, with the packages of the old or the new version.
start_member() {
	local version=$1 name=$2
	shift 2
	"$work/programs/$version-member" -name "$name" "$@" >"$name.out" 2>"$name.log" &
	pid[$name]=$!
}

# member_prints NAME LINE… waits until the member has printed these lines, in any order, and fails if it has
# printed any other.
member_prints() {
	local name=$1 line
	shift
	for line; do wait_until 60 grep -qxF "$line" "$name.out" || break; done
	expect "$(sort -u "$name.out" | tr '\n' ';')" "$(printf '%s\n' "$@" | sort | tr '\n' ';')"
}

# no_violations fails if a node in the current directory has logged that a peer violated a protocol.
no_violations() { ! grep -hiE 'breach|violation' ./*.log >&2; }

# stop_processes NAME… stops members and commands with SIGTERM, and waits until they have exited.
stop_processes() {
	local name
	for name; do kill "${pid[$name]}"; done
	for name; do wait "${pid[$name]}" || fail "$name exited with $?: $(tail -2 "$name.log" | tr '\n' ';')"; done
}

# ------------------------------------------------------------------------------------------ main program

# main "PARTS" "RECORDED_PARTS" ARGUMENT… runs the script with the arguments that README.md describes.
main() {
	local all=$1 recorded=$2 part
	shift 2
	case ${1:-} in
	--list) echo "$all" && return ;;
	--inside)
		run_parts "$all"
		return
		;;
	--record) record=$(realpath -e "${2:?--record needs a binary}") && all=$recorded && shift 2 || return 2 ;;
	*) record='' ;;
	esac
	parts=${*:-$all}
	for part in $parts; do
		[[ " $all " = *" $part "* ]] && continue
		echo "$0: $part is not one of: $all" >&2
		return 2
	done
	work=$(mktemp -d "${TMPDIR:-/tmp}/released.XXXXXX") || return
	trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
	mkdir "$work/bin" "$work/programs" "$work/home"
	old=$(realpath -m "${COMPAT_RELEASES:-$work}/$release")
	export work record parts old old_kith=$old/kith new_kith=$work/bin/kith
	build_release || return
	if [ -n "$record" ]; then
		ln -s "$record" "$new_kith"
	else
		check "build: the new command" go -C "$new" build -o "$new_kith" ./cmd/kith || return
	fi
	build
	run_isolated
	[ -e "$work/done" ] || fail "the checks were interrupted"
	[ ! -e "$work/failed" ]
}

# run_isolated runs the script again with the argument --inside, without the settings of the user, and if possible
# in a network namespace of its own, because the addresses of the nodes are fixed.
run_isolated() {
	local variable
	for variable in $(compgen -e | grep ^KITH_); do unset "$variable"; done
	export HOME=$work/home XDG_RUNTIME_DIR=$work/home XDG_CACHE_HOME=$work/home/cache PATH=$work/bin:$PATH
	if unshare -n true 2>/dev/null; then
		own_network=yes unshare -n bash "$0" --inside
	elif unshare -rn true 2>/dev/null; then
		own_network=yes unshare -rn bash "$0" --inside
	else
		bash "$0" --inside
	fi
}

# copy_data NAME copies the stored data of the release, so that the checks can change it.
copy_data() {
	cp -r "$here/data" "$work/$1"
	find "$work/$1" \( -name '*.key' -o -name '*.token' -o -name 'passphrase*' \) -exec chmod 600 {} + # git does not store this
}

# run_parts "PARTS" runs each part in a subshell, which kills the processes that a failed check has left.
run_parts() {
	local part
	[ -z "${own_network:-}" ] || ip link set lo up
	copy_data data
	cp -r "$work/data/cluster/pki" "$work/pki"
	for part in $1; do
		selected "$part" || continue
		rm -f "$work/ended"
		(
			trap 'jobs -pr | xargs -r kill -KILL; wait' EXIT
			"check_$part" || [ -e "$work/failed" ] || fail "$part: a step has failed"
			touch "$work/ended"
		)
		[ -e "$work/ended" ] || return
	done
	touch "$work/done"
}
