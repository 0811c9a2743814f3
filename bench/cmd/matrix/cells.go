//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"kith/bench/load"
)

// A cell is an operation with a size and a variant, such as send/300B/1, lines/90B/raw or
// encode/7000B/hashes. The variant of a message is its pace: the number of callers that await each
// call, or burst or single, which ignore the promises of JavaScript.
type cell struct {
	op      string
	size    int
	variant string
}

var cellPattern = regexp.MustCompile(`^([a-z0-9]+)(?:/([1-9][0-9]{0,8})(B|KiB|MiB)(?:/([a-z0-9]+))?)?$`)

func parseCell(name string) (cell, error) {
	m := cellPattern.FindStringSubmatch(name)
	if m == nil {
		return cell{}, fmt.Errorf("%q is not a cell such as send/300B/1", name)
	}
	size, err := strconv.Atoi(cmp.Or(m[2], "0"))
	return cell{m[1], size << map[string]int{"KiB": 10, "MiB": 20}[m[3]], m[4]}, err
}

func (c cell) String() string {
	if c.size == 0 {
		return c.op
	}
	return strings.TrimSuffix(c.op+"/"+load.Size(c.size)+"/"+c.variant, "/")
}

// callers returns 0 unless the variant is a number.
func (c cell) callers() int {
	n, _ := strconv.Atoi(c.variant)
	return n
}

// In matrix, S, M and L stand for the sizes of the flag -sizes.
const matrix = `
	echo/S/1 echo/M/1 echo/L/1 echo/5000000B/1 echo/S/32 echo/M/32 echo/L/32 text/S/32 text/M/32 text/L/1
	send/S/1 send/M/1 send/S/1000 send/M/1000 send/L/1 send/S/burst
	publish/S/1 publish/M/1 publish/S/1000 publish/M/1000 publish/L/1
	unreliable/S/1 unreliable/S/1000
	header/S/32 header/L/1 sendheader/S/1 sendheader/L/1
	key/S/32 key/M/32 key/L/1 all/S/32 all/M/32 all/L/1 sendall/S/1 sendall/M/1 fanout/S/1 fanout/M/1
	write/S/1 write/M/1 write/L/1 pipe/S/1 pipe/L/1
	encode/S/structs encode/M/structs encode/L/structs encode/L/hashes encode/L/numbers encode/L/text
	decode/S/structs decode/M/structs decode/L/structs decode/L/hashes p2p/S p2p/M p2p/L
	lines/90B/raw lines/S/raw lines/M/raw lines/L/raw lines/S/text lines/S/json
	call/S call/5000000B call/5000000B/key call/S/http call/S/serve send/S members
	connect/1MiB proxy/1MiB cp/1MiB/blocks cp/M/files cp/M/unchanged`

func usualCells(sizes string) ([]string, error) {
	each := strings.Split(sizes, ",")
	if len(each) != 3 {
		return nil, fmt.Errorf("-sizes is %q, but needs three numbers such as 100,3000,500000", sizes)
	}
	sized := strings.NewReplacer("/S", "/"+each[0]+"B", "/M", "/"+each[1]+"B", "/L", "/"+each[2]+"B")
	return strings.Fields(sized.Replace(matrix)), nil
}

// A row compares an interface of Kith with a peer, in one cell. Both are names of systems.
type row struct {
	cell
	kith, peer string
}

// oneWay maps the operations without a reply to the counter that their messages reach.
var oneWay = map[string]string{
	"send": "sink", "service": "sink", "sendall": "sink", "fanout": "sink", "sendheader": "sink",
	"unreliable": "lossy", "publish": "topic", "write": "stream", "pipe": "stream",
}

// newOps are not measured in the base, because the last release lacks them.
var newOps = []string{"header", "sendheader", "pipe"}

// among returns the versions that have the operation. The first one has all.
func (c cell) among(versions []version) []version {
	if slices.Contains(newOps, c.op) {
		return versions[:1]
	}
	return versions
}

// rows returns a row for each interface that has the operation.
func (c cell) rows() []row {
	if command, ok := c.command(); ok {
		return []row{{c, "command", command.peer}}
	}
	if c.size == 0 {
		return nil
	}
	_, isShape := load.Shapes[c.variant]
	_, isOneWay := oneWay[c.op]
	isRequest := slices.Contains([]string{"echo", "text", "header", "key", "all"}, c.op)
	switch {
	case c.op == "p2p" && c.variant == "", isShape && (c.op == "encode" || c.op == "decode"):
		return []row{{c, "rlpx", "geth"}}
	case c.op == "pipe" && c.callers() != 1:
		return nil // a pipeline has one source
	case c.callers() > 0 && (isOneWay || isRequest), isOneWay && (c.variant == "burst" || c.variant == "single"):
		return c.messageRows(isRequest)
	}
	return nil
}

func (c cell) messageRows(isRequest bool) []row {
	jsPeer, goPeer := "nats.js", "nats.go"
	if oneWay[c.op] == "stream" {
		jsPeer, goPeer = "node:tls", "crypto/tls"
	}
	all := []row{{c, "run", jsPeer}, {c, "p2pnat", jsPeer}, {c, "node", jsPeer}}
	if slices.Contains([]string{"text", "header", "sendheader", "pipe"}, c.op) || c.callers() == 0 {
		return all // strings, signals, pipelines and promises are those of JavaScript
	}
	all = append(all, row{c, "python", jsPeer})
	if c.op == "fanout" {
		return all // Go has no path of its own for several providers
	}
	if isRequest || c.callers() == 1 { // a send in Go needs no concurrency to be batched
		all = append(all, row{c, "go", goPeer})
	}
	const grpcLimit = 4 << 20
	if (c.op == "echo" || (c.op == "write" && c.callers() == 1)) && c.size < grpcLimit {
		all = append(all, row{c, "kithgrpc", "grpc-go"})
	}
	return all
}

func selectRows(names []string, only *regexp.Regexp) (all []row, _ error) {
	for _, name := range names {
		c, err := parseCell(name)
		if err != nil {
			return nil, err
		}
		if len(c.rows()) == 0 {
			return nil, fmt.Errorf("no interface has the cell %s; README.md lists the operations", name)
		}
		for _, r := range c.rows() {
			if only.MatchString(c.String()+" "+r.kith) && !slices.Contains(all, r) {
				all = append(all, r)
			}
		}
	}
	if len(all) == 0 {
		return nil, errors.New(`-only matches no cell; it is compared with texts such as "send/300B/1 python"`)
	}
	return all, nil
}
