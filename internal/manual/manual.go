// Package manual reads the pages of the manual for the tests that run its examples.
package manual

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A Page is the index, docs/README.md, or a page to which it links.
type Page struct {
	Path string // from the root of the repository, with slashes
	Text string
}

// An Example is a block of code. Blocks in the language "text" are diagrams and tables, not examples.
type Example struct {
	// ID is the link to its section, such as "docs/CLUSTERS.md#first-steps". That of the second example
	// in a section ends in ":2".
	ID       string
	Language string
	Text     string
}

var (
	link     = regexp.MustCompile(`\]\(([^):#\s]*)(#[^)]*)?\)`)
	fenced   = regexp.MustCompile("(?ms)^ *```.*?^ *```") // in Go, f[T](x) is no link
	heading  = regexp.MustCompile(`^#+ (.*)`)
	notInURL = regexp.MustCompile(`[^\w -]`)
)

// Pages returns the manual of the repository that contains the working directory.
func Pages() ([]Page, error) {
	root, err := findRoot()
	if err != nil {
		return nil, err
	}
	pages := []Page{{Path: "docs/README.md"}}
	for i := 0; i < len(pages); i++ {
		text, err := os.ReadFile(filepath.Join(root, pages[i].Path))
		if err != nil {
			return nil, fmt.Errorf("manual: %w", err)
		}
		pages[i].Text = string(text)
		for _, l := range pages[0].Links() {
			known := slices.ContainsFunc(pages, func(p Page) bool { return p.Path == l.Path })
			if !known && path.Ext(l.Path) == ".md" {
				pages = append(pages, Page{Path: l.Path})
			}
		}
	}
	return pages, nil
}

func findRoot() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "ARCHITECTURE.md")); err == nil {
			return dir, nil
		}
	}
	return "", errors.Join(errors.New("manual: the working directory is not in the repository"), err)
}

// A Link leads to a file of the repository.
type Link struct {
	Path   string // as in Page
	Anchor string // with "#", or empty
}

// Links returns the links of the page, except those to other sites.
func (p Page) Links() (links []Link) {
	for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(p.Text, ""), -1) {
		to := p.Path
		if m[1] != "" {
			to = path.Join(path.Dir(p.Path), m[1])
		}
		links = append(links, Link{to, m[2]})
	}
	return links
}

// Parse returns the anchors of the page's headings, and its examples.
func (p Page) Parse() (anchors []string, examples []Example) {
	var block *Example
	section, count := "", 0
	for line := range strings.Lines(p.Text) {
		language, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch title := heading.FindStringSubmatch(line); {
		case isFence && block == nil:
			block = &Example{ID: p.Path + section, Language: language}
		case isFence && block.Language == "text":
			block = nil
		case isFence:
			if count++; count > 1 {
				block.ID += fmt.Sprint(":", count)
			}
			examples, block = append(examples, *block), nil
		case block != nil:
			block.Text += line
		case title != nil:
			section, count = "#"+strings.ReplaceAll(notInURL.ReplaceAllString(strings.ToLower(title[1]), ""), " ", "-"), 0
			anchors = append(anchors, section)
		}
	}
	return anchors, examples
}

// Find returns the text of the example with this ID.
func Find(id string) (string, error) {
	pages, err := Pages()
	if err != nil {
		return "", err
	}
	for _, p := range pages {
		_, examples := p.Parse()
		if i := slices.IndexFunc(examples, func(e Example) bool { return e.ID == id }); i >= 0 {
			return examples[i].Text, nil
		}
	}
	return "", fmt.Errorf("manual: there is no example %s", id)
}
