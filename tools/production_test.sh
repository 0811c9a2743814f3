#!/usr/bin/env bash
# production_test.sh upgrades a service of the previous release, and then takes it through docs/PRODUCTION.md as a user
# with sudo. package_test.sh runs it as root on a system that exists only for this test.
#
# The installed service is the first signer, ams-1. The seeds r1 and r2 and the second signer ams-2 each have a network
# namespace, and a copy of the installed unit in which only the directories differ.
set -Eeuo pipefail
# shellcheck source=tools/machine.sh
. /test/tools/machine.sh
cd dist
declare -A address=([ams-1]=198.18.3.1 [ams-2]=198.18.3.2 [r1]=198.18.3.3 [r2]=198.18.3.4)
declare -A unit=([ams-1]=kith [ams-2]=kith-ams-2 [r1]=kith-r1 [r2]=kith-r2)
others=(r1 r2 ams-2)
all=(r1 r2 ams-2 ams-1)
at_seeds=(--at r1.example.com:443 --at r2.example.com:24080)

# step TEXT ticks the item of the checklist that has this text. None may be left at the end.
unticked=$(grep '^- \[ \]' /test/docs/PRODUCTION.md)
step() {
	[ "$(grep -cF "$1" <<<"$unticked")" = 1 ] || fail "the checklist must have one open item with: $1"
	unticked=$(grep -vF "$1" <<<"$unticked" || true)
}

# on MACHINE COMMAND… runs a command of the administrator there, and ask MACHINE ARGUMENT… one for its node.
on() { nsenter --net="/run/netns/$1" "${as_admin[@]}" "${@:2}"; }
ask() { on "$1" sudo kith --node "/run/${unit[$1]}/node.sock" "${@:2}"; }

# configure MACHINE FILTER edits a configuration with jq.
configure() {
	local file=/etc/${unit[$1]}/kith.json changed
	changed=$(admin sudo jq "$2" "$file")
	admin sudo tee "$file" <<<"$changed" >/dev/null
}

restart() {
	for machine; do
		admin sudo systemctl restart "${unit[$machine]}"
		eventually prints 'members .* 4 alive' ask "$machine" status
	done
}

# firewall MACHINE [RULE] admits only replies, Prometheus and what the rule accepts.
firewall() {
	on "$1" sudo nft "table inet kith { chain input { type filter hook input priority 0; policy drop;
		iif lo accept; ct state established,related accept; ip saddr ${address[ams-1]} tcp dport 24081 accept; ${2:-} }; }"
}

create_network() {
	ip netns attach ams-1 $$
	ip link add site type bridge
	ip address add "${address[ams-1]}/24" dev site
	ip link set site up
	for machine in "${others[@]}"; do
		ip netns add "$machine"
		ip link add "to-$machine" up master site type veth peer name eth0 netns "$machine"
		on "$machine" sudo sh -c "ip link set lo up && ip address add ${address[$machine]}/24 dev eth0 && ip link set eth0 up"
	done
	for machine in "${all[@]}"; do echo "${address[$machine]} $machine.example.com"; done >>/etc/hosts
}

upgrade() {
	local id
	admin bash -ec "$(text deploy/README.md#debian | sed 's/kith_0.10.0/kith_0.9.0/')"
	prints 'kith v0.9.0' admin sudo kith status
	id=$(ask ams-1 status -o json | jq -r .id)
	admin sudo kith invite 'worker-*' --ephemeral
	admin bash -ec "$(text docs/UPGRADING.md#upgrade-a-cluster | sed 's/VERSION/0.10.0/')"
	prints 'kith v0.10.0' admin sudo kith status
	prints "$id" admin sudo kith status -o json
	prints 'worker-\*' admin sudo kith invitations
}

add_machine() {
	local rename="s,(/etc/|/run/|/var/lib/|Directory=|--now )kith,\1${unit[$1]},g" invitation
	sed -E -e "$rename" -e "/^\[Service\]/a NetworkNamespacePath=/run/netns/$1" /usr/lib/systemd/system/kith.service \
		>"/etc/systemd/system/${unit[$1]}.service"
	install -d -o kith -g kith -m 750 "/etc/${unit[$1]}"
	invitation=$(admin bash -ec "$(text deploy/README.md#debian:2 | sed "s/ams-2/$1/")")
	on "$1" bash -ec "$(text deploy/README.md#debian:3 | sed -E "$rename")" <<<"$invitation"
}

# The limits belong to the kernel of the host, which the test must not change. So sysctl writes to files here.
raise_buffers() {
	for limit in rmem_max wmem_max; do
		echo 212992 >"/run/$limit"
		mount --bind "/run/$limit" "/proc/sys/net/core/$limit"
	done
	example docs/PRODUCTION.md#network admin
	for limit in rmem_max wmem_max; do
		prints '^7500000$' cat "/run/$limit"
		umount "/proc/sys/net/core/$limit"
	done
}

check_network() {
	step 'Each environment has its own CA' # which kith init has created
	step 'Two members can be dialled'
	for machine in "${others[@]}"; do add_machine "$machine"; done

	step 'Their firewalls admit'
	configure r1 '.local_host = "0.0.0.0:443"'
	restart r1
	firewall r1 'tcp dport 443 accept; udp dport 443 accept;'
	firewall r2 'tcp dport 24080 accept; udp dport 24080 accept;'

	step 'name both by host name'
	step 'names no load balancer'
	for machine in "${all[@]}"; do configure "$machine" 'del(.seed_host) | .seeds = ["r1.example.com:443", "r2.example.com:24080"]'; done
	restart "${all[@]}"
	fleet_token=$(admin sudo kith invite 'worker-*' --replace "${at_seeds[@]}")

	step 'UDP buffers are large enough'
	raise_buffers

	step 'links that lose packets'
	prints '^tcp_bbr$' cat /usr/lib/modules-load.d/kith.conf
	configure r2 '.bbr = true'
	restart r2

	step 'The cluster is within'
	eventually prints 'members +4, 4 alive' admin sudo kith status
}

check_signers() {
	step 'A signer does nothing else'
	for machine in ams-1 ams-2; do configure $machine '.relay = false'; done

	step 'There is a [second signer]'
	admin sudo install -o kith -g kith -m 600 /etc/kith/pki/ca.key /etc/kith-ams-2/pki/
	configure ams-2 '.ca_key_file = "pki/ca.key" | .renew_expired_days = 180'
	restart ams-1 ams-2
	for machine in ams-1 ams-2; do firewall $machine; done
	eventually prints 'worker-\*' ask ams-2 invitations

	step 'Each signer has a [backup]'
	at admin 'sudo tar -czf - -C / etc/kith var/lib/kith' '>~/kith.tgz'
	admin sudo systemctl stop kith
	rm -r /etc/kith /var/lib/kith
	admin sudo tar -xzf ~admin/kith.tgz -C /
	restart ams-1
	prints 'worker-\*' admin sudo kith invitations
}

# visit NAME TOKEN runs a node of the administrator that has nothing but a token.
visit() {
	admin mkdir "/home/admin/$1"
	on r2 env -C "/home/admin/$1" KITH_INVITATION="$(grep -o 'kith1_[a-z0-9]*' <<<"$2")" \
		kith up --set local_host=0.0.0.0:0 --admin "/home/admin/$1.sock" &
	eventually visitor "$1" ping r1 -n 1
}
visitor() { admin kith --node "/home/admin/$1.sock" "${@:2}"; }
fetch() { "$@" <<<$'GET /LICENSE HTTP/1.0\r\n\r'; }

check_access() {
	step 'have the entry'
	for machine in "${all[@]}"; do configure "$machine" '.allow = {"*": []} | .providers = {"*": [], echo: ["r*"]}'; done
	step 'Permanent ports and forwards'
	systemd-run --quiet --unit web --property NetworkNamespacePath=/run/netns/r1 busybox httpd -f -p 127.0.0.1:8000 -h /test
	for machine in r1 r2; do
		configure $machine '.serve = [{port: 7, name: "echo", mode: "request", command: ["cat"]}] | .allow["@echo"] = ["ams-1", "worker-*"]'
	done
	configure r1 '.serve += [{port: 80, address: "127.0.0.1:8000"}] | .allow["80"] = ["r2", "bob"]'
	configure r2 '.forward = [{listen: "127.0.0.1:8080", to: "r1:80"}]'
	admin sudo systemctl reload "${unit[@]}"
	eventually prints Apache on r2 curl -fsS http://127.0.0.1:8080/LICENSE

	step 'Exposed services do not'
	eventually fails 7 'not allowed' fetch ask ams-2 connect r1 80

	step 'Outsiders are [guests]'
	visit bob "$(admin sudo kith invite bob --only r1:80 --until 14d "${at_seeds[@]}")"
	eventually prints Apache fetch visitor bob connect r1 80
	values[NAME]=bob
	at admin 'sudo kith certs revoke NAME'
	eventually prints '^bob .* left' ask r1 members --past
	visitor bob leave || true # it also exits by itself

	step 'Images contain no key'
	visit worker "$fleet_token"
	eventually prints '^hello' visitor worker call @echo hello
	visitor worker leave
	wait
}

check_nodes() {
	step 'restarts each node'
	admin sudo systemctl kill --signal KILL kith-r2
	eventually prints '^1$' systemctl show kith-r2 --value -p NRestarts
	eventually prints Apache on r2 curl -fsS http://127.0.0.1:8080/LICENSE

	step 'persistent, writable disk'
	for machine in "${all[@]}"; do eventually admin sudo test -s "/var/lib/${unit[$machine]}/state.crl"; done

	step 'Each service has two providers'
	admin sudo systemctl stop kith-r2
	eventually prints '^hello' admin sudo kith call @echo hello --timeout 5s
	restart r2

	step 'Go programs watch' # this is for the authors of programs, and has no step for the service
}

check_monitoring() {
	local targets=''
	step 'reachable only from a network'
	for machine in "${all[@]}"; do
		configure "$machine" ". + {dash: \"${address[$machine]}:24081\", dash_token_file: \"dash.token\", dash_hosts: [\"$machine.example.com\"]}"
		targets+="\"$machine.example.com:24081\", "
	done
	restart ams-1
	for machine in "${others[@]}"; do admin sudo install -o kith -m 400 /var/lib/kith/state.dash.token "/etc/${unit[$machine]}/dash.token"; done
	restart "${others[@]}"
	fails 22 401 admin curl -fsS http://ams-1.example.com:24081/metrics

	step 'Prometheus scrapes every member'
	admin sudo install -o prometheus -m 400 /var/lib/kith/state.dash.token /etc/prometheus/kith.token
	admin sudo cp /test/deploy/prometheus/kith.rules.yml /etc/prometheus/
	text docs/OPERATIONS.md#metrics-and-alerts | sed -e "s/targets: \[[^]]*/targets: [$targets/" -e '1i global: {scrape_interval: 2s}' |
		admin sudo tee /etc/prometheus/prometheus.yml
	admin sudo systemctl start prometheus
	eventually prints '=> 4 ' promtool query instant http://127.0.0.1:9090 'sum(kith_joined)'
	prints '"name":"Kith' curl -fsS http://127.0.0.1:9090/api/v1/rules

	step 'restart a node only for'
	for machine in "${all[@]}"; do admin curl -fsS "http://$machine.example.com:24081/livez"; done

	step 'is collected elsewhere'
	prints 'bob .* accepted' ask r1 log
	configure r1 '.access_log = "/dev/stdout"'
	restart r1
	eventually prints Apache on r2 curl -fsS http://127.0.0.1:8080/LICENSE
	eventually prints '"event":"accepted","member":"r2"' admin sudo journalctl -u kith-r1
	[ ! -e /var/lib/kith-r1/state.access.log ] || fail "a file has replaced standard output"
}

check_doctor() {
	step 'passes on each machine'
	[ -z "$unticked" ] || fail "the test does not follow: $unticked"
	for machine in "${others[@]}"; do eventually ask "$machine" doctor; done
	for seed in r1 r2; do eventually prints "^seed +ok .*$seed.example.com" admin sudo kith doctor; done
}

remove_all() {
	systemctl disable --now "${unit[@]}" prometheus
	systemctl stop web
	dpkg --purge kith
	rm -r /etc/kith* /etc/sysctl.d/kith.conf
	nft delete table inet kith
	ip link delete site
	ip -all netns delete
}

exec 3>&1
trap '[ $? = 0 ] || tail -n 80 /test/production.log >&3' EXIT
for part in create_network upgrade check_{network,signers,access,nodes,monitoring,doctor} remove_all; do
	$part >>/test/production.log 2>&1
	echo "production: $part, after $SECONDS s"
done
