package check

import (
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kith/internal/manual"
	"kith/internal/tier"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	// The list of programs separates commands from messages and Go code.
	quotedCommand = regexp.MustCompile("`((?:[A-Z_]+=\\S+ )*(?:kith|go|git|make|sh|sudo|ssh|scp|curl|psql|openssl|base64|apt|" +
		"systemctl|systemd-creds|journalctl|sysctl|docker|kubectl|promtool|nats-server|avahi-browse|" +
		"node|npm|npx|pnpm|yarn|tsc|python3|tools/\\w+) [^`]+)`")

	// These name a program that Kith works with or is compared with. They are not commands to type.
	programNames = []string{"ssh -L", "openssl ca"}

	// An exemption has VERSION in place of a version, so that a release need not change it.
	version = regexp.MustCompile(`\bv\d+\.\d+\.\d+\b`)

	succeedsInScript = regexp.MustCompile(`(?m)^(?:exec|until) .*`)
	placeholder      = regexp.MustCompile(`\$([A-Z]+)\b`) // $NAME in a script stands for NAME in the manual
	comment          = regexp.MustCompile(`(?m)^\s*(#|//).*`)
	nodeFlag         = regexp.MustCompile(` --node \S+`)
)

// An exemption names commands of other programs than kith that the manual quotes and no test runs.
type exemption struct {
	page     string
	commands []string // nil for all on the page
	reason   string
}

const (
	measures  = "it measures, which needs an idle machine"
	takesLong = "it takes too long for CI, which runs a part of it"
	oneSystem = "CI builds only the packages for its own system"
)

var exemptions = []exemption{
	{"CONTRIBUTING.md", nil, "these commands run the tests"},
	{"docs/TESTING.md", nil, "these commands run the tests"},
	{"bench/RESULTS.md", nil, measures},
	{"deploy/README.md", []string{"sudo systemctl edit kith"}, "it starts an editor"},
	{"deploy/README.md", []string{"tools/package VERSION", "tools/package --maintainer 'Operations <ops@example.com>' VERSION"}, oneSystem},
	{"docs/DISCOVERY.md", []string{"avahi-browse -r _kith._tcp"}, "it needs the daemon of Avahi"},
	{"docs/UPGRADING.md", []string{"apt install --allow-downgrades"}, "it needs the package of an earlier version"},
	{"docs/OPERATIONS.md", []string{"ssh -L 24081:127.0.0.1:24081 HOST kith dash --listen 127.0.0.1:24081"}, "it needs a second machine"},
	{"npm/README.md", []string{"sh npm/build VERSION all"}, oneSystem},
	{"npm/README.md", []string{"sh npm/check"}, "it runs the tests of the package"},
}

// A test runs each command that a sentence or a table quotes, unless it has an exemption.
func TestManual_QuotedCommandsAreTested(t *testing.T) {
	pages := manualPages(t)
	tested := testedCommands(t, pages)
	untested := make(map[string][]string) // by page
	for _, page := range pages {
		if page.Path == "docs/internals/WIRE.md" { // it has no commands, but labels that begin with kith
			continue
		}
		for _, m := range quotedCommand.FindAllStringSubmatch(codeBlock.ReplaceAllString(page.Text, ""), -1) {
			command := strings.ReplaceAll(m[1], "\n", " ")
			if !slices.Contains(programNames, command) && !containsCommand(tested, command) {
				untested[page.Path] = append(untested[page.Path], version.ReplaceAllString(command, "VERSION"))
			}
		}
	}
	for _, e := range exemptions {
		untested[e.page] = e.apply(t, untested[e.page])
	}
	for page, commands := range untested {
		for _, command := range commands {
			t.Errorf("%s: no test runs %q; add it to a script in control/cli/testdata, or to exemptions", page, command)
		}
	}
}

// apply returns the untested commands of the page that e does not cover. It fails if a part of e is not needed.
func (e exemption) apply(t *testing.T, untested []string) []string {
	t.Helper()
	for _, command := range e.commands {
		if !slices.Contains(untested, command) {
			t.Errorf("%s no longer needs the exemption for %q (%s)", e.page, command, e.reason)
		}
	}
	rest := slices.DeleteFunc(slices.Clone(untested), func(command string) bool {
		return !strings.HasPrefix(command, "kith ") && (e.commands == nil || slices.Contains(e.commands, command))
	})
	if e.commands == nil && len(rest) == len(untested) {
		t.Errorf("%s no longer needs its exemption (%s)", e.page, e.reason)
	}
	return rest
}

// goDoc has the commands of the manual that print documentation, and a part of their output.
var goDoc = map[string]string{"go doc kith/cluster.Node": "type Node struct", "go doc kith/p2p/p2ptest": "func Test"}

func TestManual_GoDoc(t *testing.T) {
	tier.Integration(t) // go doc lists all modules, also those that no package needs and Go has not downloaded
	for command, want := range goDoc {
		out, err := exec.Command("go", strings.Fields(command)[1:]...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, want output with %q:\n%s", command, err, want, out)
		}
	}
}

// testedCommands returns the text of the tests that consist of command lines. It leaves out the commands that must
// fail and the expected output, in which hints name commands without running them.
func testedCommands(t *testing.T, pages []manual.Page) string {
	t.Helper()
	text := slices.Collect(maps.Keys(goDoc))
	for _, page := range pages {
		_, examples := page.Parse()
		for _, e := range examples {
			if e.Language == "sh" {
				text = append(text, e.Text)
			}
		}
	}
	for _, pattern := range []string{
		"control/cli/testdata/*/*.txtar", "control/cli/types_test.go", "metrics/deploy_test.go",
		"tools/*_test.sh", "npm/check", "npm/test/install.test.js",
	} {
		files, _ := filepath.Glob(filepath.Join(root, pattern)) // the patterns are valid
		for _, file := range files {
			if filepath.Ext(file) == ".txtar" {
				text = append(text, succeedsInScript.FindAllString(placeholder.ReplaceAllString(read(t, file), "$1"), -1)...)
			} else {
				text = append(text, read(t, file))
			}
		}
	}
	all := nodeFlag.ReplaceAllString(comment.ReplaceAllString(strings.Join(text, "\n"), ""), "")
	return strings.ReplaceAll(all, "'", "") + "\n"
}

// containsCommand reports whether a command line in the text begins with the words of command. Single quotes do not
// count, because a script does not expand a variable inside them.
func containsCommand(text, command string) bool {
	command = strings.ReplaceAll(command, "'", "")
	for _, end := range " \"\n);" {
		if strings.Contains(text, command+string(end)) {
			return true
		}
	}
	return false
}
