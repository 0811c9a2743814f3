package check

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The last section of docs/REFERENCE.md is generated: for each package it links to the declarations of the
// types with fields, and of the errors.
func TestAPI_Reference(t *testing.T) {
	const heading = "<!-- packages -->\n"
	page := filepath.Join(root, "docs/REFERENCE.md")
	before, got, _ := strings.Cut(read(t, page), heading)
	var want strings.Builder
	files := publicFiles(t)
	for _, dir := range slices.Sorted(maps.Keys(files)) {
		var all []entry
		for _, path := range files[dir] {
			all = append(all, entries(t, path)...)
		}
		if len(all) > 0 {
			fmt.Fprintf(&want, "- **%s**: %s\n", dir, links(t, all))
		}
	}
	if *update {
		if err := os.WriteFile(page, []byte(before+heading+want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want.String() {
		t.Errorf("%s is out of date:\n%s\nrun: go test ./internal/check -run API -update", page, lineDiff(got, want.String()))
	}
}

// An entry is a type with fields, or an error.
type entry struct{ name, file string }

func (e entry) isError() bool {
	return strings.HasPrefix(e.name, "Err") || strings.HasSuffix(e.name, "Error")
}

// links lists the types first, and then the errors.
func links(t *testing.T, all []entry) string {
	t.Helper()
	slices.SortStableFunc(all, func(a, b entry) int { return strings.Compare(a.name, b.name) })
	var types, errs []string
	for _, e := range slices.CompactFunc(all, func(a, b entry) bool { return a.name == b.name }) { // files with build tags
		file, err := filepath.Rel(filepath.Join(root, "docs"), e.file)
		if err != nil {
			t.Fatal(err)
		}
		if link := fmt.Sprintf("[%s](%s)", e.name, filepath.ToSlash(file)); e.isError() {
			errs = append(errs, link)
		} else {
			types = append(types, link)
		}
	}
	return strings.Trim(strings.Join(types, ", ")+"; "+strings.Join(errs, ", "), "; ")
}

// entries returns those of a file. The fields of a type that refers to an internal package are declared there.
func entries(t *testing.T, path string) (all []entry) {
	t.Helper()
	f := parseExports(t, path)
	for spec := range ast.Preorder(f) {
		switch spec := spec.(type) {
		case *ast.ValueSpec:
			for _, name := range spec.Names {
				if strings.HasPrefix(name.Name, "Err") {
					all = append(all, entry{name.Name, path})
				}
			}
		case *ast.TypeSpec:
			e := entry{spec.Name.Name, path}
			fields, _ := spec.Type.(*ast.StructType)
			if sel, ok := spec.Type.(*ast.SelectorExpr); ok {
				e.file = declaringFile(t, internalDir(f, sel.X.(*ast.Ident).Name), sel.Sel.Name)
			} else if !e.isError() && (fields == nil || fields.Fields.NumFields() == 0) {
				continue
			}
			if e.file != "" {
				all = append(all, e)
			}
		}
	}
	return all
}

// declaringFile returns the file in dir that has an entry with this name, or "".
func declaringFile(t *testing.T, dir, name string) string {
	t.Helper()
	if dir == "" {
		return ""
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		for _, e := range entries(t, path) {
			if e.name == name {
				return e.file
			}
		}
	}
	return ""
}

// parseExports returns a file with only its exported types, variables and constants.
func parseExports(t *testing.T, path string) *ast.File {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.FileExports(f)
	f.Decls = slices.DeleteFunc(f.Decls, func(d ast.Decl) bool { _, isFunc := d.(*ast.FuncDecl); return isFunc })
	return f
}
