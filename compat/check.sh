#!/usr/bin/env bash
# check.sh [PART…] reports whether this checkout keeps what each release promised its users. It runs the check of
# every release that has one of the parts. The exit code is 1 if one of them failed.
set -eu
checks=("$(dirname "$0")"/*/check.sh)

known=$(for check in "${checks[@]}"; do bash "$check" --list; done | tr ' ' '\n' | sort -u)
for part; do
	grep -qxF -e "$part" <<<"$known" && continue
	echo "$0: $part is not one of: ${known//$'\n'/ }" >&2
	exit 2
done

# One check also needs the command of another release.
if [ -z "${COMPAT_RELEASES:-}" ]; then
	COMPAT_RELEASES=$(mktemp -d "${TMPDIR:-/tmp}/releases.XXXXXX")
	export COMPAT_RELEASES
	trap 'rm -rf "$COMPAT_RELEASES"' EXIT
fi

rc=0
for check in "${checks[@]}"; do
	parts=()
	for part in $(bash "$check" --list); do
		if [ $# = 0 ] || [[ " $* " = *" $part "* ]]; then parts+=("$part"); fi
	done
	[ ${#parts[@]} -gt 0 ] || continue
	echo "== $(basename "$(dirname "$check")")"
	bash "$check" "${parts[@]}" || rc=1
done
exit $rc
