// Command headers compares Kith with grpc-go for requests of 64 bytes from 64 callers, each with a traceparent. Run it in
// the directory of its module:
//
//	go run ./cmd/headers
//	go run ./cmd/headers -json >run.json    for cmd/page, which publishes the results
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"time"

	"kith/bench/load"
	"kith/bench/report"
	"kith/bench/systems"
)

const rounds = 5

func main() {
	asJSON := flag.Bool("json", false, "print all results as JSON instead of tables")
	flag.Parse()
	run, err := measure()
	if err == nil && *asJSON {
		err = run.JSON(os.Stdout, report.HeaderTargets())
	} else if err == nil {
		err = run.Text(os.Stdout, run.Check(report.HeaderTargets()))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "headers: error:", err)
		os.Exit(1)
	}
}

func measure() (*report.Report, error) {
	run, err := report.New()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "headers")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	id, err := load.NewIdentity(dir)
	if err != nil {
		return nil, err
	}
	c, span := load.Case{Kind: load.Echo, Size: 64, Callers: 64}, load.Span{Warm: 200 * time.Millisecond, Time: time.Second}
	for round := range rounds {
		for _, sys := range systems.WithTraceparent() {
			values, err := load.Measure(context.Background(), sys, id, c, span)
			if err != nil {
				return nil, err
			}
			run.Results = append(run.Results, report.Result{System: sys.Name(), Case: report.HeaderCase, Round: round, Values: values})
		}
	}
	return run, nil
}
