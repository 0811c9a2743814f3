package load

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// emitOptions are the settings of tsconfig.json that change what a program does. The zero value is
// standard JavaScript. npm/src/register/tsconfig.ts has the same rules for Node.js.
type emitOptions struct {
	assignFields  bool // the opposite of useDefineForClassFields
	oldDecorators bool // experimentalDecorators
	metadata      bool // emitDecoratorMetadata
	keepImports   bool // verbatimModuleSyntax
	strictMode    bool // alwaysStrict
	jsx           [len(jsxOptions)]string
}

var jsxOptions = [...]string{"jsx", "jsxFactory", "jsxFragmentFactory", "jsxImportSource"}

// tsconfig returns the options in the form that esbuild reads.
func (o emitOptions) tsconfig() string {
	all := map[string]any{
		"useDefineForClassFields": !o.assignFields, "experimentalDecorators": o.oldDecorators,
		"verbatimModuleSyntax": o.keepImports, "alwaysStrict": o.strictMode,
	}
	for i, name := range jsxOptions {
		if o.jsx[i] != "" {
			all[name] = o.jsx[i]
		}
	}
	text, _ := json.Marshal(map[string]any{"compilerOptions": all}) // it has only strings and booleans
	return string(text)
}

const tsconfigName = "tsconfig.json"

// nearestTSConfig returns the tsconfig.json that applies in dir, or "". That of a project does not
// apply to its installed packages.
func nearestTSConfig(dir string) string {
	for ; filepath.Base(dir) != nodeModules; dir = filepath.Dir(dir) {
		if path := filepath.Join(dir, tsconfigName); isFile(path) {
			return path
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	return ""
}

func emitOptionsOf(file string) (emitOptions, error) {
	if path := nearestTSConfig(filepath.Dir(file)); path != "" {
		return readEmitOptions(path)
	}
	return emitOptions{}, nil
}

var (
	knownTarget = regexp.MustCompile(`(?i)^es([356]|20\d\d|next)$`)
	// JavaScript has had class fields since ES2022.
	targetWithoutFields = regexp.MustCompile(`(?i)^es([356]|201\d|202[01])$`)
)

func readEmitOptions(path string) (emitOptions, error) {
	all, err := compilerOptions(path, nil)
	if err != nil {
		return emitOptions{}, err
	}
	for _, name := range []string{"useDefineForClassFields", "experimentalDecorators", "emitDecoratorMetadata", "verbatimModuleSyntax", "strict", "alwaysStrict"} {
		if _, ok := all[name].(bool); !ok && all[name] != nil {
			return emitOptions{}, fmt.Errorf("load: %s: %s must be true or false, without quotes", path, name)
		}
	}
	target, _ := all["target"].(string)
	if all["target"] != nil && !knownTarget.MatchString(target) {
		return emitOptions{}, fmt.Errorf(`load: %s: target must be a version such as "ES2022"`, path)
	}
	define, ok := all["useDefineForClassFields"].(bool)
	if !ok {
		define = !targetWithoutFields.MatchString(target)
	}
	o := emitOptions{
		assignFields: !define, oldDecorators: all["experimentalDecorators"] == true, metadata: all["emitDecoratorMetadata"] == true,
		keepImports: all["verbatimModuleSyntax"] == true, strictMode: cmp.Or(all["alwaysStrict"], all["strict"]) == true,
	}
	for i, name := range jsxOptions {
		if o.jsx[i], ok = all[name].(string); !ok && all[name] != nil {
			return emitOptions{}, fmt.Errorf("load: %s: %s must be a string", path, name)
		}
	}
	return o, nil
}

// compilerOptions returns the options of a file, together with those that it inherits. heirs are the
// files that extend it.
func compilerOptions(path string, heirs []string) (map[string]any, error) {
	if slices.Contains(heirs, path) {
		return nil, fmt.Errorf(`load: %s extends itself; remove it from "extends" in %s`, path, heirs[len(heirs)-1])
	}
	config, err := readTSConfig(path)
	if err != nil {
		return nil, err
	}
	bases, isList := config.Extends.([]any)
	if !isList && config.Extends != nil {
		bases = []any{config.Extends}
	}
	all := make(map[string]any)
	for _, name := range bases {
		base, ok := findBase(filepath.Dir(path), fmt.Sprint(name))
		if !ok {
			return nil, fmt.Errorf(`load: %s extends %q, which is missing; install or copy it, also in production, or remove it from "extends"`, path, fmt.Sprint(name))
		}
		inherited, err := compilerOptions(base, append(heirs, path))
		if err != nil {
			return nil, err
		}
		maps.Copy(all, inherited)
	}
	maps.Copy(all, config.CompilerOptions) // null cancels an inherited value
	// Paths are relative to the file that has them.
	if baseURL, ok := config.CompilerOptions["baseUrl"].(string); ok {
		all["baseUrl"] = absolute(filepath.Dir(path), baseURL, filepath.Dir(append(heirs, path)[0]))
	}
	if config.CompilerOptions["paths"] != nil {
		all[pathsDirOption] = filepath.Dir(path)
	}
	return all, nil
}

// pathsDirOption is added to the compiler's options: the directory of the file that has "paths".
const pathsDirOption = "pathsDirectory"

type tsconfig struct {
	Extends         any // a name or a list of names
	CompilerOptions map[string]any
}

// Both patterns also match strings, so that nothing inside a string is taken for the other part.
var (
	jsonComment   = regexp.MustCompile(`("(?:[^"\\]|\\.)*")|//.*|/\*(?s:.*?)\*/`)
	trailingComma = regexp.MustCompile(`("(?:[^"\\]|\\.)*")|,(\s*[}\]])`)
)

// plainJSON removes comments and trailing commas. It keeps the lines, for the positions in errors.
func plainJSON(text string) string {
	text = jsonComment.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '"' {
			return match
		}
		return " " + strings.Repeat("\n", strings.Count(match, "\n"))
	})
	return trailingComma.ReplaceAllString(text, "$1$2")
}

// readTSConfig reads JSON that may have comments and trailing commas, or be empty.
func readTSConfig(path string) (config tsconfig, err error) {
	text, err := readSource(path)
	if err != nil {
		return config, fmt.Errorf("load: %w", err)
	}
	text = plainJSON(text)
	if strings.TrimSpace(text) == "" {
		return config, nil
	}
	if err := checkJSON(path, text); err != nil {
		return config, err
	}
	if json.Unmarshal([]byte(text), &config) != nil {
		return config, fmt.Errorf("load: %s: the file and its compilerOptions must be JSON objects", path)
	}
	return config, nil
}

// findBase returns the file that a name in "extends" refers to: a path, or a package or a file in it.
func findBase(dir, name string) (string, bool) {
	name = strings.ReplaceAll(name, `\`, "/")
	switch {
	case filepath.IsAbs(name):
		return firstExisting(filepath.Clean(name), baseSuffixes)
	case name == "." || name == "..":
		return firstExisting(filepath.Join(dir, name, tsconfigName), baseSuffixes)
	case strings.HasPrefix(name, "./") || strings.HasPrefix(name, "../"):
		return firstExisting(filepath.Join(dir, name), baseSuffixes)
	}
	pkg, sub := splitPackage(name)
	for ; pkg != ""; dir = filepath.Dir(dir) {
		// With pnpm, the packages that this one extends are beside the target of its link.
		if home, err := filepath.EvalSymlinks(filepath.Join(dir, nodeModules, pkg)); err == nil {
			return baseInPackage(home, sub)
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	return "", false
}

var baseSuffixes = []string{"", ".json"}

func baseInPackage(home, sub string) (string, bool) {
	p, err := readPackage(home)
	switch {
	case err != nil:
		return "", false // such a package must be installed again, like a missing one
	case p != nil && p.Exports != nil:
		target, ok := lookup(p.Exports, exportKey(sub), []string{"node", "require", "types"})
		path := filepath.Join(home, target)
		return path, ok && isFile(path)
	case p != nil && p.TSConfig != "" && sub == "":
		sub = p.TSConfig
	}
	return firstExisting(filepath.Join(home, sub), []string{"", ".json", string(filepath.Separator) + tsconfigName})
}
