//go:build linux

// Command cp compares kith cp -r with tar over ssh on a link with a delay, and the bytes of repeated copies
// with those of rsync. It also measures the memory for a large tree. Run it in the directory of its module:
//
//	go run ./cmd/cp
//
// It needs root, ip, ssh, sshd, rsync, tar and diff, and exits with 1 if a target is missed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"kith/bench/report"
	"kith/internal/netlab"
)

const (
	roundTrip = 40 * time.Millisecond
	fileSize  = 4 << 10

	timedFiles = 10_000
	maxRatio   = 1.5

	largeTree = 100_000
	maxMemory = 100e6
)

func main() {
	rounds := flag.Int("rounds", 7, "number of runs of each command")
	asJSON := flag.Bool("json", false, "measure only the repeated copies, and print the results for cmd/page")
	dir := flag.String("sandboxed", "", "measure in this `directory` (used by cp itself)")
	flag.Parse()
	if flag.NArg() > 0 || *rounds < 1 {
		fmt.Fprintln(os.Stderr, "cp: no arguments are allowed, and -rounds must be positive")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var err error
	if *dir == "" {
		err = run(ctx)
	} else {
		err = measure(ctx, *dir, *rounds, *asJSON)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cp: error:", err)
		os.Exit(1)
	}
}

// run builds kith, which may need the network, and then repeats this command in a sandbox.
func run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "cp")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	build := exec.CommandContext(ctx, "go", "-C", "..", "build", "-o", dir+"/bin/", "./cmd/kith")
	build.Stderr = os.Stderr
	if err := build.Run(); err != nil {
		return fmt.Errorf("build kith: %w", err)
	}
	return netlab.SandboxAttached(ctx, append([]string{"-sandboxed", dir}, os.Args[1:]...)...)
}

func measure(ctx context.Context, dir string, rounds int, asJSON bool) error {
	results, err := report.New() // before the lab changes the directory
	if err != nil {
		return err
	}
	results.Command = "go run ./cmd/cp -json" // without the flag of the sandbox
	l, err := newLab(ctx, dir)
	if err != nil {
		return err
	}
	if err := l.startKith(ctx); err != nil {
		return err
	}
	if err := l.startSSH(ctx); err != nil {
		return err
	}
	if asJSON {
		return compareBytes(ctx, l, results, true)
	}
	return errors.Join(compareTimes(ctx, l, rounds), compareBytes(ctx, l, results, false), measureMemory(ctx, l))
}

// A command copies the directory tree from one side to a new directory $1 on the other.
type command struct{ name, from, to, script string }

// The first command of each direction is compared with the second.
var commands = []command{
	{"upload: kith cp -r", "here", "there", `kith cp -r here/tree "b:$1"`},
	{"upload: tar | ssh, sync", "here", "there", `tar -C here -c tree | ssh -F ssh_config b "tar -C $PWD/there/$1 -x && sync"`},
	{"download: kith cp -r", "there", "here", `kith cp -r b:tree "here/$1"`},
	{"download: ssh | tar, sync", "there", "here", `ssh -F ssh_config b "tar -C $PWD/there -c tree" | tar -C "here/$1" -x && sync`},
}

func compareTimes(ctx context.Context, l *lab, rounds int) error {
	for _, side := range []string{"here", "there"} {
		if err := createTree(filepath.Join(l.dir, side, "tree"), timedFiles, 100); err != nil {
			return err
		}
	}
	seconds := make([][]float64, len(commands))
	for round := range rounds {
		for step := range commands {
			i := (step + round) % len(commands) // another command is first in each round
			took, _, err := l.copy(ctx, commands[i], fmt.Sprintf("%d-%d", round, i))
			if err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "%d/%d  %-26s %.2f s\n", round+1, rounds, commands[i].name, took.Seconds())
			seconds[i] = append(seconds[i], took.Seconds())
		}
	}
	table := report.Table{Section: "Copies", Title: fmt.Sprintf("%d files, round trip %v", timedFiles, roundTrip), Head: []string{"command", "seconds", "ratio"}}
	var missed error
	for i, c := range commands {
		var ratios []float64
		for round, took := range seconds[i] {
			ratios = append(ratios, took/seconds[i|1][round])
		}
		table.Rows = append(table.Rows, []string{c.name, fmt.Sprintf("%.2f", median(seconds[i])), fmt.Sprintf("%.2f", median(ratios))})
		if median(ratios) > maxRatio {
			missed = errors.Join(missed, fmt.Errorf("%s takes more than %v times as long as tar and ssh", c.name, maxRatio))
		}
	}
	return errors.Join(table.Text(os.Stdout), missed)
}

// measureMemory puts all files into one directory, which needs the most memory.
func measureMemory(ctx context.Context, l *lab) error {
	table := report.Table{Section: "Copies", Title: fmt.Sprintf("Peak resident memory for %d files", largeTree), Head: []string{"process", "MB"}}
	var missed error
	add := func(name string, bytes int64) {
		table.Rows = append(table.Rows, []string{name, fmt.Sprintf("%.0f", float64(bytes)/1e6)})
		if bytes > maxMemory {
			missed = errors.Join(missed, fmt.Errorf("%s needs more than %v MB", name, maxMemory/1e6))
		}
	}
	for _, c := range []command{commands[0], commands[2]} {
		tree := filepath.Join(l.dir, c.from, "tree")
		if err := errors.Join(os.RemoveAll(tree), createTree(tree, largeTree, largeTree)); err != nil {
			return err
		}
		_, memory, err := l.copy(ctx, c, "large")
		if err != nil {
			return err
		}
		add(c.name, memory)
	}
	for _, name := range []string{"a", "b"} {
		memory, err := peakMemory(l.nodes[name])
		if err != nil {
			return err
		}
		add("node "+name, memory)
	}
	return errors.Join(table.Text(os.Stdout), missed)
}

// copy runs a command on a disk without unwritten data, and checks the result. The copies stay until the end,
// because ext4 creates files more slowly after many have been removed.
func (l *lab) copy(ctx context.Context, c command, name string) (took time.Duration, memory int64, err error) {
	if err := os.Mkdir(filepath.Join(l.dir, c.to, name), 0o700); err != nil {
		return 0, 0, err
	}
	syscall.Sync()
	began := time.Now()
	state, err := l.shell(ctx, c.script, name)
	if took = time.Since(began); err != nil {
		return 0, 0, err
	}
	_, err = l.shell(ctx, `diff -r "$1/tree" "$2/tree"`, c.from, filepath.Join(c.to, name))
	return took, int64(state.SysUsage().(*syscall.Rusage).Maxrss) << 10, err
}

func createTree(dir string, files, perDirectory int) error {
	random, data := rand.NewChaCha8([32]byte{}), make([]byte, fileSize)
	for i := range files {
		sub := filepath.Join(dir, fmt.Sprint(i/perDirectory))
		if i%perDirectory == 0 {
			if err := os.MkdirAll(sub, 0o777); err != nil {
				return err
			}
		}
		_, _ = random.Read(data) // never fails
		if err := os.WriteFile(filepath.Join(sub, fmt.Sprintf("File-%06d.dat", i)), data, 0o666); err != nil {
			return err
		}
	}
	return nil
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}
