package config

import (
	"encoding/json"
	"strings"

	"kith/internal/secret"
)

// Users write keys, passphrases and tokens where the paths of their files belong, or invent a key such
// as "ca_passphrase" for them. No Problem may quote these.

// namesSecret reports whether the value of a key, which may be misspelt, can have a password or a token.
func namesSecret(key string) bool {
	key = strings.ToLower(key)
	isProxy := strings.HasPrefix(key, "http") && strings.HasSuffix(key, "proxy")
	return isProxy || strings.Contains(key, "pass") || strings.Contains(key, "token") || strings.Contains(key, "secret")
}

// isKey reports whether a field that should have a path has the contents of a file.
func (f field) isKey() bool {
	text, _ := decode[string](f.raw)
	if strings.HasSuffix(f.key, "key_file") {
		return secret.IsKey(text)
	}
	return strings.HasSuffix(f.key, "_file") && (secret.HasKey(text) || strings.Contains(text, "-----BEGIN "))
}

// isSecret reports whether no part of the value may be shown. Node.js writes a Buffer with a key as an
// object with a list of its bytes.
func (f field) isSecret() bool {
	text, isText := decode[string](f.raw)
	switch {
	case len(f.raw) == 0 || value(f.raw).null() || isText && text == "":
		return false
	case f.key == "ca_passphrase_file":
		return secret.Path(text) == secret.Hidden
	case f.key == "dash_token_file":
		return !isText || secret.IsToken(text)
	case strings.HasSuffix(strings.ToLower(f.key), "proxy") && strings.Contains(string(f.raw), "@"):
		return true
	case namesSecret(f.key), f.isKey(), f.key == "invitation", secret.HasInvitation(string(f.raw)):
		return true
	}
	return strings.Contains(strings.ToLower(f.key), "key") && (f.raw[0] == '{' || f.raw[0] == '[' || secret.IsKey(strings.Trim(string(f.raw), `"'`)))
}

// shown returns the beginning of the value for a Problem.
func (f field) shown() string {
	if f.isSecret() {
		return secret.Hidden
	}
	return excerpt(f.raw)
}

// pastedKey returns the line of a private key in a text that is not valid JSON, or 0. The parser would
// quote each part of the key as a mistake.
func pastedKey(data []byte) (line int) {
	if json.Valid(data) || !secret.HasKey(string(data)) {
		return 0
	}
	before, _, _ := strings.Cut(secret.Hide(string(data)), secret.Hidden)
	return 1 + strings.Count(before, "\n")
}
