//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"kith/bench/load"
	"kith/bench/report"
	"kith/internal/netlab"
)

const maxBytesRatio = 1.1

// A repeat is a second copy of a tree of 100 MB. Its scripts run in that tree.
type repeat struct{ name, create, change string }

var repeats = []repeat{
	{"touched", "head -c 100MB /dev/urandom | split -b 4MB", "touch ./*"},
	{"extended", "head -c 100MB /dev/urandom >log", "head -c 1MB /dev/urandom >>log"},
}

// A direction has the scripts that update the directory repeat on one side from that on the other.
type direction struct{ name, from, to, kith, rsync string }

var directions = []direction{
	{"upload", "here", "there", "kith cp -r here/repeat b:", `rsync -a -e 'ssh -F ssh_config' here/repeat "b:$PWD/there"`},
	{"download", "there", "here", "kith cp -r b:repeat here", `rsync -a -e 'ssh -F ssh_config' "b:$PWD/there/repeat" here`},
}

// compareBytes needs only one round, because the bytes do not depend on the load of the machine.
func compareBytes(ctx context.Context, l *lab, run *report.Report, asJSON bool) error {
	table := report.Table{Section: "Copies", Title: "MB on the link for a repeated copy", Head: []string{"case", "kith cp", "rsync", "ratio"}}
	var missed error
	for _, r := range repeats {
		for _, d := range directions {
			name := "cp/" + r.name + "/" + d.name
			kith, errKith := l.repeat(ctx, r, d, d.kith)
			rsync, errRsync := l.repeat(ctx, r, d, d.rsync)
			if err := errors.Join(errKith, errRsync); err != nil {
				return err
			}
			run.Results = append(run.Results,
				report.Result{System: "kith", Case: name, Values: load.Values{report.CopyMB: kith}},
				report.Result{System: "rsync", Case: name, Values: load.Values{report.CopyMB: rsync}})
			table.Rows = append(table.Rows, []string{name, fmt.Sprintf("%.3f", kith), fmt.Sprintf("%.3f", rsync), fmt.Sprintf("%.2f", kith/rsync)})
			if kith > maxBytesRatio*rsync {
				missed = errors.Join(missed, fmt.Errorf("%s needs more than %v times the bytes of rsync", name, maxBytesRatio))
			}
		}
	}
	if asJSON {
		return errors.Join(run.JSON(os.Stdout, nil), missed)
	}
	return errors.Join(table.Text(os.Stdout), missed)
}

// repeat creates the tree on both sides, changes the source, and returns the megabytes that the script needs.
func (l *lab) repeat(ctx context.Context, r repeat, d direction, script string) (float64, error) {
	from, to := filepath.Join(l.dir, d.from, "repeat"), filepath.Join(l.dir, d.to, "repeat")
	prepare := `mkdir "$1" && cd "$1" && ` + r.create + ` && touch -d 2020-01-01 ./* && cp -a . "$2" && ` + r.change
	if _, err := l.shell(ctx, prepare, from, to); err != nil {
		return 0, err
	}
	before, errBefore := linkBytes()
	_, errCopy := l.shell(ctx, script)
	after, errAfter := linkBytes()
	_, errCheck := l.shell(ctx, `diff -r "$1" "$2" && rm -r "$1" "$2"`, from, to)
	return (after - before) / 1e6, errors.Join(errBefore, errCopy, errAfter, errCheck)
}

// linkBytes returns what has passed between the two machines so far.
func linkBytes() (float64, error) {
	const received, transmitted = 0, 8 // columns
	text, err := os.ReadFile("/proc/net/dev")
	if err != nil {
		return 0, err
	}
	_, row, _ := strings.Cut(string(text), "to-"+netlab.Far+":")
	fields := strings.Fields(row)
	if len(fields) <= transmitted {
		return 0, errors.New("/proc/net/dev lacks the link to the far machine")
	}
	in, errIn := strconv.ParseFloat(fields[received], 64)
	out, errOut := strconv.ParseFloat(fields[transmitted], 64)
	return in + out, errors.Join(errIn, errOut)
}
