#!/usr/bin/env bash
# installed_test.sh uses the Debian package as an operator does. package_test.sh runs it as root on a system
# that exists only for this test.
set -euo pipefail
# shellcheck source=tools/machine.sh
. /test/tools/machine.sh
cd dist
as_kith() { runuser -u kith -- "$@"; }
state() { systemctl show kith --value -p "$1"; }
until_state() { eventually prints "^$2\$" state "$1"; }

dpkg -i kith_0.4.0_*.deb
[ "$(state ActiveState)" = inactive ] || fail "the service runs before it has a configuration"
[ "$(state UnitFileState)" = disabled ] || fail "the service is enabled before it has a configuration"
systemd-analyze verify kith.service || fail "the unit is invalid"
systemd-analyze security --no-pager --threshold=20 kith.service | tail -n 1
dpkg -P kith

example deploy/README.md#debian
# The second machine is another directory, whose node does not run.
install -d -o kith -g kith /etc/kith-2
invitation=$(bash -ec "$(text deploy/README.md#debian:2)")
bash -ec "$(text deploy/README.md#debian:3 | sed 's,/etc/kith,&-2,')" <<<"$invitation" >/dev/null
as_kith env -C /etc/kith-2 kith config check kith.json >/dev/null || fail "the second node has not joined"
until_state StatusText "The only member"
[ "$(ps -o user= -p "$(state MainPID)")" = kith ] || fail "the node does not run as the user kith"
kith status | grep -q '^node  *ams-1$' || fail "root does not find the node"
as_kith kith health || fail "the user kith does not find the node"
if out=$(runuser -u nobody -- kith status 2>&1); then fail "another user can control the node"; fi
[[ $out == *"sudo kith"* ]] || fail "another user sees: $out"
echo "started as $(state User): $(state StatusText)"

as_kith kith certs renew ams-1 --dir /etc/kith/pki >/dev/null
prints 'Status: "The only member"' at env 'systemctl status kith'
systemctl reload kith
until_state ActiveState active
journalctl -u kith | grep -q 'reloaded the certificates' || fail "reload does nothing"

# The node renews certificates, with a passphrase that systemd keeps. script is the terminal.
mkdir -p /run/systemd/system/kith.service.d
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
example docs/UPGRADING.md#upgrade-a-cluster
until_state StatusText "The only member"
[ "$(state MainPID)" != "$before" ] || fail "the old version still runs"
kith status | grep -q 'kith v1.3.0-rc.1' || fail "the new version does not run"
[ -s /var/lib/kith/state ] || fail "there is no state file"
echo "upgraded"

at env 'apt remove kith' --yes >/dev/null 2>&1
[ "$(systemctl is-active kith || true)" != active ] || fail "the node runs after the removal"
[ -s /var/lib/kith/state ] || fail "the removal deletes the state"
enabled=/etc/systemd/system/multi-user.target.wants/kith.service
[ -L $enabled ] || fail "the removal forgets that the service is enabled"
at env 'apt purge kith' --yes >/dev/null 2>&1
[ ! -e /var/lib/kith ] || fail "purge leaves the state"
[ -s /etc/kith/pki/ca.key ] || fail "purge deletes the key of the authority"
[ ! -L $enabled ] || fail "purge leaves the service enabled"
echo "removed"

# The archive has the same files, and the configuration is still there.
example deploy/README.md#other-linux-systems-with-systemd
systemctl start kith
until_state StatusText "The only member"
[ "$(readlink "/proc/$(state MainPID)/exe")" = /usr/local/bin/kith ] || fail "the node is not that of the archive"
systemctl stop kith
echo "started from the archive"
