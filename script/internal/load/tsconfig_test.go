package load

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const oldTarget = `{"compilerOptions": {"target": "ES2020"}}`

func TestEmitOptionsOf(t *testing.T) {
	bases := map[string]string{
		"old.json":                                oldTarget,
		"new.json":                                `{"compilerOptions": {"target": "esnext", "experimentalDecorators": true}}`,
		"tsconfig.json":                           `{"extends": "./old"}`,
		"node_modules/@org/base/tsconfig.json":    oldTarget,
		"node_modules/@org/base/strict.json":      `{"extends": "field"}`,
		"node_modules/field/package.json":         `{"main": "index.js", "tsconfig": "base.json"}`,
		"node_modules/field/base.json":            oldTarget,
		"node_modules/exported/package.json":      `{"exports": {"./node": {"require": "./configs/node.json"}}}`,
		"node_modules/exported/configs/node.json": oldTarget,
	}
	assign := emitOptions{assignFields: true}
	for _, test := range []struct {
		config string
		want   emitOptions
		err    string
	}{
		{config: "// empty\n"},
		{config: `{"compilerOptions": {"target": "ES2022"}}`},
		{config: `{"compilerOptions": {"target": "es2021"}}`, want: assign},
		{config: `{"compilerOptions": {"target": "ES6", "useDefineForClassFields": true}}`},
		{config: `{"compilerOptions": {"useDefineForClassFields": false}}`, want: assign},
		{config: `{"ts-node": {"compilerOptions": {"target": "ES5"}}}`},
		{config: "\ufeff{\"include\": [\"a/**/*\", \"\\\"//,]\",],\r\n/* \"x\n*/ \"compilerOptions\": {\"target\": \"ES5\", // \"target\": \"ESNext\"\r\n},}", want: assign},
		{config: `{"extends": "../old.json"}`, want: assign},
		{config: `{"extends": "..\\old"}`, want: assign},
		{config: `{"extends": ".."}`, want: assign},
		{config: `{"extends": "../old", "compilerOptions": {"target": null}}`},
		{config: `{"extends": ["../old", "../new"]}`, want: emitOptions{oldDecorators: true}},
		{config: `{"extends": ["../new", "../old", "../tsconfig"]}`, want: emitOptions{assignFields: true, oldDecorators: true}},
		{config: `{"extends": "@org/base"}`, want: assign},
		{config: `{"extends": "@org/base/strict"}`, want: assign},
		{config: `{"extends": "exported/node"}`, want: assign},
		{config: `{"extends": "exported/other"}`, err: "which is missing; install or copy it"},
		{config: `{"extends": "@tsconfig/node20"}`, err: `extends "@tsconfig/node20", which is missing`},
		{config: `{"extends": "./gone"}`, err: `extends "./gone", which is missing`},
		{config: `{"extends": "./tsconfig"}`, err: "extends itself"},
		{config: `{"compilerOptions": {"target": "node20"}}`, err: "target must be"},
		{config: `{"compilerOptions": {"experimentalDecorators": "true"}}`, err: "experimentalDecorators must be true or false"},
		{config: `{"compilerOptions": []}`, err: "must be JSON objects"},
		{config: "/*\n*/{\n\"a\" 1}", err: "tsconfig.json:3:5"},
	} {
		bases["app/tsconfig.json"] = test.config
		got, err := emitOptionsOf(filepath.Join(write(t, bases), "app", "src", "a.ts"))
		if got != test.want || (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("with %s, emitOptionsOf = %+v, %v; want %+v, %q", test.config, got, err, test.want, test.err)
		}
	}
	if got, err := emitOptionsOf(filepath.Join(write(t, bases), "node_modules", "field", "a.ts")); got != (emitOptions{}) || err != nil {
		t.Errorf("in a package, emitOptionsOf = %+v, %v; want none of the project's options", got, err)
	}
}

func TestLoad_JSX(t *testing.T) {
	for options, want := range map[string]string{
		``:                   "React.createElement(",
		`"jsx": "react-jsx"`: `"react/jsx-runtime"`,
		`"jsx": "react-jsx", "jsxImportSource": "preact"`: `"preact/jsx-runtime"`,
		`"jsx": "react", "jsxFactory": "h"`:               "h(",
	} {
		dir := write(t, map[string]string{"a.tsx": "console.log(<b />)", "tsconfig.json": `{"compilerOptions": {` + options + `}}`})
		s, err := new(Loader).Load(filepath.Join(dir, "a.tsx"))
		if err != nil || !strings.Contains(s.Code, want) || s.Kind != CommonJS || strings.Contains(s.Code, "import ") {
			t.Errorf("with %s, Load = %+v, %v; want CommonJS with %s", options, s, err, want)
		}
	}
}

// Neither the loader's memory nor its cache may return the code for earlier options.
func TestLoad_TSConfigChanges(t *testing.T) {
	dir := write(t, map[string]string{"a.ts": "class A { item!: string }", "tsconfig.json": `{"extends": "./base"}`})
	l := &Loader{Cache: t.TempDir()}
	for _, base := range []string{"{}", oldTarget, "{}"} {
		if err := os.WriteFile(filepath.Join(dir, "base.json"), []byte(base), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := l.Load(filepath.Join(dir, "a.ts"))
		if err != nil || strings.Contains(s.Code, "item") != (base == "{}") {
			t.Errorf("with the base %s, Load = %+v, %v", base, s, err)
		}
	}
}

func TestLoad_DecoratorMetadata(t *testing.T) {
	const config = `{"compilerOptions": {"experimentalDecorators": true, "emitDecoratorMetadata": true}}`
	for text, rejected := range map[string]bool{
		"@d class A {}":                           true,
		"class A { @d declare b: string }":        true,
		"class A { constructor(@d b: B) {} }":     true,
		"/** @d */ class A { b = `\n@d c() {}` }": false,
	} {
		_, err := new(Loader).Load(filepath.Join(write(t, map[string]string{"a.ts": text, "tsconfig.json": config}), "a.ts"))
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "emitDecoratorMetadata; compile the project with tsc") {
			t.Errorf("Load(%q) = %v, want an error: %t", text, err, rejected)
		}
	}
}

// Comments and commas are removed only outside strings, so plain JSON stays as it is.
func FuzzPlainJSON(f *testing.F) {
	f.Add(`{"a": ["/*", "\\", ",]", "*/ //"]}`)
	f.Add("{/* \"\n */ \"a\": 1, // b\n}")
	f.Fuzz(func(t *testing.T, text string) {
		got := plainJSON(text)
		if checkJSON("", text) == nil && got != text || strings.Count(got, "\n") != strings.Count(text, "\n") {
			t.Errorf("plainJSON(%q) = %q", text, got)
		}
	})
}
