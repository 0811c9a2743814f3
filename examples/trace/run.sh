#!/usr/bin/env bash
# Sends one request from Node.js through Go to Python. It prints the reply, and a line for each span:
#
#   span TRACE ID PARENT PROGRAM KIND NAME
#
# It needs Go, Node.js, npm, and a python3 with the package opentelemetry-sdk.
set -euo pipefail
cd "$(dirname "$0")"
source=$(cd ../.. && pwd)
work=$(mktemp -d)
trap 'exec 3>&-; wait; rm -rf "$work"' EXIT

go -C "$source" build -o "$work/" ./cmd/kith
go build -o "$work/orders" .
cp package.json shop.mjs "$work"
npm install --prefix "$work" --silent --no-audit --no-fund

# Your own project would install the tarball of npm/build instead, which includes the command.
[ -d "$source/npm/node_modules" ] || npm ci --prefix "$source/npm" --silent --no-audit --no-fund --ignore-scripts
"$source/npm/node_modules/.bin/tsc" -p "$source/npm" --outDir "$work/node_modules/kith-p2p/lib"
cp "$source/npm/package.json" "$work/node_modules/kith-p2p"
export PATH=$work:$PATH KITH_BINARY=$work/kith PYTHONPATH=$source/python/src

cd "$work"
kith certs ca --dir pki >/dev/null
kith certs node shop orders stock --dir pki >/dev/null

# Both services run until this script closes their input.
mkfifo input orders.out
exec 3<>input
orders pki <input >orders.out 3>&- &
orders=$!
exec 4<orders.out
read -r _ seed <&4
python3 -B "$source/examples/trace/stock.py" pki "$seed" <input >stock.out 3>&- &
stock=$!
read -r _ <&4 # ready

node shop.mjs pki "$seed" 3>&-
exec 3>&-
cat <&4
wait $orders
wait $stock
cat stock.out
