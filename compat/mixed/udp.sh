# The previous release carries no UDP. Its members must not disturb the tunnels of others, and each side says what is wrong.

# echoes PORT NUMBER sends the numbers up to this one in one datagram.
echoes() { seq "$2" | probe udp-send "127.0.0.1:$1" | cmp - <(seq "$2") >&2; }

# is_explained PORT FORWARD PATTERN
is_explained() {
	exits 1 echoes "$1" 1
	has "$3" <"$2.log"
}

old_caller_fails() {
	attempt on old c connect --timeout "${patience}s" b 53 2>"$work/stderr"
	[ "$status" != 0 ]
	says 'wrong mode'
}

old_node_refuses_service() {
	attempt on new c expose 53 "udp:$service" 2>"$work/stderr"
	[ "$status" != 0 ]
	says 'too old to carry UDP'
}

enter_cluster cluster
start_service echo
probe udp-echo "$service" 2>udp.log &
track udp
start_four "\"serve\": [{\"port\": 70, \"address\": \"$service\"}]"
in_background expose new b expose 53 "udp:$service"
in_background to-new new d forward udp:5300 b:53
in_background to-old new d forward udp:5301 a:70
in_background at-old new c forward udp:5302 b:53
await_port c b 53
check 'a short datagram between new members' eventually echoes 5300 10
check 'a long datagram between new members' eventually echoes 5300 10000
check 'a forward to an old member names the cause' eventually is_explained 5301 to-old 'does not carry UDP.*0.10.0'
check 'an old member that connects to a UDP port gets an error' old_caller_fails
check 'a forward at an old node names the cause' eventually is_explained 5302 at-old 'too old to carry UDP'
check 'an old node refuses a UDP service' old_node_refuses_service
check 'TCP still reaches the old member' tunnels new d a
check 'UDP still reaches the new member' eventually echoes 5300 10
stop_processes at-old to-old to-new expose a b c d
check 'no node has seen a violation' no_violations
