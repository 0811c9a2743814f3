#!/usr/bin/env bash
# format.sh fails if gofumpt would change a Go file, also one that is not committed yet.
set -euo pipefail
cd "$(dirname "$0")/.."

gofumpt=(go tool -modfile=.ci/tools/go.mod gofumpt)
bad=$(git ls-files -z --cached --others --exclude-standard '*.go' | grep -zvxFf <(git ls-files --deleted) | xargs -0 "${gofumpt[@]}" -l)
if [ -n "$bad" ]; then
	printf 'not formatted:\n%s\nrun: %s -w FILE\n' "$bad" "${gofumpt[*]}"
	exit 1
fi
