package report

import (
	"fmt"
	"slices"
	"strings"
)

// A use records that a section of a page shows a case from a run.
type use struct {
	run           *Report
	section, name string
}

func appendNew[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

// section returns a heading, under which runs lists the figures that follow.
func (p *page) section(heading string) string {
	p.heading = heading
	return "## " + heading
}

// machines returns the machines that have measured the figures above.
func (p *page) machines() (all []string) {
	for _, u := range p.used {
		all = appendNew(all, u.run.Machine)
	}
	return all
}

// origin names each machine of the figures above once, with the versions of Kith that it has measured.
func (p *page) origin() string {
	var origins []string
	for _, machine := range p.machines() {
		var versions []string
		for _, u := range p.used {
			if u.run.Machine == machine {
				versions = appendNew(versions, "version "+u.run.Kith)
			}
		}
		origins = append(origins, strings.Join(versions, " and ")+" on "+machine)
	}
	return strings.Join(origins, "; and ")
}

// runs returns a table of the runs that have supplied the figures above.
func (p *page) runs() string {
	t := Table{Head: []string{"figures", "Kith", "command"}}
	for _, run := range p.archive {
		figures := p.figuresOf(run)
		if len(figures) == 0 {
			continue
		}
		version := run.Kith
		if len(p.machines()) > 1 {
			version += " on " + run.Machine
		}
		t.Rows = append(t.Rows, []string{strings.Join(figures, "; "), version, describeRun(run)})
	}
	return t.markdown(len(t.Head))
}

// describeRun returns the command of a run, followed by its note and its failures.
func describeRun(run *Report) string {
	remarks := run.Note
	for _, failure := range run.Errors() {
		remarks += " Failed: " + failure + "."
	}
	words := strings.Fields(remarks) // an error can have several lines
	return strings.Join(append([]string{"`" + run.Command + "`"}, words...), " ")
}

// figuresOf returns the sections that show a run. Where a section shows other runs too, it adds the rows.
func (p *page) figuresOf(run *Report) (sections []string) {
	rows := map[string][]string{}
	shared := map[string]bool{}
	for _, u := range p.used {
		if u.run != run {
			shared[u.section] = true
			continue
		}
		sections = appendNew(sections, u.section)
		rows[u.section] = appendNew(rows[u.section], describeCase(u.name))
	}
	for i, section := range sections {
		if shared[section] {
			sections[i] = fmt.Sprintf("%s (%s)", section, strings.Join(rows[section], "; "))
		}
	}
	return sections
}
