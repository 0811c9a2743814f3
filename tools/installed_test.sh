#!/usr/bin/env bash
# installed_test.sh uses the Debian package as a user with sudo does. package_test.sh runs it as root on a
# system that exists only for this test.
set -euo pipefail
# shellcheck source=tools/machine.sh
. /test/tools/machine.sh
cd dist
as_kith() { admin sudo -u kith "$@"; }
state() { systemctl show kith --value -p "$1"; }
until_state() { eventually prints "^$2\$" state "$1"; }

dpkg -i kith_0.10.0_*.deb
[ "$(state ActiveState)" = inactive ] || fail "the service runs before it has a configuration"
[ "$(state UnitFileState)" = disabled ] || fail "the service is enabled before it has a configuration"
systemd-analyze verify kith.service || fail "the unit is invalid"
systemd-analyze security --no-pager --threshold=20 kith.service | tail -n 1
dpkg -P kith

# What root creates is usable by the service, except for the key of an offline CA.
dpkg -i kith_0.10.0_*.deb >/dev/null
for flag in '' --offline-ca; do
	admin sudo kith init --name a --dir /etc/kith/pki --out /etc/kith/kith.json ${flag:+"$flag"} >/dev/null
	admin sudo kith certs renew a --dir /etc/kith/pki >/dev/null
	kept=$(find /etc/kith ! -user kith)
	[ "$kept" = "${flag:+/etc/kith/pki/ca.key}" ] || fail "after kith init $flag, root owns: $kept"
	admin sudo systemctl start kith
	admin sudo systemctl stop kith
	rm -r /etc/kith/* /var/lib/kith
done
dpkg -P kith >/dev/null

example deploy/README.md#debian admin
# production_test.sh adds machines as the manual does. Here root joins, in a directory whose node does not run.
install -d -o kith -g kith /etc/kith-2
invitation=$(admin bash -ec "$(text deploy/README.md#debian:2)")
admin sudo kith join --no-up --dir /etc/kith-2/pki --out /etc/kith-2/kith.json <<<"$invitation" >/dev/null
[ -z "$(find /etc/kith-2 ! -user kith)" ] || fail "kith join leaves files that root owns"
as_kith env -C /etc/kith-2 kith config check kith.json >/dev/null || fail "the second node has not joined"
until_state StatusText "The only member"
[ "$(ps -o user= -p "$(state MainPID)")" = kith ] || fail "the node does not run as the user kith"
kith status | grep -q '^node  *ams-1$' || fail "root does not find the node"
as_kith kith health || fail "the user kith does not find the node"
if out=$(admin kith status 2>&1); then fail "another user can control the node"; fi
[[ $out == *"sudo kith"* ]] || fail "another user sees: $out"
echo "started as $(state User): $(state StatusText)"

as_kith kith certs renew ams-1 --dir /etc/kith/pki >/dev/null
prints 'Status: "The only member"' at admin 'systemctl status kith'
at admin 'sudo systemctl reload kith'
until_state ActiveState active
journalctl -u kith | grep -q 'reloaded the certificates' || fail "reload does nothing"

# A rejected file fails the reload, and the node keeps running.
cp /etc/kith/kith.json valid.json
reload_with() { jq "$1" valid.json >/etc/kith/kith.json && admin sudo systemctl reload kith; }
before=$(state MainPID)
fails 1 failed reload_with '.alow = {}'
eventually prints alow at admin 'sudo journalctl -u kith'
[ "$(state MainPID)" = "$before" ] || fail "a failed reload stops the node"

# Programs have no capability, and the node keeps its own.
program='.serve = [{port: 1, mode: "request", command: ["grep", "CapPrm", "/proc/self/status"]}]'
reload_with "$program"
for _ in {1..10}; do prints '^CapPrm:\s+0+$' admin sudo kith call ams-1 1 x; done
reload_with "$program"' | .forward = [{listen: "127.0.0.1:443", to: "ams-1:1"}]'
prints :443 ss -Hltn

# Errors name the sandbox, and the remedy works.
admin mkdir /tmp/out /home/admin/photos
fails 1 PrivateTmp admin sudo timeout 60 kith expose --files /tmp/out
fails 1 ProtectHome admin sudo timeout 60 kith expose --files /home/admin/photos
admin sudo install -d -o kith /srv/files
reload_with '.serve = [{port: 21, files: "/srv/files", write: true}]'
if out=$(admin sudo kith cp SHA256SUMS ams-1: 2>&1); then fail "the service writes outside its sandbox"; fi
remedy=$(grep -o 'ReadWritePaths=[^ ]*' <<<"$out") || fail "the copy fails with: $out"
mkdir -p /run/systemd/system/kith.service.d
printf '[Service]\n%s\n' "$remedy" >/run/systemd/system/kith.service.d/files.conf
systemctl daemon-reload
systemctl restart kith
admin sudo kith cp SHA256SUMS ams-1: >/dev/null
cmp SHA256SUMS /srv/files/SHA256SUMS
reload_with .
echo "reloaded, and explained the sandbox"

# The node renews certificates, with a passphrase that systemd keeps. script is the terminal.
echo 'a passphrase' >passphrase.txt
protect=$(text docs/CLUSTERS.md#protect-and-back-up-the-ca)
cat passphrase.txt passphrase.txt | as_kith env -C /etc/kith SHELL=/bin/sh script -qec "$protect" /dev/null >/dev/null
grep -q ENCRYPTED /etc/kith/pki/ca.key || fail "the key of the authority has no passphrase"
systemd-creds encrypt --name=passphrase passphrase.txt /etc/kith/passphrase.cred
printf '[Service]\nEnvironment=KITH_CA_KEY_FILE=pki/ca.key\n' >/run/systemd/system/kith.service.d/renewal.conf
systemctl daemon-reload
if systemctl restart kith 2>/dev/null; then fail "the node starts without the passphrase"; fi
text docs/CLUSTERS.md#run-a-node-as-a-service >/run/systemd/system/kith.service.d/passphrase.conf
systemctl daemon-reload
systemctl restart kith || fail "the node does not start with the credential"
echo "started with an encrypted credential"

# A node that hangs is restarted.
printf '[Service]\nWatchdogSec=2\nRestartSec=0\n' >/run/systemd/system/kith.service.d/test.conf
systemctl daemon-reload
systemctl restart kith
kill -STOP "$(state MainPID)"
until_state NRestarts 1
until_state ActiveState active
echo "restarted by the watchdog"

before=$(state MainPID)
example docs/UPGRADING.md#upgrade-a-cluster admin
until_state StatusText "The only member"
[ "$(state MainPID)" != "$before" ] || fail "the old version still runs"
kith status | grep -q 'kith v1.3.0-rc.1' || fail "the new version does not run"
[ -s /var/lib/kith/state ] || fail "there is no state file"
echo "upgraded"

at admin 'sudo apt remove kith' --yes >/dev/null 2>&1
[ "$(systemctl is-active kith || true)" != active ] || fail "the node runs after the removal"
[ -s /var/lib/kith/state ] || fail "the removal deletes the state"
enabled=/etc/systemd/system/multi-user.target.wants/kith.service
[ -L $enabled ] || fail "the removal forgets that the service is enabled"
at admin 'sudo apt purge kith' --yes >/dev/null 2>&1
[ ! -e /var/lib/kith ] || fail "purge leaves the state"
[ -s /etc/kith/pki/ca.key ] || fail "purge deletes the key of the authority"
[ ! -L $enabled ] || fail "purge leaves the service enabled"
echo "removed"

# The archive has the same files, and the configuration is still there.
example deploy/README.md#other-linux-systems-with-systemd admin
systemctl start kith
until_state StatusText "The only member"
[ "$(readlink "/proc/$(state MainPID)/exe")" = /usr/local/bin/kith ] || fail "the node is not that of the archive"
eventually admin sudo kith doctor
systemctl stop kith
echo "started from the archive"
