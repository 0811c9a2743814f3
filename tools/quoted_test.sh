#!/usr/bin/env bash
# quoted_test.sh runs the commands that the manual quotes in sentences and tables, and checks what it says about them.
# internal/check lists those that no test runs. package_test.sh runs this script as root on a system that exists only
# for the test, because the commands use fixed ports.
set -euo pipefail
# shellcheck source=tools/machine.sh
. /test/tools/machine.sh
mkdir quoted && cd quoted
trap '[ $? = 0 ] || cat /test/quoted/log; pkill -x "kith|nats-server|busybox" || true; wait' EXIT

home() { KITH_NODE=home "$@"; }
app1() { KITH_NODE=app1 "$@"; }
values=([PEER]=home [MEMBER]=home [ADDRESS]=127.0.0.1:24080 [FILE]=home.json [KEY]=phi_threshold [COMMAND]=call)

# fails CODE PATTERN COMMAND… succeeds if the command exits with that code, and a line of its output matches.
fails() {
	local out code=0
	out=$("${@:3}" 2>&1) || code=$?
	[ $code = "$1" ] && grep -Eq -- "$2" <<<"$out" && return
	printf '%s\n%s: exit code %d, want %d and a line like %s\n' "$out" "${*:3}" $code "$1" "$2" >&2
	return 1
}

start_cluster() {
	kith init --name home >>log 2>&1
	at env 'kith init --seed ADDRESS' '--name app1 --listen 127.0.0.1:0' >>log 2>&1
	prints 'home.json' at env 'kith config check FILE'
	prints 'cert_file.*home.json' at env 'kith config show FILE --origin'
	prints KITH_PHI_THRESHOLD at env 'kith config explain KEY'
	prints '^certificate +ok' at env 'kith doctor -c FILE' '|| true' # other results depend on the machine
	prints '^Example' at env 'kith COMMAND --help'
	at env 'kith up -c FILE' >>log 2>&1 &
	eventually home kith health
	at home 'kith events' >events.txt 2>>log &
	at home 'kith events -o json' >events.json 2>>log &
	eventually restart_app1_for_events
}

# The commands report only what happens after they have attached to the node.
restart_app1_for_events() {
	if app1 kith health; then app1 kith leave; fi
	setsid --fork kith up -c app1.json >>log 2>&1
	eventually home kith ping app1 -n 1
	grep -q app1 events.txt && grep -q '"app1"' events.json
}

test_members() {
	values[NAME]=home
	eventually prints 'app1' at app1 'kith members NAME'
	prints '"app1"' at app1 'kith members PEER -o json'
	prints '"home"' at app1 'kith ping -o json' 'home -n 1'
}

test_messages() {
	values[NAME]=notes values[PORT]=8081
	home kith serve 8081 --mode send --name notes -- tee -a notes >>log 2>&1 &
	eventually prints notes app1 kith ports
	at app1 'kith send PEER PORT' one
	at app1 'kith send @NAME' two
	at app1 'kith send --all @NAME' three
	for text in one two three; do eventually grep -q $text notes; done
}

test_topics() {
	values[TOPIC]=orders.new values[PATTERN]="'orders.*'" values[MESSAGE]=pizza
	at home 'kith sub PATTERN' >pattern.txt 2>>log &
	at home 'kith sub PATTERN -o json' >pattern.json 2>>log &
	at home 'kith sub TOPIC -o json' >topic.json 2>>log &
	eventually publish_to_all
	at app1 'kith pub TOPIC' <<<$'soup\r\nsalad'
	eventually grep -q 'orders.new.app1.soup$' pattern.txt
	eventually grep -q '"text": *"salad"' pattern.json
}

publish_to_all() {
	at app1 'kith pub TOPIC MESSAGE' && grep -q pizza pattern.txt && grep -q pizza pattern.json && grep -q pizza topic.json
}

test_tunnels() {
	mkdir DIR && echo page >DIR/index.html
	busybox httpd -p 127.0.0.1:8000 -h DIR
	busybox httpd -p 127.0.0.1:5432 -h DIR
	at home 'kith expose 80 8000' >>log 2>&1 &
	at app1 'kith proxy' >>log 2>&1 &
	eventually prints page curl -fsS http://home.localhost:24082
	values[PORT]=8001
	at app1 'kith forward 0.0.0.0:PORT' home:80 >>log 2>&1 &
	eventually prints page curl -fsS http://127.0.0.1:8001
	fails 7 'connect' curl -fsS 'http://[::1]:8001'

	at home "kith expose 5432 --to app1,'web-*'" >>log 2>&1 &
	eventually prints page app1 kith connect home 5432 <<<$'GET / HTTP/1.0\r\n\r'

	at home 'kith expose --files DIR' >>log 2>&1 &
	eventually prints index.html app1 kith cp home:
	if app1 kith cp home.json home: 2>>log; then fail "a member can write without --write"; fi
}

# The broker has a network of its own, because both ends of the tunnel use port 4222.
test_nats() {
	at broker 'nats-server -js -a 127.0.0.1' >>log 2>&1 &
	kith init --name broker --seed 198.18.2.1:24080 >>log 2>&1
	broker kith up -c broker.json >>log 2>&1 &
	eventually broker kith health
	at broker 'kith expose 4222' >>log 2>&1 &
	values[MEMBER]=broker
	at app1 'kith forward 4222 MEMBER:4222' >>log 2>&1 &
	eventually prints '^INFO .*"jetstream":true' bash -c 'head -n 1 </dev/tcp/127.0.0.1/4222'
}

test_ssh() {
	systemctl start ssh # connections_test.sh has created the user and the key
	at home 'kith expose 22' >>log 2>&1 &
	eventually prints '^user' at app1 "ssh -o ProxyCommand='kith connect %h 22' user@home" whoami
}

test_open_network() {
	at env 'kith devp2p listen --foobar --greet --discover lan' >lan.txt 2>&1 &
	at broker 'kith devp2p listen --foobar --greet --discover lan' >>log 2>&1 &
	eventually grep -q 'foo -> bar' lan.txt
	fails 6 'router' at env 'kith devp2p nat status' # this system has none
}

# join DIR TOKEN FLAG… gets a certificate in a new directory.
join() { mkdir "$1" && env -C "$1" kith join --no-up "${@:2}"; }

test_invitations() {
	local token
	values[NAME]=laptop
	join first "$(at home 'kith invite NAME' 2>>log)" >>log 2>&1
	fails 7 'laptop' at home 'kith invite NAME'
	join second "$(at home 'kith invite NAME --replace' 2>>log)" >>log 2>&1
	prints '"kith1_' at home 'kith invite -o json' phone
	join db "$(at home "kith invite 'db-*' --choose-names" 2>>log)" --name db-0 >>log 2>&1
	prints 'CN ?= ?db-0' openssl x509 -in db/pki/node.crt -noout -subject

	values[PREFIX]=worker
	token=$(at home "kith invite 'PREFIX-*'" 2>>log)
	values[ID]=$(home kith invitations | awk '$2 == "worker-*" { print $1 }')
	at home 'kith invitations extend ID --expires 90d' >>log
	prints '"worker-\*"' at home 'kith invitations -o json'
	join worker "$token" >>log 2>&1
	env -C worker kith up --set local_host=127.0.0.1:0 >>log 2>&1 &
	eventually prints '^worker-.* alive' home kith members
	at home 'kith invitations cancel ID' >>log
	fails 7 'cancelled' join late "$token"
	prints '^worker-.* alive' home kith members
	at home 'kith invitations cancel ID --revoke' >>log
	eventually prints '^worker-.* left' home kith members --past
}

test_certificates() (
	mkdir offline && cd offline
	at env 'kith init --offline-ca' '--name a' >>../log 2>&1
	if grep -q ca_key_file a.json; then fail "the node has the key of the CA"; fi
	kith certs node b --dir pki >>../log 2>&1
	cp pki/b.key old.key
	at env 'kith certs node b --dir pki --replace' >>../log 2>&1
	if cmp -s pki/b.key old.key; then fail "b has its old key"; fi

	cd pki
	values[NAME]=c values[DIR]=$PWD
	at env 'kith certs node NAME' >>../../log 2>&1
	cp c.key old.key && cp c.crt old.crt
	at env 'kith certs renew NAME' >>../../log 2>&1
	if cmp -s c.crt old.crt || ! cmp -s c.key old.key; then fail "the renewal has not replaced just the certificate"; fi
	at env 'kith certs revoke NAME' >>../../log 2>&1
	fails 2 revoked openssl verify -CAfile ca.pem -CRLfile ca.crl -crl_check c.crt
	at env 'kith certs node NAME --replace' >>../../log 2>&1
	prints OK openssl verify -CAfile ca.pem -CRLfile ca.crl -crl_check c.crt
	(cd / && at env 'kith certs revoke --dir DIR' b) >>../../log 2>&1
	fails 2 revoked openssl verify -CAfile ca.pem -CRLfile ca.crl -crl_check b.crt
)

test_conversions() {
	openssl x509 -in pki/home.crt -outform der | at env 'openssl x509 -inform der' >new.crt
	openssl pkey -in pki/home.key -outform der | at env 'openssl pkey -inform der' >new.key
	openssl crl2pkcs7 -nocrl -certfile pki/ca.pem | at env 'openssl pkcs7 -print_certs' >new.pem
	openssl pkcs12 -export -in pki/home.crt -inkey pki/home.key -passout pass: | at env 'openssl pkcs12 -nodes' '-passin pass:' >both.pem
	base64 pki/ca.pem | at env 'base64 -d' >decoded.pem
	chmod 600 new.key both.pem
	kith config check home.json --set ca_cert_file=new.pem --set cert_file=new.crt --set key_file=new.key >>log
	kith config check home.json --set ca_cert_file=decoded.pem --set cert_file=both.pem --set key_file=both.pem >>log
}

test_child_node() {
	local out
	values[PATH]=$PWD/child.sock
	kith init --name child --listen 127.0.0.1:0 >>log 2>&1
	out=$({
		echo '{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/child.crt", "key_file": "pki/child.key", "local_host": "127.0.0.1:0"}'
		eventually prints '"name": *"child"' at env 'curl --unix-socket PATH http://kith/v1/status'
	} | at env 'kith up -c - --while-stdin --admin PATH' 2>&1) || fail "the node does not exit normally: $out"
}

test_scripts() {
	kith certs node a --dir pki >>log 2>&1
	cp /test/examples/js/answer{,_handle}.js .
	at env 'kith types > kith.d.ts'
	grep -q P2PNat kith.d.ts
	echo 'console.log("service has run")' >service.js
	prints 'service has run' at env 'kith run --memory 256MiB --stack 1MiB --turn 10s --queue 1000 service.js'
	at env 'kith run --watch answer.js' 127.0.0.1:0 >>log 2>&1 &
	eventually prints HELLO kith --node a call self 8080 hello
	echo 'exports.handle = () => "changed";' >answer_handle.js
	eventually prints changed kith --node a call self 8080 hello
}

ip netns add broker
ip link add home type veth peer name broker netns broker
ip address add 198.18.2.1/24 dev home && ip link set home up
broker() { KITH_NODE=broker nsenter --net=/run/netns/broker "$@"; }
broker sh -c 'ip link set lo up && ip address add 198.18.2.2/24 dev broker && ip link set broker up'

start_cluster
for subject in members messages topics tunnels nats ssh open_network invitations certificates conversions child_node scripts; do
	"test_$subject"
done
echo "quoted commands: all work"
