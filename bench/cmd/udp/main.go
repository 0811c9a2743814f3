//go:build linux

// Command udp measures UDP forwards in the same run as two socat relays, which do not encrypt, or the direct link.
// Run it in the directory of its module:
//
//	go run ./cmd/udp -check
//	go run ./cmd/udp -only cpu -sizes 300,9000
//	go run ./cmd/udp -only iperf3 -base ./older-kith
//
// It needs root, ip, nft, socat, iperf3, wg and wireguard-go. Each case runs in a network of its own.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"kith/internal/netlab"
)

var (
	kith  = flag.String("kith", "", "measure this `file` instead of building the command")
	base  = flag.String("base", "", "another kith `file` with UDP forwards, whose rate with iperf3 is to be doubled")
	check = flag.Bool("check", false, "exit with 1 if a target is missed")
	only  = flag.String("only", "", "measure the cases that match this `regexp`: cpu, updates, iperf3, wireguard, large/cubic, large/bbr, large/quic")
	scale = flag.Float64("scale", 1, "multiply the duration of each measurement by this `factor`")

	sizes     = []int{64, 1400}
	small     = flag.Int("small", 100, "`bytes` of a datagram in the case updates")
	large     = flag.Int("large", 1400, "`bytes` of a datagram in the cases iperf3 and large")
	mtu       = flag.Int("mtu", 1420, "`bytes` of a packet within WireGuard")
	roundTrip = flag.Duration("rtt", 40*time.Millisecond, "round trip of the emulated link")
	loss      = flag.Float64("loss", 2, "`percent` of the packets that the lossy link loses in each direction")
	mbit      = flag.Float64("mbit", 20, "`rate` of the link that WireGuard fills")

	sandboxed = flag.String("sandboxed", "", "measure this `case` (used by udp itself)")
	workDir   = flag.String("dir", "", "the `directory` of that case (used by udp itself)")
)

func main() {
	flag.Func("sizes", "`bytes` of a datagram in the case cpu, with commas (default 64,1400)", parseSizes)
	flag.Parse()
	selected, err := selectCases()
	if err = errors.Join(err, checkFlags()); err != nil {
		fmt.Fprintln(os.Stderr, "udp:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if *sandboxed == "" {
		err = run(ctx, selected)
	} else {
		err = measure(*sandboxed, *workDir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "udp: error:", err)
		os.Exit(1)
	}
}

func parseSizes(list string) error {
	sizes = nil
	for text := range strings.SplitSeq(list, ",") {
		size, err := strconv.Atoi(text)
		if err != nil {
			return err
		}
		sizes = append(sizes, size)
	}
	return nil
}

func checkFlags() error {
	all := append([]int{*small, *large}, sizes...)
	switch {
	case flag.NArg() > 0:
		return errors.New("no arguments are allowed")
	case slices.Min(all) < minSize || slices.Max(all) > maxSize:
		return fmt.Errorf("a datagram must have %d to %d bytes", minSize, maxSize)
	case *scale <= 0 || *mbit <= 0:
		return errors.New("-scale and -mbit must be positive")
	case *roundTrip < 0 || *loss < 0 || *loss >= 100:
		return errors.New("-rtt and -loss must not be negative, and -loss must be below 100")
	}
	return nil
}

func selectCases() (names []string, err error) {
	pattern, err := regexp.Compile(*only)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	for _, c := range cases {
		if pattern.MatchString(c.name) {
			names = append(names, c.name)
		}
	}
	if names == nil {
		return nil, fmt.Errorf("no case matches %q", *only)
	}
	return names, nil
}

// run repeats this command in a sandbox for each case. A failed case does not stop the others.
func run(ctx context.Context, names []string) (err error) {
	dir, err := os.MkdirTemp("", "udp")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := provideCommands(ctx, dir); err != nil {
		return err
	}
	var all []figure
	for i, name := range names {
		fmt.Fprintf(os.Stderr, "%d/%d  %s\n", i+1, len(names), name)
		var figures []figure
		args := append([]string{"-sandboxed", name, "-dir", filepath.Join(dir, strconv.Itoa(i))}, os.Args[1:]...)
		if failure := netlab.Sandbox(ctx, &figures, args...); ctx.Err() != nil {
			return ctx.Err()
		} else if failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
		}
		all = append(all, figures...)
	}
	err = errors.Join(err, table(all).Text(os.Stdout))
	if *check {
		err = errors.Join(err, missedTargets(all))
	}
	return err
}

// provideCommands puts the commands kith and base into dir. Building may need the network, which a sandbox lacks.
func provideCommands(ctx context.Context, dir string) error {
	for name, file := range map[string]string{"kith": *kith, "base": *base} {
		if file == "" {
			continue
		}
		file, err := filepath.Abs(file)
		if err != nil {
			return err
		}
		if _, err := exec.LookPath(file); err != nil {
			return fmt.Errorf("-%s: %w", name, err)
		}
		if err := os.Symlink(file, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	if *kith != "" {
		return nil
	}
	build := exec.CommandContext(ctx, "go", "-C", "..", "build", "-o", dir+"/", "./cmd/kith")
	build.Stderr = os.Stderr
	if err := build.Run(); err != nil {
		return fmt.Errorf("build kith: %w", err)
	}
	return nil
}

// measure runs one case in a sandbox, and prints its figures as JSON.
func measure(name, dir string) error {
	i := slices.IndexFunc(cases, func(c benchCase) bool { return c.name == name })
	if i < 0 {
		return fmt.Errorf("there is no case %q", name)
	}
	l, err := newLab(dir)
	if err != nil {
		return err
	}
	figures, err := cases[i].measure(l)
	if err != nil {
		return errors.Join(err, l.lastLogs())
	}
	return json.NewEncoder(os.Stdout).Encode(figures)
}

// scaled applies the flag -scale.
func scaled(d time.Duration) time.Duration { return time.Duration(float64(d) * *scale) }
