//go:build linux

package main

// A system is a way from the laptop to the service.
type system struct {
	name       string
	natA, natB string // of the routers; without one, b is public
	start      string // the script that starts the tunnel
	host       string // to which the laptop then connects
}

// Kith has its default settings, except in kithBBR, so the routers decide the carrier.
var systems = []system{
	{"tcp", nat, "", "", addrB},
	{"ssh", nat, "", startSSH, "127.0.0.1"},
	{"nebula", nat, "", startNebula, "10.99.0.2"},
	{"kith tcp", nat, "", "carrier=tcp" + startKith, "127.0.0.1"},
	{kithBBR, nat, "", `carrier=tcp keys='"bbr": true,'` + startKith, "127.0.0.1"},
	{"kith quic", nat, nat, "carrier=quic" + startKith, "127.0.0.1"},
	{"kith relay", nat + " fully-random", nat, "carrier=relay" + startKith, "127.0.0.1"},
	{kithProxy, nat, "", "carrier=tcp" + startKith + startProxy, "127.0.0.1"},
}

// kithProxy carries only HTTP.
const kithProxy = "kith proxy"

// kithBBR has the key bbr, whereas the machines keep the algorithm of the case.
const kithBBR = "kith bbr"

const nat = "masquerade"

// functions are available to the scripts. congestion chooses the congestion control of TCP, whatever
// this machine uses; a namespace may do that only for single routes. That includes the local routes, over which
// programs reach their tunnel.
const functions = `
b=` + addrB + ` s=` + addrS + ` port=` + servicePort + `
export PATH="$PWD/..:$PATH" XDG_RUNTIME_DIR="$PWD"
start() { log=$1.log; ip netns exec "$@" >>"$log" 2>&1 </dev/null & }
await() {
	for _ in $(seq 150); do
		if "$@" >/dev/null 2>&1; then return; fi
		sleep 0.2
	done
	echo "no success within 30 s: $*" >&2
	return 1
}
congestion() {
	for machine in a b s; do
		ip -4 -n $machine route show table all | grep -v ^broadcast |
			sed -E "s/ (linkdown|congctl $1)//g; s/.*/route change & congctl $1/" | ip -n $machine -batch -
	done
}
`

const startSSH = `
ssh-keygen -q -t ed25519 -N '' -f key
mkdir /run/sshd
start b "$(command -v sshd)" -D -e -f /dev/null -h "$PWD/key" -o "AuthorizedKeysFile $PWD/key.pub" -o 'StrictModes no' \
	-o 'AuthenticationMethods publickey' -o 'PidFile none'
await grep listening b.log
start a ssh -F /dev/null -i key -o 'IdentitiesOnly yes' -o 'IdentityAgent none' -o 'BatchMode yes' \
	-o 'UserKnownHostsFile known_hosts' -o 'StrictHostKeyChecking accept-new' -N -L $port:127.0.0.1:$port $b`

const startNebula = `
nebula-cert ca -name wan
number=3 lighthouse='{am_lighthouse: true}' known='{}'
for machine in s b a; do
	nebula-cert sign -name $machine -ip 10.99.0.$number/24
	cat >$machine.yml <<END
pki: {ca: ca.crt, cert: $machine.crt, key: $machine.key}
lighthouse: $lighthouse
static_host_map: $known
listen: {host: 0.0.0.0, port: 4242}
punchy: {punch: true}
firewall:
  inbound: [{host: any, proto: any, port: any}]
  outbound: [{host: any, proto: any, port: any}]
END
	start $machine nebula -config $machine.yml
	await grep 'interface is active' $machine.log
	number=$((number - 1)) lighthouse='{hosts: [10.99.0.3]}' known="{10.99.0.3: ['$s:4242']}"
done
await sh -c 'ip -n a route | grep 10.99'`

const startKith = `
kith certs ca --dir pki
kith certs node a b s --dir pki
for machine in s b a; do
	cat >$machine.json <<END
{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/$machine.crt", "key_file": "pki/$machine.key",
$keys "local_host": "0.0.0.0:38080", "seeds": ["$s:38080"]}
END
	start $machine kith up -c $machine.json --admin $machine.sock
	await kith --node $machine.sock health
done
start b kith --node b.sock expose $port
await kith --node a.sock ping b -n 1
await sh -c "kith --node a.sock peers | grep -E ' b .* $carrier\$'"
start a kith --node a.sock forward $port b:$port`

const startProxy = `
start a kith --node a.sock proxy --listen ` + proxyPort + `
await grep 127.0.0.1:` + proxyPort + ` a.log`
