# A cluster upgrades one node at a time, and goes back, as docs/UPGRADING.md describes. Each step of the changelog can be
# taken while the node is still old, and keeps it working as a new one.
enter_cluster cluster
start_member old a "\"serve\": [$echo_port], \"ca_key_file\": \"pki/ca.key\""
start_member old b "\"serve\": [$echo_port]"
await_members a b

# replace VERSION NAME restarts a member with another version, and with the same files.
replace() {
	stop_processes "$2"
	kith config check "$2.json" >&2
	start_node "$1" "$2"
	eventually on "$1" "$2" health
	await_members a b
	calls a b
	calls b a
}

# ------------------------------------------------------------------------------------------ the upgrade

check 'the signer is upgraded first' replace new a
check 'then the other member' replace new b

# ------------------------------------------------------------------------------------------ the steps

check 'the new command refuses kith invite --force' exits 2 on new a invite forced --force
check 'it names the flag' says 'unknown flag --force'
for of in old new; do check "without it, the $of command makes a token that works" joins $of by-$of "$(invite $of by-$of)" by-$of; done

# ------------------------------------------------------------------------------------------ the way back

check 'a member goes back' replace old b
check 'and so does the signer' replace old a
check 'no file was rejected' no_rejected_files
check 'no member has violated a protocol' no_violations
stop_processes a b
