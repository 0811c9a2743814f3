#!/usr/bin/env bash
# home_test.sh [SCENARIO…] tests docs/HOME.md with the programs that it names, and UDP between two homes during faults.
# It needs root. Each scenario has its own network, mounts and process IDs, so it reaches no other machine and leaves
# nothing running. KITH may name the command, which is otherwise built.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
# shellcheck source=test/https/lab.sh
. "$root/test/https/lab.sh"
# shellcheck source=test/https/run.sh
. "$root/test/https/run.sh"

# start_cluster [KIND] joins nas and laptop, each behind its own router. KIND is the function that creates the laptop's.
start_cluster() {
	mount -t tmpfs none /var/log # mosh records its logins
	mkdir pub
	env -C pub kith init --name pub >init.log 2>&1
	start pub pub kith up -c pub.json
	eventually kith --node pub members
	home nas 1
	"${1:-home}" laptop 2
	member nas
	node[nas]=$!
	member laptop
	node[laptop]=$!
}
declare -A node # the process IDs

# block ID prints a block of the guide.
block() { env -C "$root" example "$1"; }

# type_in ID runs each command of a console block on the machine of its prompt. A command that is followed by output
# is repeated until it prints that.
type_in() {
	local lines i machine command
	block "$1" >block.txt
	mapfile -t lines <block.txt
	for i in "${!lines[@]}"; do
		[[ ${lines[i]} =~ ^([a-z]+)\$\ (.*) ]] || continue
		machine=${BASH_REMATCH[1]} command=${BASH_REMATCH[2]}
		if [[ ${lines[i + 1]:-$ } == *'$ '* ]]; then
			as_user "$machine" "$command" >>"typed-$machine.log" 2>&1 || fail "${lines[i]}"
		else
			eventually prints "^${lines[i + 1]}\$" as_user "$machine" "$command"
		fi
	done
}

# as_user MACHINE LINE runs as root, but only a line with sudo may change the network or listen at a low port.
as_user() {
	local user=(setpriv '--bounding-set=-net_admin,-net_bind_service')
	[[ $2 != sudo\ * ]] || user=()
	on "$1" env -C "$1" KITH_NODE="$1" "${user[@]}" bash -c "${2#sudo }" </dev/null
}

# start_site LINES BODY runs nginx at home.
start_site() {
	cat >nginx.conf <<-END
		daemon off; user root; pid $PWD/nginx.pid; events {}
		http {
			access_log off;
			$(printf "%s_temp_path $PWD/nginx;" client_body proxy fastcgi uwsgi scgi)
			server { $1
				ssl_certificate $PWD/web.crt; ssl_certificate_key $PWD/web.key;
				return 200 "$2";
			}
		}
	END
	start nas nginx nginx -e stderr -c "$PWD/nginx.conf"
}

# site_sees_visitor CA_FILE checks the address of the visitor's router, although the visitor claims another.
site_sees_visitor() {
	home visitor 3
	eventually prints '^from 198.18.3.1$' on visitor curl -fsS -m 10 --cacert "$1" -H 'X-Forwarded-For: 192.0.2.1' https://example.com/
}

laptop_is_denied() { eventually prints 'denied|not allowed|may not' kith --node laptop connect nas "$1" </dev/null; }

scenario_caddy() {
	start_cluster
	start_site 'listen 127.0.0.1:8000;' "from \$http_x_forwarded_for"
	type_in docs/HOME.md#a-web-site
	printf '{\nadmin off\nlocal_certs\nskip_install_trust\n}\n' >Caddyfile
	block docs/HOME.md#a-web-site:2 >>Caddyfile
	install -d -o caddy caddy
	chmod a+rX . Caddyfile
	start pub caddy HOME="$PWD/caddy" setpriv --reuid caddy --regid caddy --clear-groups --{inh,ambient}-caps=+net_bind_service \
		caddy run --adapter caddyfile --config "$PWD/Caddyfile"
	site_sees_visitor caddy/.local/share/caddy/pki/authorities/local/root.crt
	laptop_is_denied 80
}

scenario_tls() {
	start_cluster
	start_site "$(block docs/HOME.md#keep-tls-at-home:2)" "from \$remote_addr"
	type_in docs/HOME.md#keep-tls-at-home
	site_sees_visitor web.crt
	laptop_is_denied 443
}

# The game's client needs a display, so two players send only its first datagram. The server answers each with a
# reliable control packet that assigns a peer ID.
scenario_game() {
	local player ids=()
	start_cluster
	printf 'ipv6_server = false\nserver_announce = false\n' >game.conf
	start nas game /usr/games/minetestserver --config "$PWD/game.conf" --world "$PWD/game/world" --gameid minetest --logfile ''
	type_in docs/HOME.md#a-game-server
	for player in 3 4; do
		home "player$player" "$player"
		eventually prints '^4f45740300010003....0001' greet_game "player$player"
		ids+=("$(cut -c 25-28 output.log)")
	done
	[ "${ids[0]}" != "${ids[1]}" ] || fail 'the server takes two players for one'
}

greet_game() {
	printf '\x4f\x45\x74\x03\x00\x00\x00\x01' | on "$1" socat -t 2 - UDP4:example.com:30000 | od -A n -t x1 | tr -d ' \n'
}

# start_resolver has a record that is too long for UDP, and one that needs a large datagram.
start_resolver() {
	local text
	text=$(printf '%0230d' 0)
	start nas dnsmasq dnsmasq --keep-in-foreground --conf-file=/dev/null --user=root --pid-file= --log-facility=- --no-resolv --no-hosts \
		--listen-address=127.0.0.1 --bind-interfaces --host-record=printer.home.arpa,192.168.1.9 \
		--txt-record="large.home.arpa$(printf ",$text%.0s" {1..5})" --txt-record="long.home.arpa$(printf ",$text%.0s" {1..8})"
}

ask() { on laptop dig +tries=1 +time=2 @127.0.0.1 -p 5300 "$@"; }

scenario_dns() {
	start_cluster
	start_resolver
	type_in docs/HOME.md#dns
	eventually prints 'flags:.* tc' ask +ignore long.home.arpa TXT
	eventually prints 'TXT.*"0{230}"' ask long.home.arpa TXT
	grep -q 'SERVER.*(TCP)' output.log || fail 'the long answer has not used TCP'
	resolver_becomes_open
}

# resolver_becomes_open confirms the guide's warning, although dnsmasq listens only on loopback.
resolver_becomes_open() {
	home visitor 3
	start nas public kith --node nas expose 55 udp:53 --to pub
	start pub public kith --node pub forward udp:0.0.0.0:53 nas:55
	eventually prints '^192.168.1.9$' on visitor dig +short +tries=1 +time=2 @198.18.0.1 printer.home.arpa
}

# The router at home stands for any machine there: it has no route to the phone.
scenario_wireguard() {
	local keys
	start_cluster
	home phone 3
	mount -t tmpfs -o mode=700 none /etc/wireguard
	umask 077
	type_in docs/HOME.md#wireguard-for-phones-and-whole-networks
	wg genkey >phone.key
	keys="s|NAS_PRIVATE_KEY|$(<nas/nas.key)|; s|NAS_PUBLIC_KEY|$(wg pubkey <nas/nas.key)|"
	keys+="; s|PHONE_PRIVATE_KEY|$(<phone.key)|; s|PHONE_PUBLIC_KEY|$(wg pubkey <phone.key)|"
	block docs/HOME.md#wireguard-for-phones-and-whole-networks:2 | sed "$keys" >app.conf
	block docs/HOME.md#wireguard-for-phones-and-whole-networks:3 | sed "$keys" >/etc/wireguard/wg0.conf
	on nas sysctl -q net.ipv4.ip_forward=0 # a new namespace may inherit 1
	type_in docs/HOME.md#wireguard-for-phones-and-whole-networks:4
	on phone wg-quick up ./app.conf >phone.log 2>&1 || fail 'the configuration of the phone'
	eventually full_ping phone 10.8.0.1
	eventually full_ping phone 192.168.1.1
	on nas wg-quick down wg0 >>typed-nas.log 2>&1 || fail 'wg-quick down'
}

# full_ping MACHINE ADDRESS sends the largest packet that WireGuard allows by default.
full_ping() { on "$1" ping -c 1 -w 2 -s 1392 -M 'do' "$2"; }

# tunnel PORT leads a UDP port of the laptop to the same port at home.
tunnel() {
	start nas "expose$1" kith --node nas expose "$1" "udp:$1" --to laptop
	start laptop "forward$1" kith --node laptop forward "udp:$1" "nas:$1"
}

start_wireguard() {
	tunnel 51820
	(umask 077 && wg genkey >nas.key && wg genkey >laptop.key)
	wireguard_end nas 1 listen-port 51820 peer "$(wg pubkey <laptop.key)" allowed-ips 10.8.0.2
	wireguard_end laptop 2 peer "$(wg pubkey <nas.key)" allowed-ips 10.8.0.1 endpoint 127.0.0.1:51820
}

# wireguard_end MACHINE NUMBER SETTING…
wireguard_end() {
	start "$1" "wg$1" wireguard-go -f "wg$1"
	eventually on "$1" wg set "wg$1" private-key "$1.key" "${@:3}"
	ip -n "$1" addr add "10.8.0.$2/24" dev "wg$1"
	ip -n "$1" link set "wg$1" up
}

# start_download fetches one file, and reads it slowly while the file "slowly" exists.
start_download() {
	tunnel 4433
	mkdir www
	head -c 64M /dev/urandom >www/file
	echo yes >www/ready
	start nas www gtlsserver --quiet --timeout=2m 127.0.0.1 4433 "$PWD/web.key" "$PWD/web.crt"
	eventually on laptop http3get https://localhost:4433/ready
	touch slowly
	on laptop http3get https://localhost:4433/file 2>download.log | read_slowly >downloaded &
	download=$!
}

read_slowly() {
	while [ -e slowly ]; do
		head -c 32K
		sleep 0.25
	done
	cat
}

has_downloaded() { [ "$(stat -c %s downloaded)" -ge "$1" ]; }

start_mosh() {
	local key
	tunnel 60001
	export LC_ALL=C.UTF-8
	on nas env MOSH_SERVER_NETWORK_TMOUT=600 mosh-server new -i 127.0.0.1 -p 60001 -- sh >mosh.log 2>&1 </dev/null
	key=$(awk '/^MOSH CONNECT/ { print $4 }' mosh.log)
	on laptop tmux -S tmux.sock -f /dev/null new-session -d "MOSH_KEY=$key mosh-client 127.0.0.1 60001"
}

# all_work EVENT checks each program. The shell in mosh counts the checks, which proves that it is still the same.
all_work() {
	local began=$SECONDS size
	size=$(stat -c %s downloaded)
	tmux -S tmux.sock send-keys "echo check \$((count += 1))" Enter
	eventually prints 'TXT.*"0{230}"' ask +ignore large.home.arpa TXT
	eventually full_ping laptop 10.8.0.1
	eventually prints "check $((++checks))\$" tmux -S tmux.sock capture-pane -p
	eventually has_downloaded $((size + 256 * 1024)) # more than the window and the pipe hold
	echo "$1: all four work after $((SECONDS - began)) s"
}
checks=0

# restart MACHINE SIGNAL
restart() {
	kill "-$2" "${node[$1]}"
	wait "${node[$1]}" 2>/dev/null || [ "$2" = KILL ] || fail "$1 has not stopped cleanly"
	start "$1" "$1" kith up -c kith.json
	node[$1]=$!
}

# renumber MACHINE NUMBER gives the machine's router another public address, of which the machine learns nothing.
renumber() {
	ip -n "r$1" addr flush dev eth0
	ip -n "r$1" addr add "198.18.$2.1/16" dev eth0
}

# roam MACHINE NUMBER also changes the machine's own address, as in another wireless network.
roam() {
	ip -n "$1" addr flush dev eth0
	renumber "$@"
	ip -n "r$1" addr add "192.168.$2.1/24" dev "to-$1"
	ip -n "$1" addr add "192.168.$2.2/24" dev eth0
	ip -n "$1" route add default via "192.168.$2.1"
}

# survive_faults KIND CARRIER starts each program once, and no command of Kith a second time.
survive_faults() {
	local fault
	start_cluster "$1"
	certificate web -subj /CN=localhost -addext subjectAltName=DNS:localhost
	start_resolver
	type_in docs/HOME.md#dns
	start_wireguard
	start_download
	start_mosh
	all_work start
	for fault in 'restart nas TERM' 'restart laptop TERM' 'restart nas KILL' 'restart laptop KILL' 'renumber nas 11' 'roam laptop 12'; do
		eventually has_carrier laptop nas "$2"
		$fault
		all_work "$fault"
	done
	rm slowly
	wait "$download" || fail 'the download has failed'
	cmp www/file downloaded || fail 'the download has changed the file'
}

scenario_direct() { survive_faults home quic; }

scenario_relayed() { survive_faults home_without_udp relay; }

# This replaces the function of run.sh.
build() {
	go build -o "$work/bin/" ./internal/manual/example
	go -C test/http3get build -o "$work/bin/" .
	if [ -n "${KITH:-}" ]; then cp "$KITH" "$work/bin/kith"; else go build -o "$work/bin/" ./cmd/kith; fi
}

prepare() { :; }

run_all() { run caddy tls game dns wireguard direct relayed; }

main "$@"
