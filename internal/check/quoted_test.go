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
	quotedCommand = regexp.MustCompile("`((?:[A-Z_]+=\\S+ )?(?:kith|go|git|make|sh|sudo|ssh|scp|curl|psql|openssl|base64|apt|" +
		"systemctl|systemd-creds|journalctl|sysctl|docker|kubectl|promtool|nats-server|avahi-browse|" +
		"node|npm|npx|pnpm|yarn|tsc|python3|tools/\\w+) [^`]+)`")
	notTested       = regexp.MustCompile(`[Nn]o test runs`)
	pageIsNotTested = regexp.MustCompile(`No test runs the commands on this page`)

	// These name a program that Kith works with or is compared with. They are not commands to type.
	programNames = []string{"ssh -L", "openssl ca"}

	succeedsInScript = regexp.MustCompile(`(?m)^(?:exec|until) .*`)
	comment          = regexp.MustCompile(`(?m)^\s*(#|//).*`)
	nodeFlag         = regexp.MustCompile(` --node \S+`)
)

// A test runs each command that a sentence or a table quotes. For other programs than kith, it is enough that
// the section or the page says that no test does.
func TestManual_QuotedCommandsAreTested(t *testing.T) {
	pages, found := manualPages(t), 0
	tested := testedCommands(t, pages)
	for _, page := range pages {
		if page.Path == "docs/WIRE.md" { // it has no commands, but labels that begin with kith
			continue
		}
		for section := range strings.SplitSeq(codeBlock.ReplaceAllString(page.Text, ""), "\n#") {
			saysSo := notTested.MatchString(section) || pageIsNotTested.MatchString(page.Text)
			for _, m := range quotedCommand.FindAllStringSubmatch(section, -1) {
				found++
				command := strings.ReplaceAll(m[1], "\n", " ")
				isExcused := saysSo && !strings.HasPrefix(command, "kith ")
				if !isExcused && !slices.Contains(programNames, command) && !containsCommand(tested, command) {
					t.Errorf("%s: no test runs %q; add it to tools/quoted_test.sh", page.Path, command)
				}
			}
		}
	}
	if found < 300 {
		t.Errorf("found only %d commands", found)
	}
}

// goDoc has the commands of the manual that print documentation, and a part of their output.
var goDoc = map[string]string{"go doc kith/cluster.Node": "type Node struct", "go doc kith/p2p/p2ptest": "func Test"}

func TestManual_GoDoc(t *testing.T) {
	tier.Slow(t)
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
		"cmd/kith/testdata/*/*.txtar", "cmd/kith/types_test.go", "metrics/deploy_test.go",
		"tools/*_test.sh", "npm/check", "npm/test/install.test.js",
	} {
		files, _ := filepath.Glob(filepath.Join(root, pattern)) // the patterns are valid
		for _, file := range files {
			if filepath.Ext(file) == ".txtar" {
				text = append(text, succeedsInScript.FindAllString(read(t, file), -1)...)
			} else {
				text = append(text, read(t, file))
			}
		}
	}
	return nodeFlag.ReplaceAllString(comment.ReplaceAllString(strings.Join(text, "\n"), ""), "") + "\n"
}

// containsCommand reports whether a command line in the text begins with the words of command.
func containsCommand(text, command string) bool {
	for _, end := range " '\"\n)" {
		if strings.Contains(text, command+string(end)) {
			return true
		}
	}
	return false
}
