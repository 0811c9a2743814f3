//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"kith/bench/load"
	"kith/bench/report"
	"kith/cert"
	"kith/internal/netlab"
)

// The roles of the processes in a sandbox. The lab starts the other two, and forwards the packets of the long
// link, so that this work is not part of their CPU time.
const (
	labRole    = "lab"
	serverRole = "server"
	clientRole = "client"
)

// sandboxed is the first argument of these processes. The second is an order.
const sandboxed = "sandboxed"

// An order describes a measurement to one of its processes.
type order struct {
	Role, Case, System string
	Span               load.Span
	Profile            string   // a directory; may be empty
	Server             greeting // only for the client
}

func (o order) args(role string) []string {
	o.Role = role
	return []string{sandboxed, string(get(json.Marshal(o)))}
}

// A runner is the load.Runner of a system.
type runner struct{ system, profile string }

func (r runner) Name() string { return r.system }
func (r runner) Close() error { return nil }

// Measure uses the durations of the case where span has none.
func (r runner) Measure(ctx context.Context, which load.Case, span load.Span) (values load.Values, err error) {
	c := caseNamed(which.Work)
	span = load.Span{Warm: cmp.Or(span.Warm, c.warm), Time: cmp.Or(span.Time, c.time)}
	ctx, cancel := context.WithTimeout(ctx, span.Warm+span.Time+6*patience)
	defer cancel()
	o := order{Case: c.name, System: r.system, Span: span, Profile: r.profile}
	err = netlab.Sandbox(ctx, &values, o.args(labRole)...)
	return values, errors.Join(ctx.Err(), err)
}

// runIfChild does not return in the processes of a sandbox.
func runIfChild() {
	if len(os.Args) != 3 || os.Args[1] != sandboxed {
		return
	}
	var o order
	must(json.Unmarshal([]byte(os.Args[2]), &o))
	e := &end{order: o, benchCase: caseNamed(o.Case), meter: new(meter)}
	switch o.Role {
	case labRole:
		reply(runLab(o, e.benchCase))
	case serverRole:
		e.runServer()
	case clientRole:
		e.runClient()
	}
	os.Exit(0)
}

// pki is in a directory that only the sandbox has.
var pki = cert.Dir{Path: "/run/pki"}

// nodeName returns the name of a node and its certificate. The server is node 0.
func nodeName(i int) string { return fmt.Sprint("n", i) }

func runLab(o order, c benchCase) load.Values {
	must(netlab.Enter("."))
	get(pki.CreateCA(cert.CAOptions{}))
	for i := range 1 + c.clients() {
		get(pki.Issue(cert.NodeOptions{Name: nodeName(i), Hosts: []string{"localhost"}}))
	}
	self := get(os.Executable())
	serve := exec.Command(self, o.args(serverRole)...)
	var link *netlab.Link
	if c.far() {
		link = get(netlab.AddFarMachine(firstRoundTrip(o, c)))
		serve = exec.Command("ip", append([]string{"netns", "exec", netlab.Far}, serve.Args...)...)
	} else {
		get(netlab.Shell("ip link set lo up"))
	}
	server := get(load.StartProcess(serve))
	must(server.Receive(&o.Server))
	client := get(load.StartProcess(exec.Command(self, o.args(clientRole)...)))
	must(client.Receive(new(greeting)))
	if c.far() {
		link.Set(netlab.Conditions{Delay: c.roundTrip / 2})
	}

	// Both ends get their schedule in advance, because an overloaded server reads its input late.
	start := time.Now()
	must(server.Send(start))
	must(client.Send(start))
	var called, served sample
	must(client.Receive(&called))
	must(server.Receive(&served))
	return get(c.values(called, served, o.Server.Capacity))
}

func firstRoundTrip(o order, c benchCase) time.Duration {
	if o.used() {
		return cmp.Or(c.earlierRoundTrip, c.roundTrip)
	}
	return c.roundTrip
}

// values calculates the metrics of the case.
func (c benchCase) values(client, server sample, capacity float64) (load.Values, error) {
	rate := client.Succeeded
	if c.sendsBulk() {
		rate = server.Bytes / messageSize
	}
	if rate+client.Rejected+client.Failed == 0 {
		return nil, errors.New("nothing was completed during the measurement; raise -time")
	}
	cpu := 1e6 * (client.Cores + server.Cores) / rate
	switch {
	case c.overload > 0:
		return overloadValues(client, server, capacity), nil
	case c.kind == fetched:
		return load.Values{load.Bulk: replySize / 1e6 / client.P50.Seconds(), load.CPU: cpu}, nil
	case c.sendsBulk():
		return load.Values{load.Bulk: server.Bytes / 1e6, load.CPU: cpu}, nil
	}
	return load.Values{
		load.Rate:   rate,
		load.CPU:    cpu,
		load.Allocs: (client.Allocs + server.Allocs) / rate,
		load.P50:    1e6 * client.P50.Seconds(),
		load.P99:    1e6 * client.P99.Seconds(),
	}, nil
}

func overloadValues(client, server sample, capacity float64) load.Values {
	calls := client.Succeeded + client.Rejected + client.Failed
	v := load.Values{
		report.Capacity: capacity,
		report.Goodput:  100 * client.Succeeded / capacity,
		report.Rejected: 100 * client.Rejected / calls,
		report.Failed:   100 * client.Failed / calls,
	}
	if client.Rejected > 0 {
		v[report.Rejection] = 1e3 * client.Rejection.Seconds()
	}
	if server.Noticed > 0 {
		v[report.Noticed] = server.Noticed
	}
	return v
}
