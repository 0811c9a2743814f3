package report

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"kith/bench/load"
)

// The templates hold the text of the pages. They get every measured figure from the methods of page.
//
//go:embed *.tmpl
var templates embed.FS

// Files returns the pages and their charts, by their paths from the root of the repository. It fails
// if a sentence needs a figure that the archive lacks, or makes a claim that the figures contradict.
func (a Archive) Files() (map[string][]byte, error) {
	p := &page{archive: a, files: map[string][]byte{}}
	for _, f := range [][2]string{
		{"benchmarks.md.tmpl", "docs/BENCHMARKS.md"},
		{"results.md.tmpl", "bench/RESULTS.md"},
		{"readme.md.tmpl", "bench/README.md"},
	} {
		text, err := p.execute(f[0])
		if err != nil {
			return nil, err
		}
		p.files[f[1]] = text
	}
	return p.files, nil
}

// Readme returns the main README with new text between the marks of its figures. It fails as Files does.
func (a Archive) Readme(old []byte) ([]byte, error) {
	const begin, end = "<!-- figures: generated from bench/report/figures.md.tmpl -->", "<!-- /figures -->"
	head, rest, _ := bytes.Cut(old, []byte(begin))
	_, tail, ok := bytes.Cut(rest, []byte(end))
	if !ok {
		return nil, fmt.Errorf("README.md lacks %s or %s", begin, end)
	}
	figures, err := (&page{archive: a}).execute("figures.md.tmpl")
	if err != nil {
		return nil, err
	}
	return slices.Concat(head, []byte(begin+"\n"), figures, []byte(end), tail), nil
}

// A page is the state of the templates while they run.
type page struct {
	archive Archive
	files   map[string][]byte
	heading string // of the current section
	used    []use  // of the current file
}

func (p *page) execute(name string) ([]byte, error) {
	p.heading = ""
	p.used = nil
	t, err := template.New(name).Funcs(template.FuncMap{
		"has": p.has, "value": p.value, "times": p.times, "percent": p.percent, "claim": p.claim,
		"higher": p.higher, "lower": p.lower,
		"grid": p.grid, "list": p.list, "chart": p.chart,
		"section": p.section, "runs": p.runs, "origin": p.origin, "versions": p.versions,
		"score": p.score, "missed": p.missed, "targets": p.targets,
	}).ParseFS(templates, name)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, nil)
	return b.Bytes(), err
}

func (p *page) has(name string) bool { return len(p.archive.runOf(name).Results) > 0 }

func (p *page) median(t Term) (float64, error) {
	run := p.archive.runOf(t.Case)
	v, ok := run.Median(t)
	if !ok {
		return 0, fmt.Errorf("%s has no %s of %q in the case %s", ArchiveFile, t.Metric, t.System, t.Case)
	}
	p.used = appendNew(p.used, use{run, p.heading, t.Case})
	return v, nil
}

// value returns a figure without its unit.
func (p *page) value(name string, m load.Metric, system string) (string, error) {
	v, err := p.median(Term{system, name, m})
	return describeValue(m, v), err
}

// ratio is like [Report.Ratio], but its error names a missing figure.
func (p *page) ratio(name string, m load.Metric, system, other string) (float64, error) {
	a, errA := p.median(Term{system, name, m})
	b, errB := p.median(Term{other, name, m})
	return a / b, cmp.Or(errA, errB)
}

func (p *page) times(name string, m load.Metric, system, other string) (string, error) {
	r, err := p.ratio(name, m, system, other)
	return number(r, 2) + " times", err
}

func (p *page) percent(name string, m load.Metric, system, other string) (string, error) {
	r, err := p.ratio(name, m, system, other)
	return number(100*r, 2) + " %", err
}

// noise is the share by which ratios vary between runs.
const noise = 0.2

// higher returns three cells for a metric of which more is better: the value of system, that of other, and the result.
func (p *page) higher(name string, m load.Metric, system, other string) (string, error) {
	return p.compare(name, m, system, other, "wins", "loses")
}

// lower is like higher for a metric of which less is better.
func (p *page) lower(name string, m load.Metric, system, other string) (string, error) {
	return p.compare(name, m, system, other, "loses", "wins")
}

func (p *page) compare(name string, m load.Metric, system, other, ifMore, ifLess string) (string, error) {
	r, err := p.ratio(name, m, system, other)
	result := "tie"
	switch {
	case r >= 1+noise:
		result = ifMore
	case r <= 1/(1+noise):
		result = ifLess
	}
	return fmt.Sprintf("%s | %s: %s | %s", p.cell(name, m, system), describeSystem(other), p.cell(name, m, other), result), err
}

// claim fails unless the value of system is from least to most times that of other. It prints nothing,
// and keeps a sentence from outliving the figures that it interprets. A most of 0 means no limit.
func (p *page) claim(name string, m load.Metric, system, other string, least, most float64) (string, error) {
	r, err := p.ratio(name, m, system, other)
	if holds := r >= least && (most == 0 || r <= most); err == nil && !holds {
		err = fmt.Errorf("the ratio is now %.3g, so the sentence at this place must be rewritten", r)
	}
	return "", err
}

// cases returns the cases whose names begin with a match of the pattern.
func (p *page) cases(pattern string) (names []string, err error) {
	re, err := regexp.Compile("^(?:" + pattern + ")")
	if err != nil {
		return nil, err
	}
	for _, run := range p.archive {
		names = append(names, run.cases(re.MatchString)...)
	}
	// The rows keep their order when a later run replaces some of them.
	position := map[string]int{}
	for i, c := range load.Cases() {
		position[c.Name()] = i
	}
	slices.SortStableFunc(names, func(a, b string) int { return position[a] - position[b] })
	return names, nil
}

// cell returns the value of the first system that has one.
func (p *page) cell(name string, m load.Metric, systems ...string) string {
	for _, system := range systems {
		if text, err := p.value(name, m, system); err == nil {
			return text
		}
	}
	return "-"
}

// grid returns a table of one metric, with a row for each case and a column for each system. A column
// "a|b=Title" has its own heading and shows system a or b.
func (p *page) grid(pattern string, m load.Metric, columns ...string) (string, error) {
	names, err := p.cases(pattern)
	if err != nil {
		return "", err
	}
	t := Table{Head: []string{metricWords[m]}}
	for _, name := range names {
		t.Rows = append(t.Rows, []string{describeCase(name)})
	}
	for _, column := range columns {
		systems, title, _ := strings.Cut(column, "=")
		t.Head = append(t.Head, cmp.Or(title, describeSystem(systems)))
		for i, name := range names {
			t.Rows[i] = append(t.Rows[i], p.cell(name, m, strings.Split(systems, "|")...))
		}
	}
	return withoutBlanks(t, 1)
}

// list returns a table with a row for each case and system, and a column for each metric.
func (p *page) list(pattern string, metrics ...load.Metric) (string, error) {
	names, err := p.cases(pattern)
	if err != nil {
		return "", err
	}
	t := Table{Head: []string{"case", "system"}}
	for _, m := range metrics {
		t.Head = append(t.Head, metricWords[m])
	}
	for _, name := range names {
		for _, system := range p.archive.runOf(name).systems(only(name)) {
			row := []string{describeCase(name), describeSystem(system)}
			for _, m := range metrics {
				row = append(row, p.cell(name, m, system))
			}
			t.Rows = append(t.Rows, row)
		}
	}
	if len(names) == 1 {
		return withoutBlanks(withoutColumn(t, 0), 1)
	}
	return withoutBlanks(t, 2)
}

// withoutBlanks formats a table without the rows and columns that have no figures.
func withoutBlanks(t Table, textColumns int) (string, error) {
	t.Rows = slices.DeleteFunc(t.Rows, func(row []string) bool {
		return !slices.ContainsFunc(row[textColumns:], func(cell string) bool { return cell != "-" })
	})
	if len(t.Rows) == 0 {
		return "", fmt.Errorf("%s has no figures for this table", ArchiveFile)
	}
	for i := len(t.Head) - 1; i >= textColumns; i-- {
		if !slices.ContainsFunc(t.Rows, func(row []string) bool { return row[i] != "-" }) {
			t = withoutColumn(t, i)
		}
	}
	return t.markdown(textColumns), nil
}

func withoutColumn(t Table, column int) Table {
	rest := Table{Head: slices.Concat(t.Head[:column], t.Head[column+1:])}
	for _, row := range t.Rows {
		rest.Rows = append(rest.Rows, slices.Concat(row[:column], row[column+1:]))
	}
	return rest
}

// versions lists the versions of the other systems.
func (p *page) versions() string {
	var all []string
	for _, run := range p.archive {
		all = append(all, run.Versions...)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ", ")
}

// score counts the targets by their state.
func (p *page) score() string {
	count := map[string]int{}
	findings := p.archive.Check(Targets())
	for _, f := range findings {
		count[f.State]++
	}
	text := fmt.Sprintf("Of %d targets, %d are met and %d are missed.", len(findings), count[OK], count[Missed])
	if n := count[NotMeasured]; n > 0 {
		text += fmt.Sprintf(" The published runs have no figures for the other %d.", n)
	}
	return text
}

func findingCells(f Finding) []string {
	bound := "at most " + number(f.Most, 6)
	if f.Most == 0 {
		bound = "at least " + number(f.Least, 6)
	}
	return []string{describeCase(f.Of.Case), describeTarget(f.Target), bound, f.measured()}
}

// missed returns a table of the missed targets and their causes.
func (p *page) missed() string {
	t := Table{Head: []string{"subject", "case", "figure", "target", "measured", "limited by"}}
	for _, f := range p.archive.Check(Targets()) {
		if f.State == Missed {
			t.Rows = append(t.Rows, slices.Concat([]string{subject(f.Of.Case)}, findingCells(f), []string{cmp.Or(f.Limit, "not profiled yet")}))
		}
	}
	return t.markdown(len(t.Head))
}

// targets returns a table of the targets that are not missed.
func (p *page) targets() string {
	t := Table{Head: []string{"subject", "case", "figure", "target", "measured"}}
	for _, f := range p.archive.Check(Targets()) {
		if f.State != Missed {
			t.Rows = append(t.Rows, append([]string{subject(f.Of.Case)}, findingCells(f)...))
		}
	}
	return t.markdown(len(t.Head))
}
