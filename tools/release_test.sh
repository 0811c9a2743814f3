#!/usr/bin/env bash
# release_test.sh releases this commit to a repository on this machine, and uses the result as other
# programs do: with go get, with go install and with replace. The host kith.invalid does not exist:
# git reads the local repository instead. Other modules come from the module cache if they are there.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
fail() {
	echo "release_test: $*" >&2
	exit 1
}

import=$(go run ./internal/manual/example README.md#import-kith-from-another-module)
import_kithotel=$(go run ./internal/manual/example docs/TRACING.md#install-kithotel)
GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)"
git clone -q --no-local . "$work/kith" 2>/dev/null
git init -q --bare "$work/git/kith.git"
git -C "$work/kith" push -q "$work/git/kith.git" HEAD:refs/heads/main
git config --file "$work/gitconfig" "url.file://$work/git/.insteadOf" https://kith.invalid/
git config --file "$work/gitconfig" user.name test
git config --file "$work/gitconfig" user.email test@kith.invalid
export GIT_CONFIG_GLOBAL=$work/gitconfig GIT_ALLOW_PROTOCOL=https:file
export GOPROXY GOPRIVATE=kith.invalid GOSUMDB=off GOWORK=off
export CGO_ENABLED=0 # with this and -trimpath, all builds here and in tools/package share their compiled packages
cd "$work/kith"
module=kith.invalid/kith.git

# refuses WORDS ARGUMENT… expects one line that contains WORDS, and no tag.
refuses() {
	local words=$1 out
	shift
	if out=$(tools/release "$@" 2>&1); then fail "tools/release $* succeeds"; fi
	[[ $out == *"$words"* && $out != *$'\n'* ]] || fail "tools/release $*: $out; want one line with: $words"
	[ -z "$(git tag)" ] || fail "tools/release $*: there is a tag after the failure"
}
refuses "usage" $module
refuses "must be like v1.2.0" $module 1.2.0
refuses "must be like v1.2.0" $module v1.2.0+dirty
refuses "should be v0 or v1, not v2" $module v2.0.0
refuses "should be v2, not v1" $module/v2 v1.2.0
refuses "must begin with the host" kith v1.2.0
refuses "must begin with the host" https://kith.invalid/kith v1.2.0
refuses "invalid char" "kith.invalid/a b" v1.2.0
refuses "cannot read the tags" $module v1.2.0 "$work/missing"
echo >>README.md
refuses "commit your changes first" $module v1.2.0
git checkout -q README.md

before=$(git rev-parse HEAD && git status --porcelain --ignored)
tools/release $module v1.2.0 "$work/git/kith.git"
[ "$before" = "$(git rev-parse HEAD && git status --porcelain --ignored)" ] || fail "the branch or the working tree has changed"
if out=$(tools/release $module v1.2.0 2>&1); then fail "the same version is released twice"; fi
[[ $out == *"the tag v1.2.0 exists already"* ]] || fail "the second release: $out"
git show v1.2.0:README.md | grep -q "^go get $module@v1.2.0$" || fail "the README of the release does not say how to get it"
git show v1.2.0:docs/TRACING.md | grep -q "^go get $module/kithotel@v1.2.0$" || fail "the guide of the release does not say how to get kithotel"

# From here on as another program, which has nothing of this repository.
export GOMODCACHE=$work/mod GOFLAGS=-trimpath GOBIN=$work/bin
cd "$work"
go install $module/cmd/kith@v1.2.0
"$GOBIN/kith" version | grep -q '^kith  *v1\.2\.0 ' || fail "kith version prints $("$GOBIN/kith" version)"

mkdir program replaced
cd program
"$GOBIN/kith" certs ca >/dev/null 2>&1
"$GOBIN/kith" certs node a >/dev/null 2>&1
cat >main.go <<END
package main

import (
	"fmt"
	"log"

	"$module/cluster"
	"$module/crypto"
	"$module/p2p"
)

func main() {
	key, err := crypto.GenerateKey()
	if err != nil {
		log.Fatal(err)
	}
	server := &p2p.Server{PrivateKey: key, ListenAddr: "127.0.0.1:0"}
	if err := server.Start(); err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	node := &cluster.Node{CA: "ca.pem", Cert: "a.crt", Key: "a.key", ListenAddr: "127.0.0.1:0"}
	if err := node.Start(); err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	fmt.Println(node.Members()[0].Name)
}
END
go mod init example.com/program 2>/dev/null
go get $module@v1.2.0 2>/dev/null
go get . 2>/dev/null
out=$(go run . 2>/dev/null) || fail "a program that uses the release fails: $(go run . 2>&1)"
[ "$out" = a ] || fail "a program that uses the release prints $out, want a"

# The main branch keeps the name kith. This is the first way in the README.
cp ./*.pem ./*.crt ./*.key ../replaced
sed "s|$module/|kith/|" main.go >../replaced/main.go
cd ../replaced
out=$(eval "${import//HOST/kith.invalid}" 2>&1) || fail "the commands of the README fail: $out"
out=$(go run . 2>/dev/null) || fail "a program that replaces kith by the main branch fails: $(go run . 2>&1)"
[ "$out" = a ] || fail "a program that replaces kith by the main branch prints $out, want a"

# Only a program that imports kithgrpc gets gRPC.
go build -o program .
go version -m program >modules
if grep google.golang.org/grpc go.mod go.sum modules; then fail "a program without kithgrpc depends on gRPC"; fi
sed -i -e 's|"kith/p2p"|&; "kith/kithgrpc"|' -e 's|node.Members()\[0\].Name|(\&kithgrpc.Server{Node: node, Name: "a"}).Start()|' main.go
out=$(go mod tidy 2>&1) || fail "go mod tidy fails with kithgrpc: $out"
out=$(go run . 2>/dev/null) || fail "a program with kithgrpc fails: $(go run . 2>&1)"
[ "$out" = "<nil>" ] || fail "a kithgrpc.Server does not start: $out"

# traces MODULE lets the program in the current directory use kithotel.
traces() {
	if grep go.opentelemetry.io go.mod; then fail "a program without kithotel depends on OpenTelemetry"; fi
	cat >trace.go <<END
package main

import "$1/kithotel"

var _ = kithotel.Tracer
END
	out=$(eval "$2" 2>&1 && go build -o program . 2>&1) || fail "a program with $1/kithotel fails: $out"
}
traces kith "${import_kithotel//HOST/kith.invalid}"
cd ../program
traces $module "go get $module/kithotel@v1.2.0"
echo "released, installed, imported and replaced"
