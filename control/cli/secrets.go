package cli

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"kith/control/internal/command"
	"kith/control/internal/exit"
	"kith/internal/secret"
)

// checkCommandLine rejects secrets in any argument, including those for scripts and served programs.
func checkCommandLine(args []string) error {
	err, hint := command.CheckSecrets(args), "move the whole URL into a file or an environment variable that the program reads"
	if err == nil {
		return nil
	}
	switch name := commandName(args); {
	case slices.Contains([]string{"call", "send", "dgram", "pub"}, name):
		hint = "write the message to a file, and put - <FILE in its place, without --"
	case errors.Is(err, command.ErrToken) && name == "invitations":
		hint = "give the id of the invitation, which kith invitations shows"
	case errors.Is(err, command.ErrToken):
		hint = "set the variable " + invitationVariable + ", or run kith join without the token and paste it"
	case errors.Is(err, command.ErrProxyPassword):
		hint = "set the variable " + envName("http_proxy") + " to the URL, or " + envName("open.http_proxy") + " in an open network"
	}
	return exit.With(err, exit.Usage, hint)
}

// commandName returns the first word of the command that the arguments select, or "".
func commandName(args []string) string {
	parser, err := newParser(new(cli))
	if err != nil {
		return ""
	}
	traced, err := kong.Trace(parser, args)
	if err != nil {
		return ""
	}
	name, _, _ := strings.Cut(traced.Command(), " ")
	return name
}

// makePrivate takes the access to a redirected output from other users, because the shell creates files that all can read.
func makePrivate(out *os.File) error {
	info, err := out.Stat()
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular(), info.Mode().Perm()&0o077 == 0:
		return nil
	case runtime.GOOS == "windows": // it has no modes, and the directory decides
		return nil
	}
	if err := out.Chmod(info.Mode().Perm() &^ 0o077); err != nil {
		return exit.Errorf(exit.Failed, "run umask 077, and redirect the output to a new file", "other users could read the token: %w", err)
	}
	return nil
}

// checkPath rejects the contents of a file as the value of a flag or argument for a path. A path that
// is to be created may consist of 64 hexadecimal digits, unless it is that of a key.
func checkPath(v *kong.Value, text string) error {
	isFile := (v.Tag.PlaceHolder == "FILE" && v.Name != "out") || (v.Flag == nil && v.Name == "file")
	isPath := v.Tag.PlaceHolder == "FILE" || v.Tag.PlaceHolder == "DIR" || v.Tag.PlaceHolder == "PATH"
	if (isFile && secret.IsKey(text)) || (isPath && secret.HasKey(text)) {
		return secret.ErrKey
	}
	if (isFile || isPath) && secret.HasInvitation(text) {
		return secret.ErrInvitation
	}
	return nil
}

// hidePassphrase replaces an error of kong if the command line has a passphrase, which it would quote.
func hidePassphrase(err error, args []string) error {
	for i, arg := range args {
		name, _, hasValue := strings.Cut(arg, "=")
		hasValue = hasValue || (i+1 < len(args) && !strings.HasPrefix(args[i+1], "-"))
		if hasValue && (name == "--passphrase" || name == "--new-passphrase") {
			return errors.New(name + " takes no passphrase, because other users can see a command line; " + name + "-file names a file with it")
		}
	}
	return err
}

// passwordArgument matches USER:PASSWORD@HOST, also as the value of a flag. secret.Hide recognizes a password only
// after a scheme, because in other texts this form can be a file of a member.
var passwordArgument = regexp.MustCompile(`^[^:/"]*:(/?[^/].*)@`)

// hidePasswords removes the passwords of the arguments from a usage error, which may quote them.
func hidePasswords(err error, args []string) error {
	if _, silent := errors.AsType[exit.Silent](err); silent || exit.CodeOf(err) != exit.Usage {
		return err
	}
	var pairs []string
	for _, arg := range args {
		if m := passwordArgument.FindStringSubmatch(arg); m != nil {
			quoted := strconv.Quote(m[1])
			pairs = append(pairs, m[1]+"@", secret.Hidden+"@", quoted[1:len(quoted)-1]+"@", secret.Hidden+"@")
		}
	}
	var hint string
	if e, ok := errors.AsType[*exit.Error](err); ok {
		hint = e.Hint
	}
	hide := strings.NewReplacer(pairs...).Replace
	return exit.Errorf(exit.Usage, hide(hint), "%s", hide(err.Error()))
}

// withoutSecrets returns the value of a key of a configuration for kith config show.
func withoutSecrets(key, value string) string {
	var text string
	if json.Unmarshal([]byte(value), &text) == nil && keyNamed(key).Hides(text) {
		return quoteJSON(secret.Hidden)
	}
	hidden := secret.Hide(value) // such as an argument of a served command
	if hidden != value && !json.Valid([]byte(hidden)) {
		return quoteJSON(secret.Hidden)
	}
	return hidden
}
