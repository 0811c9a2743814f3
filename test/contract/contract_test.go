//go:build unix

package contract

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kith/internal/proctest"
	"kith/internal/tier"
)

var (
	runSlow = flag.Bool("slow", false, "also run the situations with outages and restarts")
	update  = flag.Bool("update", false, "write the manual's table of differences")
)

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == "driver" {
		if err := runDriver(os.Args[2], os.Args[3]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(proctest.Run(m))
}

// A face is an interface of Kith, or a set of them.
type face int

const (
	inGo face = 1 << iota
	kithRun
	nodeP2PNat
	nodeAPI
	python

	p2pnat    = kithRun | nodeP2PNat
	attaching = nodeAPI | python
)

var faces = []struct {
	face
	test, manual string // its names
}{
	{inGo, "Go", "Go"},
	{kithRun, "kith-run", "`kith run`"},
	{nodeP2PNat, "P2PNat", "P2PNat in Node.js"},
	{nodeAPI, "Node", "`Node`"},
	{python, "Python", "Python"},
}

// A situation is one promise of the manual.
type situation struct {
	promise string
	run     func(*stage)
	except  []exception
}

// An exception says how some interfaces differ on purpose.
type exception struct {
	faces   face
	instead string
	run     func(*stage) // checks the difference; nil if the situation cannot arise
}

// A subject is a list of situations. They share their processes, unless they end them.
type subject struct {
	name       string
	situations []situation
	ends, slow bool
	attached   bool // the program attaches to a kith up, so the subject is only for the interfaces that can
	registered bool // Node.js loads kith-p2p/register for both APIs
	only       face // 0 for all interfaces
}

// A program prints at most 20 errors of handlers at once, so no subject may cause more.
var subjects = []subject{
	{name: "handlers", situations: handlers},
	{name: "isolation", situations: isolation},
	{name: "calls", situations: calls},
	{name: "mistakes", situations: mistakes},
	{name: "connections", situations: connections},
	{name: "topics", situations: topics},
	{name: "caches", situations: caches},
	{name: "streams", situations: streams, only: p2pnat},
	{name: "p2pnat", situations: p2pnatCalls, only: p2pnat},
	{name: "unhandled", situations: unhandledSends, only: p2pnat, ends: true},
	{name: "stops", situations: stops, ends: true},
	{name: "register", situations: registeredStops, only: nodeAPI, ends: true, registered: true},
	{name: "register-attached", situations: registeredStops, only: nodeAPI, ends: true, registered: true, attached: true},
	{name: "credit", situations: credit, ends: true},
	{name: "losses", situations: losses, ends: true},
	{name: "faults", situations: slices.Concat(faults, slowCaches, slowCalls), ends: true, slow: true},
	{name: "restarts", situations: restarts, ends: true, attached: true},
	{name: "absences", situations: slowRestarts, ends: true, attached: true, slow: true},
}

func TestContract(t *testing.T) {
	tier.Integration(t)
	tools := findTools(t)
	for _, f := range faces {
		for _, subject := range subjects {
			if (*runSlow || !subject.slow) && (f.face&attaching != 0 || !subject.attached) && (subject.only == 0 || subject.only&f.face != 0) {
				t.Run(f.test+"/"+subject.name, func(t *testing.T) {
					t.Parallel()
					subject.run(t, tools, f.face)
				})
			}
		}
	}
}

func (sub subject) run(t *testing.T, tools tools, f face) {
	tools.registered = sub.registered
	var shared *stage
	for _, situation := range sub.situations {
		run := situation.in(f)
		if run == nil {
			continue
		}
		if shared == nil && !sub.ends {
			shared = newStage(t, tools, f, sub.attached)
		}
		if !t.Run(testName(situation.promise), func(t *testing.T) { sub.play(t, tools, f, shared, run) }) {
			shared = nil // its notes would confuse the next situation
		}
	}
}

func (sub subject) play(t *testing.T, tools tools, f face, shared *stage, run func(*stage)) {
	if shared == nil {
		t.Parallel()
		shared = newStage(t, tools, f, sub.attached)
	}
	s := *shared
	s.T = t
	run(&s)
}

// in returns what to check in an interface, or nil.
func (s situation) in(f face) func(*stage) {
	for _, e := range s.except {
		if e.faces&f != 0 {
			return e.run
		}
	}
	return s.run
}

func testName(promise string) string {
	promise = regexp.MustCompile(`\]\(.*?\)`).ReplaceAllString(promise, "") // the targets of links
	return strings.Join(regexp.MustCompile(`\w+`).FindAllString(promise, -1), "_")
}

const (
	manualPage = "../../docs/reference/JAVASCRIPT.md"
	tableHead  = "| rule | exception | instead |\n|---|---|---|\n"
)

func TestDifferences(t *testing.T) {
	text, err := os.ReadFile(manualPage)
	check(t, err)
	before, rest, ok := strings.Cut(string(text), tableHead)
	if !ok {
		t.Fatalf("%s has no table that begins with\n%s", manualPage, tableHead)
	}
	rows, after, _ := strings.Cut(rest, "\n\n")
	want := strings.Join(differences(), "\n")
	if *update {
		check(t, os.WriteFile(manualPage, []byte(before+tableHead+want+"\n\n"+after), 0o644))
	} else if rows != want {
		t.Errorf("the table in %s differs from the exceptions of the situations; run this test with -update:\n%s", manualPage, want)
	}
}

func differences() (rows []string) {
	for _, subject := range subjects {
		for _, s := range subject.situations {
			for _, e := range s.except {
				var names []string
				for _, f := range faces {
					if e.faces&f.face != 0 {
						names = append(names, f.manual)
					}
				}
				who := strings.Replace(strings.Join(names, ", "), "`kith run`, P2PNat in Node.js", "P2PNat", 1)
				rows = append(rows, fmt.Sprintf("| %s | %s | %s |", s.promise, who, e.instead))
			}
		}
	}
	return rows
}
