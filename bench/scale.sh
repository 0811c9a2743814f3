#!/usr/bin/env bash
# scale.sh [MEMBERS [Relay|Partition]] runs 300 complete members in one process, with TLS on simulated sockets and on
# virtual time. It prints what each phase costs a member, and fails if a target is missed. The scenarios are in
# cluster/scale_test.go, beside the simulated network.
set -eu
case ${2:-} in
'' | Relay | Partition) ;;
*)
	echo "scale.sh: the scenario must be Relay or Partition" >&2
	exit 2
	;;
esac
cd "$(dirname "$0")/../cluster"
KITH_INTEGRATION=1 exec go test -v -count=1 -timeout 2h -run "^TestScale_${2:-}" -scale.members "${1:-300}"
