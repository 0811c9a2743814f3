// Command bench compares the performance of Kith with that of other systems. Run it in the
// directory of its module:
//
//	go run ./cmd/bench                              all cases; takes half an hour
//	go run ./cmd/bench -rounds 1 -only 'echo/64B'   some cases
//	go run ./cmd/bench -rounds 3 -only '^topic/'    publish and subscribe
//	go run ./cmd/bench -check                       exit with 1 if a target is missed
//	go run ./cmd/bench -json >run.json              for cmd/page, which publishes the results
//
// -only selects runs by "CASE SYSTEM", for example "echo/64B/64 grpc", "2p/echo/1MiB/1 kith",
// "datagram/1KiB/flight64 quic", "conn/bulk/1 tls" or "weight libp2p". Tables go to standard
// output, and the progress to standard error.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"time"

	"kith/bench/conns"
	"kith/bench/load"
	"kith/bench/members"
	"kith/bench/report"
	"kith/bench/systems"
)

type settings struct {
	rounds     int
	time, warm time.Duration
	only       *regexp.Regexp
	check      bool
	json       bool
	serve, dir string
	answer     string
}

func main() {
	s, err := parse(os.Args[1:])
	if err != nil {
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	switch {
	case s.serve != "":
		err = serve(s)
	case s.answer != "":
		err = answer(s)
	default:
		err = bench(ctx, s)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench: error:", err)
		os.Exit(1)
	}
}

func parse(args []string) (*settings, error) {
	s := new(settings)
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.IntVar(&s.rounds, "rounds", 5, "number of runs of each case and system")
	f.DurationVar(&s.time, "time", 350*time.Millisecond, "duration of each measurement")
	f.DurationVar(&s.warm, "warm", 0, "time before each measurement; 0 means a third of -time")
	f.Func("only", "run only what matches the `regexp` as \"CASE SYSTEM\"", func(text string) (err error) {
		s.only, err = regexp.Compile(text)
		return err
	})
	f.BoolVar(&s.check, "check", false, "exit with 1 if a target is missed")
	f.BoolVar(&s.json, "json", false, "print all results as JSON instead of tables")
	f.StringVar(&s.serve, "serve", "", "run as the server of this system (used by bench itself)")
	f.StringVar(&s.answer, "answer", "", "run as the process that measures this system (used by bench itself)")
	f.StringVar(&s.dir, "dir", "", "certificates of -serve")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if f.NArg() > 0 || s.rounds < 1 || s.time <= 0 || s.warm < 0 {
		err := fmt.Errorf("bench: no arguments are allowed, and -rounds and -time must be positive")
		fmt.Fprintln(os.Stderr, err)
		return nil, err
	}
	s.warm = cmp.Or(s.warm, s.time/3)
	return s, nil
}

// serve runs the server of a case with two processes.
func serve(s *settings) error {
	sys, err := named(s.serve)
	if err != nil {
		return err
	}
	return load.ServeHere(sys, &load.Identity{Dir: s.dir}, os.Stdin, os.Stdout)
}

// answer runs a system of open networks in its own process.
func answer(s *settings) error {
	sys, err := named(s.answer)
	if err != nil {
		return err
	}
	return load.Answer(sys, nil, os.Stdin, os.Stdout)
}

func named(name string) (load.System, error) {
	sys := systems.Named(name)
	if sys == nil {
		return nil, fmt.Errorf("unknown system %q", name)
	}
	return sys, nil
}

func bench(ctx context.Context, s *settings) error {
	run, err := report.New()
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	id, err := load.NewIdentity(tmp)
	if err != nil {
		return err
	}
	runners, err := s.runners(ctx, id, tmp)
	if err != nil {
		return err
	}
	plan := report.Plan{
		Runners:  runners,
		Cases:    load.Cases(),
		Rounds:   s.rounds,
		Span:     load.Span{Warm: s.warm, Time: s.time},
		Only:     s.only,
		OnResult: s.progress,
	}
	results := plan.Run(ctx)
	for _, r := range runners {
		err = errors.Join(err, r.Close())
	}
	plan.Runners, plan.Cases = conns.Runners(id), conns.Cases()
	results = append(results, plan.Run(ctx)...)
	nodeJS, nodeErr := s.measureNodeJS(ctx)
	results = slices.Concat(results, nodeJS, s.weigh(ctx))
	if ctx.Err() != nil {
		return errors.Join(errors.New("interrupted"), err)
	}
	run.Versions, run.Results = versions(ctx), results
	return errors.Join(err, nodeErr, s.show(run))
}

func (s *settings) progress(r report.Result) {
	if r.Err != "" {
		fmt.Fprintf(os.Stderr, "%d/%d  %-24s %-10s FAILED: %s\n", r.Round+1, s.rounds, r.Case, r.System, r.Err)
		return
	}
	if all, ok := r.Values[members.JoinAll]; ok {
		fmt.Fprintf(os.Stderr, "%d/%d  %-24s %-10s join known in %.3f s, failure in %.1f s, %.0f B/s\n",
			r.Round+1, s.rounds, r.Case, r.System, all, r.Values[members.Death], r.Values[members.Idle])
		return
	}
	if delivered, ok := r.Values[load.Delivered]; ok {
		fmt.Fprintf(os.Stderr, "%d/%d  %-24s %-10s %.1f %% delivered, half of them in %.0f ms\n",
			r.Round+1, s.rounds, r.Case, r.System, delivered, r.Values[load.Delay50])
		return
	}
	fmt.Fprintf(os.Stderr, "%d/%d  %-24s %-10s %10.0f/s  %10.2f µs CPU  %.1f cores\n",
		r.Round+1, s.rounds, r.Case, r.System, r.Values[load.Rate], r.Values[load.CPU], r.Values[load.Cores])
}
