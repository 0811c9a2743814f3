#!/usr/bin/env bash
# user_test.sh runs a node as a service of a user without privileges. package_test.sh runs it as root on a system
# that exists only for this test.
set -euo pipefail
# shellcheck source=tools/machine.sh
. /test/tools/machine.sh
useradd --create-home ada
uid=$(id -u ada)
as_ada() { setpriv --reuid ada --regid ada --clear-groups --reset-env env XDG_RUNTIME_DIR="/run/user/$uid" "$@"; }

systemctl start "user@$uid" # as a login does
as_ada bash -ec "$(text deploy/README.md#without-root && text deploy/README.md#without-root:2)" >/dev/null # in one shell
[ -e /var/lib/systemd/linger/ada ] || fail "the services of the user do not start at boot"
systemctl restart "user@$uid" # as a boot does
eventually prints 'Status: "The only member"' at as_ada 'systemctl --user status kith'
as_ada systemctl --user reload kith
prints '^node +laptop$' as_ada kith status
as_ada sed -i '1a "alow": {},' /home/ada/.config/kith/laptop.json
fails 1 failed as_ada systemctl --user reload kith
as_ada sed -i 2d /home/ada/.config/kith/laptop.json
as_ada systemctl --user disable --now kith
echo "started as a service of a user"

# There is no launchd here, so this runs only the command of its file.
argument() { xmllint --nonet --xpath "string(//key[.='ProgramArguments']/following-sibling::array/string[$1])" deploy/launchd/kith.plist; }
as_ada mkdir -p /home/ada/Library/Logs
as_ada "$(argument 1)" "$(argument 2)" "$(argument 3)" &
eventually grep -q '^ready$' /home/ada/Library/Logs/kith.log
as_ada kith leave
wait $! || fail "launchd would restart the node after kith leave"
loginctl disable-linger ada
echo "started with the command for launchd"
