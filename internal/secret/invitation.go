package secret

import (
	"errors"
	"regexp"
	"strings"
)

// ErrInvitation is the error for a setting that has an invitation, but is meant for something else.
var ErrInvitation = errors.New("is an invitation, which belongs in kith join, the key invitation or the variable KITH_INVITATION")

const (
	invitationPrefix = "kith1_"
	// minInvitation is the number of characters after the prefix from which a word counts as the beginning of a
	// token, and not as a name such as kith1_database. The secret has 26.
	minInvitation = 20
)

// HasInvitation reports whether a text has the token of an invitation, or its beginning.
func HasInvitation(text string) bool { return hideInvitations(text) != text }

// hideInvitations replaces each token, in any letter case, with the lines that continue it.
func hideInvitations(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		body := min(i+len(invitationPrefix), len(text))
		if strings.EqualFold(text[i:body], invitationPrefix) {
			end := body + wordLength(text[body:])
			if end += continuation(text[end:]); end-body >= minInvitation && !strings.Contains(text[body:body+minInvitation], "/") {
				b.WriteString(Hidden)
				i = end - 1
				continue
			}
		}
		b.WriteByte(text[i])
	}
	return b.String()
}

// longBase32 matches a word that is nearly as long as the shortest token, which has 96 characters after its prefix.
var longBase32 = regexp.MustCompile(`[a-z2-7]{80,}|[A-Z2-7]{80,}`)

// hideTokenRests replaces the tokens that have lost their beginning, as happens when one is copied with a mouse.
func hideTokenRests(text string) string {
	return longBase32.ReplaceAllStringFunc(text, func(word string) string {
		if !strings.ContainsAny(word, "234567") || strings.Trim(word, "234567abcdefABCDEF") == "" {
			return word // a long name, or a number
		}
		return Hidden
	})
}
