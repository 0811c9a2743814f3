#!/usr/bin/env bash
# proxy.sh [ROUNDS [MEGABYTES]] compares downloads through kith proxy and kith forward, between two nodes on
# loopback. It needs kith in the PATH, curl and python3, and exits with 1 if the median of a protocol is below 0.8
# of the rate of kith forward in the same round.
set -euo pipefail
rounds=${1:-9} megabytes=${2:-500}
XDG_RUNTIME_DIR=$(mktemp -d)
export XDG_RUNTIME_DIR KITH_NODE=client
cd "$XDG_RUNTIME_DIR"
trap 'jobs -p | xargs -r kill; wait; rm -r "$XDG_RUNTIME_DIR"' EXIT

# await PATTERN FILE prints the first match, as soon as a program has written it.
await() {
	for _ in {1..600}; do
		grep -s -o -m 1 -P "$1" "$2" && return
		sleep 0.1
	done
	cat "$2" >&2
	return 1
}

# With sendfile and a sparse file, the web server leaves the processors to the nodes.
truncate -s "${megabytes}MB" file
python3 -u -c '
import http.server as h
h.SimpleHTTPRequestHandler.copyfile = lambda self, source, _: self.connection.sendfile(source)
h.test(h.SimpleHTTPRequestHandler, port=0, bind="127.0.0.1")' >web.log 2>&1 &
web=$(await 'port \K\d+' web.log)
for name in server client; do kith init --name $name --listen 127.0.0.1:0 >/dev/null 2>&1; done
kith up -c server.json --set serve="[{\"port\": 80, \"address\": \"127.0.0.1:$web\"}]" >server.log 2>&1 &
kith up -c client.json --set seed_host="$(await '127\.0\.0\.1:\d+' server.log | head -n 1)" >client.log 2>&1 &
await 'joined' client.log >/dev/null
kith forward 127.0.0.1:0 server:80 2>forward.log &
kith proxy --listen 0 >proxy.log &
forward=$(await '^127\S+' forward.log) proxy=$(await '127\S+' proxy.log)

rate() { curl -fsS --noproxy '' -o /dev/null -w '%{speed_download} ' "$@"; }
for ((i = 0; i < rounds; i++)); do
	rate -x '' "http://$forward/file"
	rate -x "socks5h://$proxy" http://server.kith/file
	rate -x "http://$proxy" --proxytunnel http://server.kith/file
	rate -x "http://$proxy" http://server.kith/file
	echo
done >rates
python3 -c '
import statistics, sys
rounds = [[float(rate) for rate in line.split()] for line in open("rates")]
ratios = [statistics.median(r[i] / r[0] for r in rounds) for i in range(4)]
for i, name in enumerate(["forward", "SOCKS5", "CONNECT", "HTTP"]):
    print(f"{name:8} {statistics.median(r[i] for r in rounds) / 1e6:5.0f} MB/s  {ratios[i]:.2f}")
sys.exit(min(ratios) < 0.8)'
