package check

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kith/internal/manual"
)

func manualPages(t *testing.T) []manual.Page {
	t.Helper()
	pages, err := manual.Pages()
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// The index links to every page of docs.
func TestManual_Complete(t *testing.T) {
	pages := manualPages(t)
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md"} {
		files, _ := fs.Glob(os.DirFS(root), pattern) // the patterns are valid
		for _, file := range files {
			if !slices.ContainsFunc(pages, func(p manual.Page) bool { return p.Path == file }) {
				t.Errorf("docs/README.md has no link to %s", file)
			}
		}
	}
}

func TestManual_Links(t *testing.T) {
	for _, page := range manualPages(t) {
		for _, l := range page.Links() {
			file := filepath.Join(root, l.Path)
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s has a broken link: %v", page.Path, err)
			} else if l.Anchor != "" {
				if anchors, _ := (manual.Page{Text: read(t, file)}).Parse(); !slices.Contains(anchors, l.Anchor) {
					t.Errorf("%s has a broken link: %s has no section %s", page.Path, l.Path, l.Anchor)
				}
			}
		}
	}
}

// The architecture lists the internal packages by kind, because their names alone do not say what they are for.
func TestManual_MapHasInternalPackages(t *testing.T) {
	_, section, _ := strings.Cut(read(t, filepath.Join(root, "ARCHITECTURE.md")), "\n### Internal packages\n")
	section, _, _ = strings.Cut(section, "\n#")
	packages, err := os.ReadDir(filepath.Join(root, "internal"))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range packages {
		if p.IsDir() && !strings.Contains(section, "`"+p.Name()+"`") {
			t.Errorf("ARCHITECTURE.md#internal-packages lacks %s", p.Name())
		}
	}
}

// A test runs each example. It gets the text from package manual by its ID or, if it is Go, may contain it.
func TestManual_ExamplesAreTested(t *testing.T) {
	tests, found := testCode(t), 0
	ids := regexp.MustCompile(`[\w/-]+\.md#[\w-]+(:\d+)?`).FindAllString(tests, -1)
	for _, page := range manualPages(t) {
		_, examples := page.Parse()
		found += len(examples)
		for _, e := range examples {
			if !slices.Contains(ids, e.ID) && (e.Language != "go" || !strings.Contains(tests, unindent(e.Text))) {
				t.Errorf("no test runs the example %s:\n%s", e.ID, e.Text)
			}
		}
	}
	if found == 0 {
		t.Error("the manual has no examples")
	}
}

// testCode returns the text of all tests, without indentation.
func testCode(t *testing.T) string {
	t.Helper()
	var code strings.Builder
	for _, pattern := range []string{"*/*_test.go", "*/*/*_test.go", "*/*_test.sh", ".ci/run", "npm/check", "npm/test/*.test.js"} {
		files, _ := filepath.Glob(filepath.Join(root, pattern)) // the patterns are valid
		for _, file := range files {
			code.WriteString(unindent(read(t, file)))
		}
	}
	return code.String()
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func unindent(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.Join(lines, "\n")
}

// At its prompt, zsh passes a comment to the command as arguments, and it is the shell of macOS.
func TestManual_CommandsHaveNoTrailingComment(t *testing.T) {
	comment := regexp.MustCompile(`(?m)^.*\S[ \t]+#( .*)?$`)
	for _, page := range manualPages(t) {
		_, examples := page.Parse()
		for _, e := range examples {
			if line := comment.FindString(e.Text); line != "" && slices.Contains([]string{"", "sh", "bash", "console"}, e.Language) {
				t.Errorf("%s: move the comment into the prose: %s", e.ID, line)
			}
		}
	}
}
