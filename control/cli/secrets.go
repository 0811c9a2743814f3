package cli

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/alecthomas/kong"

	"kith/internal/secret"
)

// checkPath rejects the contents of a file as the value of a flag or argument for a path. A path that
// is to be created may consist of 64 hexadecimal digits, unless it is that of a key.
func checkPath(v *kong.Value, text string) error {
	isFile := v.Tag.PlaceHolder == "FILE" && v.Name != "out" || v.Flag == nil && v.Name == "file"
	isPath := v.Tag.PlaceHolder == "FILE" || v.Tag.PlaceHolder == "DIR" || v.Tag.PlaceHolder == "PATH"
	if isFile && secret.IsKey(text) || isPath && secret.HasKey(text) {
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
		hasValue = hasValue || i+1 < len(args) && !strings.HasPrefix(args[i+1], "-")
		if hasValue && (name == "--passphrase" || name == "--new-passphrase") {
			return errors.New(name + " takes no passphrase, because other users can see a command line; " + name + "-file names a file with it")
		}
	}
	return err
}

// withoutSecrets returns the value of a key of a configuration for kith config show.
func withoutSecrets(key, value string) string {
	var text string
	if json.Unmarshal([]byte(value), &text) == nil && text != "" &&
		(key == "ca_passphrase_file" && secret.Path(text) == secret.Hidden || key == "dash_token_file" && secret.IsToken(text)) {
		return quoteJSON(secret.Hidden)
	}
	hidden := secret.Hide(value) // such as an argument of a served command
	if hidden != value && !json.Valid([]byte(hidden)) {
		return quoteJSON(secret.Hidden)
	}
	return hidden
}
