#!/usr/bin/env bash
# connections_test.sh runs the commands of docs/CONNECTIONS.md with PostgreSQL, sshd and a web server.
# package_test.sh runs it as root on a system that exists only for this test. The services are at member db1;
# member app1 has a network namespace of its own.
set -euo pipefail
# shellcheck source=tools/machine.sh
. /test/tools/machine.sh
mkdir connections && cd connections
trap '[ $? = 0 ] || cat log; pkill -x "kith|busybox"; systemctl stop postgresql; wait' EXIT

ip netns add app1
ip link add db1 type veth peer name app1 netns app1
ip address add 198.18.1.1/24 dev db1 && ip link set db1 up
app1() { KITH_NODE=app1 nsenter --net=/run/netns/app1 "$@"; }
db1() { KITH_NODE=db1 "$@"; }
app1 sh -c 'ip link set lo up && ip address add 198.18.1.2/24 dev app1 && ip link set app1 up'

# typed MEMBER COMMAND [MORE] runs a command that the example with the ID $transcript shows at the prompt of this member.
typed() {
	grep -qxF -e "$1\$ $2" -e "$1\$ $2 &" <<<"$(text "$transcript")" || fail "$transcript does not have the command $2"
	"$1" bash -c "$2 ${3:-}"
}

kith init --name db1 >/dev/null 2>&1
kith init --name app1 --seed 198.18.1.1:24080 >/dev/null 2>&1
db1 kith up -c db1.json >>log 2>&1 &
app1 kith up -c app1.json >>log 2>&1 &
eventually app1 kith ping db1 -n 1

systemctl start postgresql ssh
eventually runuser -u postgres -- psql -c "alter user postgres password 'test'"
export PGUSER=postgres PGPASSWORD=test
transcript=docs/CONNECTIONS.md#with-the-command
typed db1 'kith expose 5432' >>log 2>&1 &
typed app1 'kith forward 5432 db1:5432' >>log 2>&1 &
eventually prints 42 typed app1 'psql -h 127.0.0.1' '-c "select 6 * 7"'

transcript=docs/CONNECTIONS.md#unix-sockets
typed db1 'kith expose 5433 unix:/run/postgresql/.s.PGSQL.5432' >>log 2>&1 &
typed app1 'kith forward unix:/tmp/.s.PGSQL.5433 db1:5433' >>log 2>&1 &
runuser -u postgres -- createuser root # peer authentication sees the user of the node
eventually prints 42 typed app1 'psql -h /tmp -p 5433' '-U root -d postgres -c "select 6 * 7"'

mkdir -p DIR/photos /srv/share
echo cat | tee DIR/photos/cat.jpg >/srv/share/dog.jpg
busybox httpd -p 127.0.0.1:8000 -h DIR
transcript=docs/CONNECTIONS.md#reach-a-web-server
typed db1 'kith expose 80 8000 --name web' >>log 2>&1 &
forwards_web() {
	"$@" >>log 2>&1 &
	eventually prints cat app1 busybox wget -qO - http://127.0.0.1:8080/photos/cat.jpg
	pkill -INT -f '^kith forward 8080'
	wait $! || true # as after Ctrl-C
}
forwards_web typed app1 'kith forward 8080 @web'
forwards_web app1 kith forward 8080 db1:80

useradd --create-home --password '*' user
ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
install -D ~/.ssh/id_ed25519.pub ~user/.ssh/authorized_keys -m 644
printf 'StrictHostKeyChecking no\nUser user\n' >~/.ssh/config
transcript=docs/CONNECTIONS.md#log-in-with-ssh
typed db1 'kith expose 22' >>log 2>&1 &
eventually prints '^user' typed app1 "ssh -o ProxyCommand='kith connect %h 22' user@db1" whoami
text docs/CONNECTIONS.md#log-in-with-ssh:2 >>~/.ssh/config
prints '^user' at app1 'ssh db1' whoami
text docs/PROXY.md#other-programs:2 >>~/.ssh/config
prints '^user' at app1 'ssh db1.kith' whoami

# The same permanently.
transcript=docs/CONNECTIONS.md#with-the-command
db1 kith leave >/dev/null
printf '{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/db1.crt", "key_file": "pki/db1.key", "local_host": ":24080", %s}' \
	"$(text docs/CONNECTIONS.md#make-ports-and-forwards-permanent)" >db1.json
db1 kith up -c db1.json >>log 2>&1 &
eventually prints dog.jpg app1 kith cp db1:
eventually prints 42 typed app1 'psql -h 127.0.0.1' '-c "select 6 * 7"'
app1 kith leave >/dev/null
pkill -INT -f '^kith forward 5432'
eventually app1 sh -c '! ss -Hltn "sport = :5432" | grep -q .'
printf '{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/app1.crt", "key_file": "pki/app1.key", "seed_host": "198.18.1.1:24080", %s}' \
	"$(text docs/CONNECTIONS.md#make-ports-and-forwards-permanent:2)" >app1.json
app1 kith up -c app1.json >>log 2>&1 &
eventually prints 42 typed app1 'psql -h 127.0.0.1' '-c "select 6 * 7"'
echo "connections: PostgreSQL, HTTP, ssh and files"
