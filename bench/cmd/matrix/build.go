//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// A version is a checkout of Kith. Its programs are built in a directory with its name.
type version struct{ name, checkout, command string }

// system returns the name of an interface of this version in the results.
func (v version) system(name string) string {
	if v.name == "main" {
		return name
	}
	return name + " " + v.name
}

// A part is a script that builds what some systems need. It runs in the directory of the module, with $to
// as the directory for its results.
type part struct {
	systems []string // nil: all
	script  string
}

// parts are built for each version, whose checkout is $from.
var parts = []part{
	{nil, `if [ "$command" ]; then ln -s "$(realpath "$command")" "$to/kith"; else go -C "$from" build -o "$to/kith" ./cmd/kith; fi`},
	{[]string{"python", "command"}, `
		mkdir "$to/python"
		if [ -d "$from/python" ]; then cp -R "$from/python/src/kith" "$to/python/"; else cp "$from/examples/python/kith.py" "$to/python/"; fi`},
	{[]string{"p2pnat", "node"}, `
		[ -d ../npm/node_modules ] || npm --prefix ../npm ci --silent --no-audit --no-fund --ignore-scripts
		mkdir "$to/npm"
		cp -R --no-preserve=mode "$from"/npm/{src,package.json,tsconfig.json} "$to/npm"
		ln -s "$PWD/../npm/node_modules" "$to/npm"
		../npm/node_modules/.bin/tsc --noCheck -p "$to/npm" # the base may have been written for other types of Node.js`},
	{[]string{"go", "kithgrpc", "rlpx"}, `
		cp go.mod go.sum "$to"
		go mod edit -replace "kith=$from" "$to/go.mod"
		go build -mod=mod -modfile "$to/go.mod" -o "$to/program" ./cmd/matrix/program`},
}

// peerParts are built once.
var peerParts = []part{
	{[]string{"nats.js", "node:tls"}, `npm --prefix node ls >/dev/null 2>&1 || npm --prefix node ci --silent --no-audit --no-fund --ignore-scripts`},
	{[]string{"nats.js", "node:tls", "nats.go", "crypto/tls", "nats"}, `go build -o "$to/nats-server" github.com/nats-io/nats-server/v2`},
	{[]string{"nats"}, `GOBIN=$to go install github.com/nats-io/natscli/nats@v0.5.0; go build -o "$to/program" ./cmd/matrix/program`},
	{[]string{"geth"}, `CGO_ENABLED=0 go -C geth build -o "$to/geth" .`},
}

func (s *settings) build(ctx context.Context, dir string) error {
	for _, v := range s.versions() {
		from, err := filepath.Abs(v.checkout)
		if err != nil {
			return err
		}
		if err := s.buildParts(ctx, parts, filepath.Join(dir, v.name), "from="+from, "command="+v.command); err != nil {
			return fmt.Errorf("build %s: %w", from, err)
		}
	}
	if err := s.buildParts(ctx, peerParts, filepath.Join(dir, "peers")); err != nil {
		return fmt.Errorf("build the peers: %w", err)
	}
	return nil
}

func (s *settings) buildParts(ctx context.Context, parts []part, to string, env ...string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, p := range parts {
		needs := func(r row) bool {
			return p.systems == nil || slices.Contains(p.systems, r.kith) || slices.Contains(p.systems, r.peer)
		}
		if !slices.ContainsFunc(s.rows, needs) {
			continue
		}
		cmd := exec.CommandContext(ctx, "bash", "-ec", p.script)
		cmd.Env = slices.Concat(os.Environ(), env, []string{"to=" + to})
		cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w", p.script, err)
		}
	}
	return nil
}
