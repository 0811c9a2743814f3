#!/usr/bin/env bash
# make.sh KITH DIR uses the binary KITH to write the directories cluster and signer into DIR, without their expected
# results.
# shellcheck source-path=SCRIPTDIR
set -eu
source "$(dirname "$0")/../../machines.sh"

# This release has no new configuration key.
cd "$2/cluster"
kith certs ca --dir pki --days 36500 --name 'Kith 0.9.0'
kith certs node a b c d --dir pki --days 36500

# The signer a has no dash_token_file, so it keeps the token of its dashboard beside its state file.
cd ../signer
mkdir -p tokens
kith certs ca --dir a/pki --days 36500 --name 'Kith 0.9.0 invitations'
kith certs node a --dir a/pki --days 36500
(cd a && kith init --name a --listen 127.75.1.10:24080)
sed -i '1a\
  "serve": [{"port": 1, "command": ["cat"]}, {"port": 2, "command": ["cat"]}],\
  "dash": "127.75.1.10:24081",' a/a.json
up a --set ca_key_file=pki/ca.key

# The certificate of bob and the invitation of carol have kith:light. The guests fred and gina are full members.
invite bob bob --only a:1 --lifetime 36400d
invite fred fred --only a:1 --lifetime 36400d --full
invite light carol --only a:1 --lifetime 36400d --expires never
invite full gina --only a:1 --lifetime 36400d --expires never --full
mkdir bob
(cd bob && kith join --light --no-up <../tokens/bob.token)
join fred fred 20
for guest in bob fred; do
	up $guest
	await kith --node $guest/node.sock call a 1 hello
done
for machine in bob fred a; do kith --node $machine/node.sock leave; done
wait

rm tokens/{bob,fred}.token
find .. \( -name '*.lock' -o -name '*.sock*' -o -name '*.id' -o -name '*.bak' -o -name .gitignore -o -empty -type f \) -delete
