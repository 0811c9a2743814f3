# A call delivers its header and its data intact between the nodes and the programs of both versions.
enter_cluster cluster
cat >record <<'END'
#!/bin/sh
# It writes the header and the checksum of the data into the file $1, and replies with them.
echo "${KITH_HEADER_TENANT:-none} $(cksum)" | tee "$1"
END
chmod +x record
start_four

# serve NAME VERSION NODE PORT offers a request port, and the next one for one-way messages.
serve() {
	in_background "$1-request" "$2" "$3" serve "$4" -- ./record /dev/null
	in_background "$1-send" "$2" "$3" serve $(($4 + 1)) --mode send -- ./record sent
	await_port c "$3" "$4"
	await_port d "$3" $(($4 + 1))
}

serve new-program new b 10
serve old-program old b 20
serve old-node new a 30

has_recorded() { expect "$(cat sent)" "$1"; }

# delivers TENANT VERSION NODE PEER PORT [FLAG…] makes a request and sends a message of each size.
delivers() {
	local size
	for size in 0 64 16350 1048576; do
		head -c $size /dev/urandom >data
		: >sent
		expect "$(on "$2" "$3" call --timeout "${patience}s" "${@:6}" "$4" "$5" - <data)" "$1 $(cksum <data)"
		on "$2" "$3" send --timeout "${patience}s" "${@:6}" "$4" $(($5 + 1)) - <data
		eventually has_recorded "$1 $(cksum <data)"
	done
}

header=(--header tenant=t1)
check 'a new node calls an old program of a new node' delivers t1 new d b 20 "${header[@]}"
check 'and a new program of an old node' delivers t1 new d a 30 "${header[@]}"
check 'an old node calls a new program of a new node' delivers t1 old c b 10 "${header[@]}"
check 'also without a header' delivers none old c b 10
check 'no member has violated a protocol' no_violations
stop_processes {new-program,old-program,old-node}-{request,send}
stop_processes a b c d
