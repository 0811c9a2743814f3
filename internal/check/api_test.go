package check

import (
	"bytes"
	"flag"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write testdata/api.txt")

// The exported API of all packages is recorded in testdata/api.txt, so that a diff shows
// every change. go test ./internal/check -run API -update writes the file.
func TestAPI(t *testing.T) {
	const golden = "testdata/api.txt"
	files := publicFiles(t)
	var got bytes.Buffer
	for _, dir := range slices.Sorted(maps.Keys(files)) {
		var all []string
		for _, path := range files[dir] {
			all = append(all, declarations(t, path)...)
		}
		slices.Sort(all)
		for _, d := range slices.Compact(all) { // files with build tags declare the same API
			got.WriteString("kith/" + dir + ": " + d + "\n")
		}
	}
	if *update {
		if err := os.WriteFile(golden, got.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the exported API has changed:\n%s\nif this is intended: go test ./internal/check -run API -update", lineDiff(string(want), got.String()))
	}
}

// publicFiles returns the Go files that programs can import, by the directory of their package.
func publicFiles(t *testing.T) map[string][]string {
	t.Helper()
	files := make(map[string][]string)
	eachGoFile(t, func(path string) {
		dir, err := filepath.Rel(root, filepath.Dir(path))
		if err != nil {
			t.Fatal(err)
		}
		dir = filepath.ToSlash(dir)
		top, _, _ := strings.Cut(dir, "/")
		if !strings.Contains(dir, "internal") && !slices.Contains([]string{"cmd", "examples", "test"}, top) {
			files[dir] = append(files[dir], path)
		}
	})
	return files
}

// declarations returns the exported declarations of a file, each on one line. A type that
// is declared by means of a type in an internal package is shown with the fields of that
// type; if it is an alias, also with the methods.
func declarations(t *testing.T, path string) []string {
	t.Helper()
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.FileExports(f)
	var out []string
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv != nil && !ast.IsExported(receiver(d.Recv.List[0].Type)) {
				continue
			}
			d.Body = nil
			out = append(out, oneLine(t, fset, d))
		case *ast.GenDecl:
			if d.Tok == token.IMPORT {
				continue
			}
			for _, s := range d.Specs {
				if original := internalType(t, f, s); original != nil {
					out = append(out, original...)
					continue
				}
				out = append(out, d.Tok.String()+" "+oneLine(t, fset, s))
			}
		}
	}
	return out
}

// internalType returns the declarations of the internal type that spec refers to, under
// the name in spec; nil if there is none.
func internalType(t *testing.T, f *ast.File, spec ast.Spec) []string {
	t.Helper()
	public, ok := spec.(*ast.TypeSpec)
	if !ok {
		return nil
	}
	sel, ok := public.Type.(*ast.SelectorExpr)
	if !ok {
		return nil
	}
	dir := internalDir(f, sel.X.(*ast.Ident).Name)
	if dir == "" {
		return nil
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	methods := ""
	if public.Assign.IsValid() { // an alias
		methods = `|func \(\w* ?\*?`
	}
	ofType := regexp.MustCompile(`^(type ` + methods + `)` + sel.Sel.Name + `\b`)
	var out []string
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		for _, d := range declarations(t, path) {
			if ofType.MatchString(d) {
				out = append(out, ofType.ReplaceAllString(d, "${1}"+public.Name.Name))
			}
		}
	}
	return out
}

// internalDir returns the directory of an internal package of this module that f imports
// under the given name, or "".
func internalDir(f *ast.File, name string) string {
	for _, i := range f.Imports {
		path, err := strconv.Unquote(i.Path.Value)
		if err != nil || !strings.HasPrefix(path, "kith/") || !strings.Contains(path, "/internal/") {
			continue
		}
		if i.Name != nil && i.Name.Name == name || i.Name == nil && filepath.Base(path) == name {
			return filepath.Join(root, strings.TrimPrefix(path, "kith/"))
		}
	}
	return ""
}

// receiver returns the name of a method's type.
func receiver(t ast.Expr) string {
	switch t := t.(type) {
	case *ast.StarExpr:
		return receiver(t.X)
	case *ast.IndexExpr:
		return receiver(t.X)
	case *ast.Ident:
		return t.Name
	}
	return ""
}

func oneLine(t *testing.T, fset *token.FileSet, n ast.Node) string {
	t.Helper()
	var b bytes.Buffer
	if err := printer.Fprint(&b, fset, n); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

func lineDiff(before, after string) string {
	a, b := strings.Split(before, "\n"), strings.Split(after, "\n")
	var out strings.Builder
	for _, l := range a {
		if !slices.Contains(b, l) {
			out.WriteString("- " + l + "\n")
		}
	}
	for _, l := range b {
		if !slices.Contains(a, l) {
			out.WriteString("+ " + l + "\n")
		}
	}
	return out.String()
}
