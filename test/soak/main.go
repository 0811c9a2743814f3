//go:build linux

// Soak runs a cluster under faults for a long time, and verifies all data that passes through it.
//
//	go run ./test/soak -time 1h -seed 1
//	go run ./test/soak -time 2m -pause 0s -longest 15s    # a dense schedule
//	go run ./test/soak -time 1m -only load                # only overload and reloads
//	go run ./test/soak -time 0s -faults 40 -longest 15s   # just enough faults to judge the trend
//
// Five "kith up" processes exchange numbered records with checksums: each pair over connections and in requests,
// and all of them on topics. A reset, an error or a gap is a reported loss, and is only counted. The test fails if
//
//   - a record is wrong, duplicated, out of order, or lost without a report;
//   - an open connection is reset although neither of its members was stopped or revoked;
//   - any kind of traffic between any two members does not continue after a fault;
//   - an overloaded port does not reject the excess and answer the rest, or runs a call that it has rejected;
//   - a reloaded rule does not apply at once, or an invalid file changes it;
//   - the streams of short-lived topics or of earlier generations stay open;
//   - a node exits by itself;
//   - the live heap or the file descriptors of a node that is never stopped grow.
//
// The seed determines the faults, but not how they interleave with the traffic. The only time limit is -patience.
// The cluster runs in namespaces that reach no other network, which needs root or user namespaces, ip (iproute2)
// and nft (nftables).
//
//   - soak.go has the steps of a run, and faults.go the faults and their schedule
//   - network.go creates the machines, and member.go runs their nodes
//   - connections.go, requests.go and topics.go send the records of record.go and check what arrives
//   - jobs.go does so on short-lived topics; overload.go and reload.go are faults with checks of their own
//   - resources.go measures the live heap and the file descriptors, and judges their trend
//   - internal/kith is the command that the members run, and internal/liveheap measures its heap
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"kith/internal/netlab"
)

var (
	length    = flag.Duration("time", time.Hour, "how long to inject faults")
	minFaults = flag.Int("faults", 0, "continue beyond -time until this `number` of faults has been injected")
	seed      = flag.Uint64("seed", 1, "selects the schedule of faults")
	only      = flag.String("only", "", "inject only the faults whose name contains this `text`")
	pause     = flag.Duration("pause", 5*time.Second, "time between a recovery and the next fault")
	longest   = flag.Duration("longest", 90*time.Second, "duration of the longest fault")
	patience  = flag.Duration("patience", 5*time.Minute, "how long a recovery may take")
	command   = flag.String("kith", "", "the `command` to test (default: build it); its memory is not measured")
	keep      = flag.Bool("keep", false, "keep the logs even if the test passes")
)

// sandboxed is the first argument of the process in the namespaces. The directory and the flags follow.
const sandboxed = "sandboxed"

func main() {
	run := runOutside
	if len(os.Args) > 2 && os.Args[1] == sandboxed {
		run = runSandboxed
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
}

func runOutside() error {
	flag.Parse()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	}
	if !slices.ContainsFunc(faults, isSelected) {
		return fmt.Errorf("-only: no fault has %q in its name", *only)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "soak-")
	if err != nil {
		return err
	}
	if err := install(ctx, filepath.Join(dir, "kith")); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	fmt.Printf("Running for %v with seed %d. The faults are listed in %s/journal.\n", *length, *seed, dir)
	var res result
	if err := netlab.Sandbox(ctx, &res, append([]string{sandboxed, dir}, os.Args[1:]...)...); err != nil {
		return fmt.Errorf("%w; the logs are in %s", err, dir)
	}
	res.print()
	if res.Failure != "" {
		return fmt.Errorf("FAIL with seed %d: %s\nThe logs are in %s", *seed, res.Failure, dir)
	}
	fmt.Println("PASS")
	if *keep {
		return nil
	}
	return os.RemoveAll(dir)
}

// install builds or copies the command. A copy cannot be replaced while the test runs.
func install(ctx context.Context, path string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-o", path, "kith/test/soak/internal/kith")
	if *command != "" {
		cmd = exec.CommandContext(ctx, "cp", "--", *command, path)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}

func runSandboxed() error {
	if os.Getpid() != 1 {
		return errors.New("not in a sandbox") // the mounts and routes would be those of the machine
	}
	runtime.GOMAXPROCS(1) // the test mostly waits, and further threads would only cost CPU time to wake up
	if err := flag.CommandLine.Parse(os.Args[3:]); err != nil {
		return err
	}
	if err := netlab.Enter(os.Args[2]); err != nil {
		return err
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil { // for the process IDs of the sandbox
		return fmt.Errorf("mount /proc: %w", err)
	}
	journal, err := os.Create("journal")
	if err != nil {
		return err
	}
	defer journal.Close()
	return json.NewEncoder(os.Stdout).Encode(newSoak(journal).run())
}

// A result is what the sandbox reports.
type result struct {
	Counts  map[string]int
	Notes   []string
	Failure string // empty if the test has passed
}

func (r *result) print() {
	for _, name := range slices.Sorted(maps.Keys(r.Counts)) {
		fmt.Printf("%12d  %s\n", r.Counts[name], name)
	}
	for _, note := range r.Notes {
		fmt.Println(note)
	}
}
