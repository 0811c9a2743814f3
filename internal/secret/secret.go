// Package secret keeps keys, passphrases and tokens out of errors and logs.
//
// Users pass a secret where the path of its file belongs, for example from an environment variable,
// and an ordinary "no such file" would then print it. A private key is recognized by its form. Any
// text can be a passphrase or a token, so those are hidden unless they are evidently paths.
package secret

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// Hidden is printed instead of a secret.
const Hidden = "(hidden)"

// ErrKey is the error for a path for which IsKey is true.
var ErrKey = errors.New("must be the path of a file, not the contents of one")

// NotPassphrase explains why a missing file with a passphrase is not named.
const NotPassphrase = "the value must be the path of a file, and is not shown because it may be the passphrase itself"

// IsKey reports whether path is the contents of a file that may have a private key: PEM, a key in
// base64 or DER, or the 64 hexadecimal digits of a key of an open network. The name of an existing
// file is never a key.
func IsKey(path string) bool {
	digits := strings.TrimPrefix(strings.TrimSpace(path), "0x")
	isHex := len(digits) == 64 && strings.Trim(digits, "0123456789abcdefABCDEF") == ""
	isDER := len(path) >= 48 && path[0] == 0x30 && strings.Contains(path[:8], "\x02\x01")
	return (isHex || isDER || strings.Contains(path, "-----BEGIN ") || HasKey(path)) && !exists(path)
}

// HasKey reports whether a text has a private key in PEM or base64. Unlike IsKey it suits the names of
// files that are to be created, which may be hashes.
func HasKey(text string) bool { return hideKeys(text) != text }

// KeyPath returns path for a message, or Hidden if it is a key.
func KeyPath(path string) string {
	if IsKey(path) {
		return Hidden
	}
	return path
}

// Path returns the path of a file with a passphrase for a message. It is Hidden unless the file or
// the directory that it names exists, or it ends with ".txt".
func Path(path string) string {
	if exists(path) || ((inDirectory(path) || filepath.Ext(path) == ".txt") && !IsKey(path)) {
		return path
	}
	return Hidden
}

// minToken is the length of the shortest token that Kith accepts.
const minToken = 16

// IsToken reports whether path is more likely a token than the name of its file: it is long enough, and
// has no existing directory, no extension and not the word "token" in a name without digits. The
// existence of the file proves nothing, because Kith creates a missing one.
func IsToken(path string) bool {
	ext := filepath.Ext(path)
	hasExt := len(ext) > 1 && len(ext) <= len(".secret") && strings.Trim(ext[1:], "abcdefghijklmnopqrstuvwxyz") == ""
	isName := strings.HasSuffix(path, "token") && !strings.ContainsAny(path, "0123456789")
	return len(path) >= minToken && !hasExt && !isName && !inDirectory(path)
}

// TokenPath returns the path of a file with a token for a message, or Hidden if it may be the token.
func TokenPath(path string) string {
	if IsToken(path) {
		return Hidden
	}
	return path
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// inDirectory reports whether path begins with an existing directory. The root does not count, because
// base64 may begin with a slash.
func inDirectory(path string) bool {
	dir, _ := filepath.Split(path)
	return strings.Trim(dir, `/\`) != "" && exists(dir)
}

// Hide replaces the private keys, invitations and passwords of URLs in a text, such as an error that quotes an argument.
// They may be truncated or escaped.
func Hide(text string) string { return hidePasswords(hideTokenRests(hideInvitations(hideKeys(text)))) }

func hideKeys(text string) string { return hideBase64(hidePEM(text)) }

// hidePEM replaces what is between the first and the last line of a private key.
func hidePEM(text string) string {
	const label = "PRIVATE KEY-----"
	parts := strings.Split(text, label)
	afterEnd := false
	for i, part := range parts {
		isBody := i > 0 && !afterEnd && hasWord(part)
		lastLine := part[max(0, strings.LastIndex(part, "-----")):]
		afterEnd = strings.HasPrefix(lastLine, "-----END ")
		if isBody {
			parts[i] = Hidden
			if afterEnd {
				parts[i] += lastLine[:min(len(lastLine), len("-----END ENCRYPTED "))]
			}
		}
	}
	return strings.Join(parts, label)
}

// hasWord reports whether text may have a part of a key: 16 characters of base64 in a row.
func hasWord(text string) bool {
	n := 0
	for i := range len(text) {
		if n++; !isBase64(text[i]) {
			n = 0
		}
		if n == 16 {
			return true
		}
	}
	return false
}

func isBase64(c byte) bool {
	return ('a' <= c|0x20 && c|0x20 <= 'z') || ('0' <= c && c <= '9') || c == '+' || c == '/' || c == '='
}

// starts are the beginnings in base64 of PEM, as Kubernetes keeps it, and of the DER of keys: ed25519,
// P-256 in SEC 1, and anything of 128 to 255 or more bytes.
var starts = []string{"LS0tLS1CRUdJTi", "77u/LS0tLS1CRUdJTi", "MC4CAQ", "MHcCAQ", "MIG", "MIH", "MII"}

// minKey is shorter than any key in base64, and longer than the 44 characters of a node's id.
const minKey = 48

// hideBase64 replaces each word of base64 that begins like a key, with the lines that continue it.
func hideBase64(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); {
		n := wordLength(text[i:])
		word := text[i : i+max(n, 1)]
		if at := keyIn(word); at >= 0 {
			word = word[:at] + Hidden
			n += continuation(text[i+n:])
		}
		b.WriteString(word)
		i += max(n, 1)
	}
	return b.String()
}

func wordLength(text string) (n int) {
	for n < len(text) && isBase64(text[n]) {
		n++
	}
	return n
}

// keyIn returns where a key begins in a word, or -1: at its start, as the value of KEY=VALUE, or at the
// end of a path.
func keyIn(word string) int {
	for at := 0; at+minKey <= len(word); at++ {
		if at > 0 && word[at-1] != '=' && word[at-1] != '/' {
			continue
		}
		for _, start := range starts {
			if strings.HasPrefix(word[at:], start) {
				return at
			}
		}
	}
	return -1
}

// continuation returns the length of the lines of base64 at the beginning of text. Their line breaks
// may be escaped.
func continuation(text string) (n int) {
	for {
		gap := 0
		for _, lineBreak := range []string{"\n", "\r\n", `\n`, `\r\n`} {
			if strings.HasPrefix(text[n:], lineBreak) {
				gap = len(lineBreak)
			}
		}
		word := wordLength(text[n+gap:])
		if gap == 0 || word == 0 {
			return n
		}
		n += gap + word
	}
}
