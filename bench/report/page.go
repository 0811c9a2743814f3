package report

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"io"
	"strings"
)

// method describes the measurements, and the names of cases and systems.
//
//go:embed method.md
var method string

// notes explains the results. Each text has the heading of its section.
//
//go:embed notes.md
var notes string

// Page writes the report as docs/BENCHMARKS.md.
func (r *Report) Page(w io.Writer, targets []Target) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "# Benchmarks\n\nThis page is written by `%s` in `bench/`.\n\n", r.Command)
	writeTargets(&b, r.Check(targets))
	fmt.Fprint(&b, "## Method and hardware\n\n")
	for _, fact := range r.About {
		fmt.Fprintf(&b, "- %s\n", fact)
	}
	fmt.Fprintf(&b, "\n%s\n", method)
	section := ""
	for _, t := range r.Tables() {
		if t.Section != section {
			section = t.Section
			writeHeading(&b, section)
		}
		if err := t.Markdown(&b); err != nil {
			return err
		}
	}
	if errs := r.Errors(); len(errs) > 0 {
		fmt.Fprintf(&b, "## Errors\n\n")
		for _, line := range errs {
			fmt.Fprintf(&b, "- %s\n", line)
		}
	}
	_, err := w.Write(append(bytes.TrimRight(b.Bytes(), "\n"), '\n'))
	return err
}

func writeHeading(b *bytes.Buffer, section string) {
	fmt.Fprintf(b, "## %s\n\n", section)
	if text := note(section); text != "" {
		fmt.Fprintf(b, "%s\n\n", text)
	}
}

func note(section string) string {
	_, text, _ := strings.Cut("\n"+notes, "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	return strings.TrimSpace(text)
}

// writeTargets lists the targets that are missed, by what limits them.
func writeTargets(b *bytes.Buffer, findings []Finding) {
	met := 0
	var limits []string
	missed := map[string]string{}
	for _, f := range findings {
		switch f.State {
		case OK:
			met++
		case Missed:
			if missed[f.Limit] == "" {
				limits = append(limits, f.Limit)
			}
			missed[f.Limit] += fmt.Sprintf("  - `%v`: %s\n", f, f.measured())
		}
	}
	fmt.Fprintf(b, "## Missed targets\n\n%d of %d targets are met; `go run ./cmd/bench -check` lists them all.", met, len(findings))
	fmt.Fprint(b, " A target names the case, the system and the metric, then `/` and the system by whose value it is divided.\n\n")
	for _, limit := range limits {
		fmt.Fprintf(b, "- Limited by %s:\n%s", cmp.Or(limit, "a factor that has not been profiled"), missed[limit])
	}
	fmt.Fprint(b, "\n")
}

func (f Finding) measured() string {
	switch {
	case f.State == NotMeasured:
		return "-"
	case f.Value >= 1000:
		return Short(f.Value)
	}
	return fmt.Sprintf("%.3g", f.Value)
}
