package report

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// Links is the last section of the page. It has a command of its own, cmd/wan, which needs root.
const Links = "Emulated links"

// WriteLinks replaces the section Links of the page in file. about names the hardware and the versions.
func WriteLinks(file string, tables []Table, about string) error {
	page, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	others, _ := cutLinks(page)
	b := bytes.NewBuffer(others)
	b.WriteByte('\n')
	writeHeading(b, Links)
	fmt.Fprintf(b, "%s\n\n", about)
	for _, t := range tables {
		if err := t.Markdown(b); err != nil {
			return err
		}
	}
	return os.WriteFile(file, bytes.TrimSuffix(b.Bytes(), []byte("\n")), 0o666)
}

// WritePage replaces the page in file, except for its section Links.
func (r *Report) WritePage(file string, targets []Target) error {
	page, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var b bytes.Buffer
	if err := r.Page(&b, targets); err != nil {
		return err
	}
	_, links := cutLinks(page)
	return os.WriteFile(file, append(b.Bytes(), links...), 0o666)
}

// cutLinks splits a page before the empty line that precedes the section Links.
func cutLinks(page []byte) (others, links []byte) {
	others, _, _ = bytes.Cut(page, []byte("\n## "+Links+"\n"))
	return others, page[len(others):]
}
