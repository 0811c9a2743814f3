// Package prelude is the JavaScript environment of scripts: global variables such as console,
// Buffer, process and URL, and the built-in modules.
//
// Every VM evaluates [Core], which is small and loads each [Part] on first use. The command in
// ./build creates their text in ./dist from ./js and npm packages; run it after every change in
// ./js, and do not edit ./dist.
//
// # The host object
//
// The core's only parameter is an object with these properties, which package host implements:
//
//	print(stream, text, checked)  writes a string or a Uint8Array to stream 1 or 2; throws a write error only if checked is true
//	now()                      milliseconds since the start of the VM, with fractions
//	startTimer(id, ms)         calls fire(id) once after ms, and restarts a timer that is active; timers with the same time fire in the order of their start
//	stopTimer(id)
//	refTimer(id, bool)         sets whether the timer keeps the program alive; the default is true
//	random(n)                  n random bytes in a Uint8Array
//	exit(code, last)           stops the script; the optional function last returns the final exit code
//	env, argv                  an object and an array, or functions that return them
//	cwd() platform arch pid versions
//	part(name)                 the function that Part(name) contains
//	bufferFrom(prototype, from)  a faster function that does the same as from, which is Buffer.from
//	encode, decode and others  the loops over bytes; see package bytefunc
//	tty(stream) columns(stream)
//	crypto(operation, parameters, done, ...bytes)  see package webcrypto; the optional function done makes it return at once
//	os()                       what the module os reports
//	file(operation, path, ...) operations on files, if the operator allows them
//	fetch(request, body, done) one HTTP request without redirects, if the operator allows them
//	upload(id, chunk, done)    continues the body of a request, or completes it
//	signal(name, on)           the script has added its first, or removed its last, listener for a signal
//	hrtime()                   nanoseconds, as bigint
//	memory()                   used memory of the VM in bytes
//	promise(p)                 optional: [state, result]; state 0 is pending, 1 fulfilled, 2 rejected
//	stack(text)                optional: translates a stack of the engine to the source files
//
// The core returns these functions: fire(id); emit(event, ...args), which reports whether process
// has a listener for the event; exitCode(); module(name); inspect(value, options); and
// format(reason), which returns the text for an uncaught exception. Name the scripts of this
// package kith:NAME, because stacks omit such files.
//
// # Differences to Node.js
//
// The callbacks of process.nextTick are ordinary microtasks. An exception in a microtask is an
// unhandled rejection. console.log calls the traps of a Proxy. There is no process.stdin, and url
// and util lack the legacy functions.
package prelude

import (
	"embed"
	"regexp"
	"strings"
)

// Core is the text of the core, a function expression.
//
//go:embed dist/core.js
var Core string

// Licenses contains the licence texts of the npm packages, each after a line "= name version
// (licence)".
//
//go:embed dist/LICENSES
var Licenses string

//go:embed dist/*.js
var dist embed.FS

// Modules are the built-in modules, which also work with the prefix "node:".
var Modules = []string{
	"assert", "assert/strict", "buffer", "console", "crypto", "diagnostics_channel", "events", "fs", "fs/promises",
	"os", "path", "path/posix", "perf_hooks", "process", "querystring", "stream", "stream/promises", "string_decoder",
	"timers", "timers/promises", "tty", "url", "util", "util/types", "worker_threads",
}

// Part returns the text of a part: a function expression with the parameters host and core that
// returns the exports.
func Part(name string) (src string, ok bool) {
	if name == "core" || strings.ContainsAny(name, `./\`) {
		return "", false
	}
	data, err := dist.ReadFile("dist/" + name + ".js")
	return string(data), err == nil
}

// A Package is an npm package contained in the parts.
type Package struct{ Name, Version, License string }

// Packages returns the npm packages, sorted by name.
func Packages() []Package {
	var all []Package
	for _, m := range heading.FindAllStringSubmatch(Licenses, -1) {
		all = append(all, Package{m[1], m[2], m[3]})
	}
	return all
}

var heading = regexp.MustCompile(`(?m)^= (\S+) (\S+) \((.+)\)$`)
