package cli

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/alecthomas/kong"
)

// A flag without an effect causes a warning. An error would stop scripts that pass the same flags to every
// command.

// givenFlags returns the flags on the command line, without those from the environment.
func givenFlags(parsed *kong.Context) (all []*kong.Flag) {
	for _, step := range parsed.Path {
		if step.Flag != nil && !step.Resolved && !slices.Contains(all, step.Flag) {
			all = append(all, step.Flag)
		}
	}
	return all
}

// warnUnused warns about those of these flags that are on the command line. The reason continues the sentence
// "--flag has no effect".
func (a *app) warnUnused(reason string, names ...string) {
	for _, f := range a.flags {
		if slices.Contains(names, f.Name) {
			a.Note("kith: warning: --%s has no effect %s", f.Name, reason)
		}
	}
}

// checkFlags warns about global flags that the command or its parent lists in its tag ignores, and about values
// that mean the same as no flag. An unset variable of the shell is the usual cause of those.
func (a *app) checkFlags(command *kong.Node) {
	for n := command; n != nil && n.Tag != nil; n = n.Parent {
		a.warnUnused("on kith "+command.Path(), strings.Split(n.Tag.Get("ignores"), ",")...)
	}
	for _, f := range a.flags {
		switch value := f.Target; {
		case f.IsBool() || f.Required || f.Default != "" || len(f.Envs) > 0:
		case value.Kind() == reflect.Slice && value.Len() == 0, value.Kind() == reflect.String && value.IsZero():
			a.warnUnused("because its value is empty", f.Name)
		case value.IsZero():
			a.warnUnused(fmt.Sprintf("because %v selects the default", value), f.Name)
		}
	}
}

// AfterApply is called by kong. It checks the flag --timeout of all commands. Without a default, 0 means no limit.
func (cli) AfterApply(parsed *kong.Context) error {
	for _, f := range givenFlags(parsed) {
		if d, ok := f.Target.Interface().(time.Duration); ok && f.Name == "timeout" && f.Default != "" && d <= 0 {
			return errors.New("--timeout must be positive")
		}
	}
	return nil
}

// checkUTF8 rejects a value that is stored or sent as JSON, which would replace invalid bytes.
func checkUTF8(name, value, reason string) error {
	if utf8.ValidString(value) {
		return nil
	}
	return fmt.Errorf("%s %q is not valid UTF-8; %s", name, value, reason)
}
