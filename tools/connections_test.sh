#!/usr/bin/env bash
# connections_test.sh runs the commands of docs/CONNECTIONS.md and FILES.md with PostgreSQL, sshd and a web server.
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

kith init --name db1 >/dev/null 2>&1
kith init --name app1 --seed 198.18.1.1:24080 >/dev/null 2>&1
db1 kith up -c db1.json >>log 2>&1 &
app1 kith up -c app1.json >>log 2>&1 &
eventually app1 kith ping db1 -n 1

systemctl start postgresql ssh
eventually runuser -u postgres -- psql -c "alter user postgres password 'test'"
export PGUSER=postgres PGPASSWORD=test
at db1 'kith expose 5432' >>log 2>&1 &
at app1 'kith forward 5432 db1:5432' >>log 2>&1 &
eventually prints 42 at app1 'psql -h 127.0.0.1' '-c "select 6 * 7"'

at db1 'kith expose 5433 unix:/run/postgresql/.s.PGSQL.5432' >>log 2>&1 &
at app1 'kith forward unix:/tmp/.s.PGSQL.5433 db1:5433' >>log 2>&1 &
runuser -u postgres -- createuser root # peer authentication sees the user of the node
eventually prints 42 at app1 'psql -h /tmp -p 5433' '-U root -d postgres -c "select 6 * 7"'

mkdir -p DIR/photos /srv/share
echo cat | tee DIR/photos/cat.jpg >/srv/share/dog.jpg
busybox httpd -p 127.0.0.1:8000 -h DIR
at db1 'kith expose 80 8000 --name web' >>log 2>&1 &
for command in 'kith forward 8080 db1:80' 'kith forward 8080 @web'; do
	at app1 "$command" >>log 2>&1 &
	eventually prints cat app1 busybox wget -qO - http://127.0.0.1:8080/photos/cat.jpg
	pkill -INT -f '^kith forward 8080'
	wait $! || true # as after Ctrl-C
done

useradd --create-home --password '*' user
ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
install -D ~/.ssh/id_ed25519.pub ~user/.ssh/authorized_keys -m 644
printf 'StrictHostKeyChecking no\nUser user\n' >~/.ssh/config
at db1 'kith expose 22' >>log 2>&1 &
eventually prints '^user' at app1 "ssh -o ProxyCommand='kith connect %h 22' user@db1" whoami
text docs/CONNECTIONS.md#with-the-command >>~/.ssh/config
prints '^user' at app1 'ssh db1' whoami
text docs/PROXY.md#other-programs:2 >>~/.ssh/config
prints '^user' at app1 'ssh db1.kith' whoami

at db1 'kith expose --files DIR --write' >>log 2>&1 &
eventually prints photos at app1 'kith cp db1:'
at app1 'kith cp db1:photos/cat.jpg .' >/dev/null
cmp cat.jpg DIR/photos/cat.jpg
tar -cf backup.tar cat.jpg
mkdir -p photos && echo notes | tee notes.txt >photos/mouse.jpg
at app1 'kith cp backup.tar notes.txt db1:' >/dev/null
cmp backup.tar DIR/backup.tar
at app1 'kith cp -r photos db1:' >/dev/null
cmp photos/mouse.jpg DIR/photos/mouse.jpg
at app1 'kith cp - db1:shop.sql' <notes.txt >/dev/null
prints '^notes' at app1 'kith cp db1:shop.sql -'

# The same permanently.
db1 kith leave >/dev/null
printf '{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/db1.crt", "key_file": "pki/db1.key", "local_host": ":24080", %s}' \
	"$(text docs/CONNECTIONS.md#with-the-command:2)" >db1.json
db1 kith up -c db1.json >>log 2>&1 &
eventually prints dog.jpg at app1 'kith cp db1:'
eventually prints 42 at app1 'psql -h 127.0.0.1' '-c "select 6 * 7"'
app1 kith leave >/dev/null
pkill -INT -f '^kith forward 5432'
eventually app1 sh -c '! ss -Hltn "sport = :5432" | grep -q .'
printf '{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/app1.crt", "key_file": "pki/app1.key", "seed_host": "198.18.1.1:24080", %s}' \
	"$(text docs/CONNECTIONS.md#with-the-command:3)" >app1.json
app1 kith up -c app1.json >>log 2>&1 &
eventually prints 42 at app1 'psql -h 127.0.0.1' '-c "select 6 * 7"'
echo "connections: PostgreSQL, HTTP, ssh and files"
